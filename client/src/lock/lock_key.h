// The requests about one key of a lock. Each write has a request id. Not thread-safe.
#pragma once

#include <absl/strings/str_cat.h>

#include <chrono>
#include <cstdint>
#include <random>
#include <string>
#include <utility>

#include "client/src/lock/lease.h"
#include "kv/client.h"

namespace kv::client {

inline bool is_lost_race(const Failure& failure) {
  return failure.code == absl::StatusCode::kAlreadyExists ||
         failure.code == absl::StatusCode::kAborted;
}

class LockKey {
 public:
  using Time = std::chrono::milliseconds;

  LockKey(Client& client, std::string bucket, std::string name, Time ttl)
      : client_(client), bucket_(std::move(bucket)), name_(std::move(name)), ttl_(ttl) {
    std::random_device device;
    for (int i = 0; i < 3; ++i) absl::StrAppend(&id_, absl::Hex(device(), absl::kZeroPad8));
  }

  // Another key of the same lock. It begins with the lock's name, so the same permissions cover it.
  LockKey beside(const std::string& suffix) const {
    LockKey other = *this;
    other.name_ += suffix;
    return other;
  }

  const std::string& name() const { return name_; }
  const std::string& id() const { return id_; }  // no other has it
  std::uint64_t seed() const { return std::hash<std::string>()(id_); }
  Time ttl() const { return ttl_; }
  Failure failure(absl::StatusCode code, absl::string_view what) const {
    return {.code = code, .message = absl::StrCat("the lock \"", name_, "\" ", what)};
  }

  Result<GetResult> look(Time timeout) {
    return client_.get(name_, {.bucket = bucket_, .timeout = timeout});
  }
  // In place of the value that `token` names; without one, of none.
  Result<WriteResult> put(const std::string& value, const std::string& token, Time ttl,
                          Time timeout) {
    return client_.put(name_, value, conditional(token, timeout, ttl));
  }
  Result<WriteResult> del(const std::string& token, Time timeout) {
    return client_.del(name_, conditional(token, timeout, {}));
  }
  // For a key that nobody else writes.
  Result<WriteResult> overwrite(const std::string& value, Time ttl, Time timeout) {
    return client_.put(name_, value, unconditional(timeout, ttl));
  }
  Result<WriteResult> erase(Time timeout) { return client_.del(name_, unconditional(timeout, {})); }

 private:
  WriteOptions unconditional(Time timeout, Time ttl) {
    return {.bucket = bucket_,
            .timeout = timeout,
            .ttl = ttl,
            .request_id = absl::StrCat(id_, ":", ++writes_),
            .first_attempt = true};
  }
  WriteOptions conditional(const std::string& token, Time timeout, Time ttl) {
    WriteOptions options = unconditional(timeout, ttl);
    options.token = token;
    options.condition = token.empty() ? Condition::kIfAbsent : Condition::kIfCurrent;
    return options;
  }

  Client& client_;
  const std::string bucket_;
  std::string name_;
  const Time ttl_;
  std::string id_;
  std::uint64_t writes_ = 0;
};

}  // namespace kv::client
