#include "node/api/resp/script_cache.h"

#include <algorithm>
#include <cstddef>

#include "absl/strings/ascii.h"
#include "node/runtime/tls/sha1.h"

namespace kv {
namespace {

constexpr std::size_t kMostScripts = 1000;

}  // namespace

std::string ScriptCache::add(const std::string& source) {
  const std::string sha1 = sha1_of(source);
  const MutexLock lock(mutex_);
  if (by_sha1_.contains(sha1)) return sha1;
  scripts_.emplace_front(sha1, std::make_shared<const std::string>(source));
  by_sha1_.emplace(sha1, scripts_.begin());
  if (scripts_.size() > kMostScripts) {
    by_sha1_.erase(scripts_.back().first);
    scripts_.pop_back();
  }
  return sha1;
}

ScriptCache::Source ScriptCache::find(const std::string& sha1) {
  if (std::ranges::any_of(sha1, [](char c) { return c >= 'A' && c <= 'Z'; }))
    return find(absl::AsciiStrToLower(sha1));
  const MutexLock lock(mutex_);
  const auto it = by_sha1_.find(sha1);
  if (it == by_sha1_.end()) return nullptr;
  scripts_.splice(scripts_.begin(), scripts_, it->second);
  return it->second->second;
}

void ScriptCache::clear() {
  const MutexLock lock(mutex_);
  scripts_.clear();
  by_sha1_.clear();
}

}  // namespace kv
