#include "node/service/auth/audit.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/runtime/log/log.h"

namespace kv::auth {

void Audit::logged_in(const std::string& name, const std::string& host, bool by_certificate) {
  constexpr std::size_t kMostKept = 64 * 1024;
  {
    const MutexLock lock(mutex_);
    if (logins_.contains(std::tie(name, host, by_certificate))) return;
    if (logins_.size() >= kMostKept) logins_.clear();
    logins_.emplace(name, host, by_certificate);
  }
  log::info(absl::StrCat("audit: ", name, " at ", host, ": authenticated by ",
                         by_certificate ? "certificate" : "password"));
}

void Audit::refused(const Caller& caller, Kind kind, const std::string& why) {
  const std::string line = absl::StrCat("audit: ", caller.who(), ": rejected: ", why);
  {
    const MutexLock lock(mutex_);
    Share& share = refusals_[{caller.name(), kind}];
    if (share.lines.size() >= kRefusalsAMinute ||
        !share.lines.insert(std::hash<std::string>{}(line)).second) {
      ++share.left_out;
      ++left_out_;
      return;
    }
  }
  log::warn(line);
}

void Audit::changed(const std::string& who, const std::string& what, const v1::Failure& failure) {
  const char* const end = failure.code() == 0                         ? "done"
                          : failure.outcome() == v1::Failure::UNKNOWN ? "outcome unknown: "
                                                                      : "failed: ";
  log::info(absl::StrCat("audit: ", who, ": ", what, ": ", end, failure.message()));
}

void Audit::tick(Instant now) {
  constexpr std::int64_t kMinuteMs = 60'000;
  MutexLock lock(mutex_);
  if (now >= logins_until_) {
    logins_.clear();
    logins_until_ = after_ms(now, 60 * kMinuteMs);
  }
  if (now < refusals_until_) return;
  refusals_until_ = after_ms(now, kMinuteMs);
  const Shares shares = std::exchange(refusals_, {});
  lock.unlock();
  for (const auto& [whose, share] : shares)
    if (share.left_out > 0)
      log::warn(absl::StrCat(
          "audit: ", share.left_out, " more rejections in the last minute: ",
          whose.second == Kind::kRequest ? "requests of " : "authentications as ", whose.first));
}

std::uint64_t Audit::left_out() const {
  const MutexLock lock(mutex_);
  return left_out_;
}

}  // namespace kv::auth
