// How many errors clients were answered, by their first word. Thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "node/base/mutex.h"

namespace kv {

class ErrorCounts {
 public:
  void add(std::string_view text) {
    // Scripts make up their own.
    constexpr std::size_t kMostWords = 128;
    constexpr std::size_t kMostBytes = 32;
    const std::string word(text.substr(0, std::min(text.find(' '), kMostBytes)));
    const MutexLock lock(mutex_);
    ++all_;
    const auto known = since_start_.find(word);
    ++(known != since_start_.end() ? known->second : since_start_["other"]);
    if (by_word_.size() < kMostWords || by_word_.contains(word)) ++by_word_[word];
  }
  void clear() {
    const MutexLock lock(mutex_);
    by_word_.clear();
    all_ = 0;
  }
  std::uint64_t count() const {
    const MutexLock lock(mutex_);
    return all_;
  }
  // By a fixed list of words: a rate needs the number before the first error.
  std::map<std::string, std::uint64_t> since_start() const {
    const MutexLock lock(mutex_);
    return since_start_;
  }
  std::string lines() const {  // as INFO has them
    const MutexLock lock(mutex_);
    std::string lines;
    for (const auto& [word, count] : by_word_)
      lines += "errorstat_" + word + ":count=" + std::to_string(count) + "\r\n";
    return lines;
  }

 private:
  mutable Mutex mutex_;
  std::map<std::string, std::uint64_t> by_word_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, std::uint64_t> since_start_ ABSL_GUARDED_BY(mutex_) = {
      {"ERR", 0},       {"EXECABORT", 0},  {"LOADING", 0},  {"MISCONF", 0},   {"NOAUTH", 0},
      {"NOPERM", 0},    {"NOREPLICAS", 0}, {"NOSCRIPT", 0}, {"OOM", 0},       {"PARTIAL", 0},
      {"THROTTLED", 0}, {"TIMEOUT", 0},    {"TRYAGAIN", 0}, {"WRONGPASS", 0}, {"WRONGTYPE", 0},
      {"CROSSSLOT", 0}, {"MOVED", 0},      {"other", 0}};
  std::uint64_t all_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace kv
