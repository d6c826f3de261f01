// Scripts that clients have sent to this node, by their SHA-1: as Redis has it, clients send one again that a node does not know.
// Thread-safe.
#pragma once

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

  std::string add(const std::string& source);  // returns its SHA-1 in hexadecimal
  Source find(const std::string& sha1);        // null: it is unknown
  void clear();

 private:
  using Scripts = std::list<std::pair<std::string, Source>>;

  Mutex mutex_;
  Scripts scripts_ ABSL_GUARDED_BY(mutex_);  // the one used last comes first
  std::map<std::string, Scripts::iterator> by_sha1_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
