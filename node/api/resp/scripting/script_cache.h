// Scripts that clients have sent to this node, by their SHA-1: as Redis has it, clients send one
// again that a node does not know. Those that were used longest ago make room. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "node/base/mutex.h"

namespace kv {

class ScriptCache {
 public:
  using Source = std::shared_ptr<const std::string>;

  void set_limit(std::size_t bytes);

  std::string add(const std::string& source);  // returns its SHA-1 in hexadecimal
  // For a script whose client may not be permitted to run it: it displaces no other until
  // conclude(). Returns its SHA-1, or nothing if it was known.
  std::string add_on_trial(const std::string& source);
  void conclude(const std::string& sha1, bool is_kept);

  Source find(const std::string& sha1);  // null: it is unknown
  void clear();

  std::size_t count() const;
  std::size_t bytes() const;
  void shrink();  // by half

 private:
  using Scripts = std::list<std::pair<std::string, Source>>;

  bool insert(const std::string& sha1, const std::string& source)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void erase(Scripts::iterator script) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void trim() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  Scripts scripts_ ABSL_GUARDED_BY(mutex_);  // the one used last comes first
  std::map<std::string, Scripts::iterator> by_sha1_ ABSL_GUARDED_BY(mutex_);
  std::size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  std::size_t limit_ ABSL_GUARDED_BY(mutex_) = SIZE_MAX;
};

}  // namespace kv
