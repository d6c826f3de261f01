#include "node/runtime/log/lasting.h"

#include <algorithm>

#include "node/runtime/log/log.h"

namespace kv::log {

void Lasting::met(const std::string& what, const std::string& text, Clock::time_point now) {
  const MutexLock lock(mutex_);
  std::erase_if(conditions_,
                [&](const auto& each) { return now - each.second.met_at > kForgetAfter; });
  const auto known = conditions_.find(what);
  if (known != conditions_.end() && known->second.text == text) {
    known->second.met_at = now;
    return;
  }
  if (known == conditions_.end() && conditions_.size() == kMost)
    conditions_.erase(std::min_element(
        conditions_.begin(), conditions_.end(),
        [](const auto& a, const auto& b) { return a.second.met_at < b.second.met_at; }));
  conditions_.insert_or_assign(what, Condition{text, now});
  warn(text);
}

void Lasting::ended(const std::string& what, const std::string& text) {
  const MutexLock lock(mutex_);
  if (conditions_.erase(what) > 0) info(text);
}

}  // namespace kv::log
