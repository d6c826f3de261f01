#include "client/src/cache/write_back.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "client/src/callback.h"
#include "client/src/single.h"
#include "kv/limits.h"

namespace kv::client {
namespace {

using std::chrono::duration_cast;
using std::chrono::milliseconds;

constexpr std::size_t kKeysAtOnce = 200;

std::size_t size_of(const WriteBack::Value& value) { return value.has_value() ? value->size() : 0; }

}  // namespace

WriteBack::WriteBack(Client& client, const CacheOptions& options)
    : client_(client), options_(options), thread_([this] { run(); }) {}

WriteBack::~WriteBack() {
  {
    const std::lock_guard lock(mutex_);
    is_closing_ = true;
  }
  changed_.notify_all();
  thread_.join();
  flush(options_.timeout);
  std::vector<Lost> lost;
  lost.reserve(pending_.size());
  for (auto& [key, pending] : pending_)
    lost.push_back({key,
                    std::move(pending.value),
                    {.code = absl::StatusCode::kUnavailable,
                     .message = absl::StrCat("the cache was closed before the store had taken it",
                                             pending.why.empty() ? "" : ": ", pending.why),
                     .outcome = Outcome::kUnknown}});
  tell(lost);
}

bool WriteBack::add(const std::string& key, Value value) {
  std::unique_lock lock(mutex_);
  const auto has_room = [&] {
    return pending_.contains(key) ||
           (pending_.size() < options_.max_unwritten && bytes_ < options_.max_bytes);
  };
  if (!has_room()) changed_.notify_all();
  if (!changed_.wait_for(lock, options_.timeout, has_room)) return false;
  const auto [it, is_new] = pending_.try_emplace(key);
  Pending& pending = it->second;
  if (is_new) pending.since = Clock::now();
  bytes_ = bytes_ - size_of(pending.value) + size_of(value);
  pending.value = std::move(value);
  pending.version = ++puts_;
  return true;
}

std::optional<WriteBack::Value> WriteBack::find(const std::string& key) const {
  const std::lock_guard lock(mutex_);
  const auto found = pending_.find(key);
  if (found == pending_.end()) return std::nullopt;
  return std::make_optional(found->second.value);  // which may be none: a delete
}

void WriteBack::run() {
  std::unique_lock lock(mutex_);
  while (!is_closing_) {
    const auto is_full = [this] {
      return is_closing_ || pending_.size() >= options_.max_unwritten ||
             bytes_ >= options_.max_bytes;
    };
    changed_.wait_for(lock, options_.write_every, is_full);
    if (is_closing_) return;
    const bool has_some = !pending_.empty();
    const std::size_t before = pending_.size();
    lock.unlock();
    const std::size_t left = has_some ? flush(options_.timeout) : 0;
    lock.lock();
    // Full, and nothing can be written: not again at once.
    if (left >= before && left > 0)
      changed_.wait_for(lock, options_.write_every, [this] { return is_closing_; });
  }
}

std::size_t WriteBack::flush(milliseconds timeout) {
  const Clock::time_point deadline = Clock::now() + timeout;
  const std::unique_lock one_at_a_time(flushing_, deadline);
  if (!one_at_a_time.owns_lock()) return size();
  std::vector<std::string> keys;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [key, pending] : pending_) keys.push_back(key);
  }
  for (std::size_t first = 0; first < keys.size(); first += kKeysAtOnce) {
    const auto from = keys.begin() + static_cast<std::ptrdiff_t>(first);
    const std::size_t count = std::min(kKeysAtOnce, keys.size() - first);
    write_some({from, from + static_cast<std::ptrdiff_t>(count)}, deadline);
  }
  return size();
}

void WriteBack::write_some(const std::vector<std::string>& keys, Clock::time_point deadline) {
  std::vector<Operation> operations;
  std::vector<std::uint64_t> versions;
  std::size_t bytes = 0;
  std::vector<Lost> lost;
  const auto send = [&] {
    const auto left = duration_cast<milliseconds>(deadline - Clock::now());
    if (operations.empty() || left.count() <= 0) return;
    const auto results = send_all(client_, operations,
                                  {.bucket = options_.bucket,
                                   .level = options_.level,
                                   .timeout = std::min(left, options_.timeout)});
    for (std::size_t i = 0; i < operations.size(); ++i)
      note(operations[i].key, versions[i],
           results.ok() ? (*results)[i] : OperationResult(results.failure()), lost);
    operations.clear();
    versions.clear();
    bytes = 0;
  };
  for (const std::string& key : keys) {
    Operation operation{.key = key};
    std::uint64_t version = 0;
    {
      const std::lock_guard lock(mutex_);
      const auto found = pending_.find(key);
      if (found == pending_.end()) continue;
      if (found->second.value.has_value())
        operation.value = *found->second.value;
      else
        operation.kind = Operation::Kind::kDelete;
      version = found->second.version;
    }
    const std::size_t more = key.size() + operation.value.size();
    if (bytes + more > kMaxBatchBytes / 4) send();
    bytes += more;
    versions.push_back(version);
    operations.push_back(std::move(operation));
  }
  send();
  tell(lost);
  changed_.notify_all();
}

void WriteBack::note(const std::string& key, std::uint64_t version, const OperationResult& result,
                     std::vector<Lost>& lost) {
  const std::lock_guard lock(mutex_);
  const auto found = pending_.find(key);
  if (found == pending_.end() || found->second.version != version) return;  // it has a newer value
  Pending& pending = found->second;
  if (result.ok()) {
    ++written_;
  } else {
    const bool is_hopeless = result.failure().code == absl::StatusCode::kInvalidArgument ||
                             result.failure().code == absl::StatusCode::kNotFound;
    pending.why = result.failure().message;
    if (!is_hopeless && Clock::now() - pending.since < options_.give_up_after) return;
    lost.push_back({key, pending.value, result.failure()});
    ++lost_;
  }
  bytes_ -= size_of(pending.value);
  pending_.erase(found);
}

void WriteBack::tell(const std::vector<Lost>& lost) const {
  for (const Lost& each : lost)
    call_back("on_lost", options_.on_lost, each.key, each.value, each.why);
}

std::size_t WriteBack::size() const {
  const std::lock_guard lock(mutex_);
  return pending_.size();
}
std::uint64_t WriteBack::written() const {
  const std::lock_guard lock(mutex_);
  return written_;
}
std::uint64_t WriteBack::lost() const {
  const std::lock_guard lock(mutex_);
  return lost_;
}

}  // namespace kv::client
