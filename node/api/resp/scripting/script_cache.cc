#include "node/api/resp/scripting/script_cache.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/ascii.h"
#include "node/runtime/tls/sha1.h"

namespace kv {
namespace {

constexpr std::size_t kBytesOfScript = 320;  // beside its source

}  // namespace

void ScriptCache::set_limit(std::size_t bytes) {
  const MutexLock lock(mutex_);
  limit_ = bytes;
}

std::string ScriptCache::add(const std::string& source) {
  std::string sha1 = sha1_of(source);
  const MutexLock lock(mutex_);
  if (insert(sha1, source)) trim();
  return sha1;
}

std::string ScriptCache::add_on_trial(const std::string& source) {
  std::string sha1 = sha1_of(source);
  const MutexLock lock(mutex_);
  if (!insert(sha1, source)) sha1.clear();
  return sha1;
}

void ScriptCache::conclude(const std::string& sha1, bool is_kept) {
  const MutexLock lock(mutex_);
  if (is_kept) return trim();
  if (const auto it = by_sha1_.find(sha1); it != by_sha1_.end()) erase(it->second);
}

bool ScriptCache::insert(const std::string& sha1, const std::string& source) {
  if (const auto it = by_sha1_.find(sha1); it != by_sha1_.end()) {
    scripts_.splice(scripts_.begin(), scripts_, it->second);
    return false;
  }
  scripts_.emplace_front(sha1, std::make_shared<const std::string>(source));
  by_sha1_.emplace(sha1, scripts_.begin());
  bytes_ += source.size() + kBytesOfScript;
  return true;
}

void ScriptCache::erase(Scripts::iterator script) {
  bytes_ -= script->second->size() + kBytesOfScript;
  by_sha1_.erase(script->first);
  scripts_.erase(script);
}

// The last one stays, however large: its client is about to name it.
void ScriptCache::trim() {
  while (bytes_ > limit_ && scripts_.size() > 1) erase(std::prev(scripts_.end()));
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
  bytes_ = 0;
}

std::size_t ScriptCache::count() const {
  const MutexLock lock(mutex_);
  return scripts_.size();
}

std::size_t ScriptCache::bytes() const {
  const MutexLock lock(mutex_);
  return bytes_;
}

void ScriptCache::shrink() {
  const MutexLock lock(mutex_);
  for (const std::size_t half = bytes_ / 2; bytes_ > half;) erase(std::prev(scripts_.end()));
}

}  // namespace kv
