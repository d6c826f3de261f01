// Scripts that clients have sent to this node, by their SHA-1: as Redis has it, clients send one again that a node does not know.
// Thread-safe.
#pragma once

#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "node/base/mutex.h"

namespace kv {

class ScriptCache {
 public:
  std::string add(const std::string& source);  // returns its SHA-1 in hexadecimal
  std::optional<std::string> find(const std::string& sha1);
  void clear();

 private:
  using Scripts = std::list<std::pair<std::string, std::string>>;

  Mutex mutex_;
  Scripts scripts_ ABSL_GUARDED_BY(mutex_);  // the one used last comes first
  std::map<std::string, Scripts::iterator> by_sha1_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
