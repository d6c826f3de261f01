#include "kv/cache.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <condition_variable>
#include <map>
#include <mutex>
#include <utility>

#include "client/src/cache/change_watch.h"
#include "client/src/cache/write_back.h"
#include "client/src/callback.h"
#include "client/src/cluster.h"
#include "client/src/messages.h"
#include "client/src/node.h"
#include "client/src/policies/lru.h"
#include "kv/limits.h"

namespace kv::client {
namespace {

using std::chrono::duration_cast;
using std::chrono::milliseconds;

absl::Status check(const CacheOptions& options) {
  if (absl::Status status = check_timeout(options.timeout); !status.ok()) return status;
  if (absl::Status status = check_text("bucket name", options.bucket); !status.ok()) return status;
  for (const auto& [name, time] : {std::pair{"ttl", options.ttl},
                                   {"absent_ttl", options.absent_ttl},
                                   {"loaded_ttl", options.loaded_ttl},
                                   {"max_stale", options.max_stale},
                                   {"write_every", options.write_every},
                                   {"give_up_after", options.give_up_after}})
    if (time.count() < 0)
      return absl::InvalidArgumentError(absl::StrCat(name, " is negative: ", time.count(), " ms"));
  if (options.writing == Writing::kThrough) return absl::OkStatus();
  if (!options.on_lost)
    return absl::InvalidArgumentError(
        "writing back needs on_lost: somebody has to hear of what could not be written");
  if (options.max_unwritten == 0 || options.write_every.count() == 0)
    return absl::InvalidArgumentError("max_unwritten and write_every must be more than 0");
  return absl::OkStatus();
}

Failure several_values(const std::string& key) {
  return {.code = absl::StatusCode::kFailedPrecondition,
          .message =
              absl::StrCat("\"", key, "\" has several values: a cache is for keys that have one")};
}

}  // namespace

class Cache::Impl {
 public:
  Impl(Client& client, const Cluster& cluster, const CacheOptions& options)
      : client_(client), options_(options), lru_(options.max_bytes) {
    if (options.writing == Writing::kBack) write_back_.emplace(client, options_);
    if (!options.watch) return;
    watch_.emplace(cluster, options.bucket,
                   ChangeWatch::Listener{
                       [this](const std::string& key, const auto& dots) { on_change(key, dots); },
                       [this] { on_gap(); }});
  }

  Result<Cached> get(const std::string& key) {
    if (write_back_.has_value())
      if (auto own = write_back_->find(key); own.has_value())
        return Cached{.value = std::move(*own), .from = Cached::From::kMemory};
    std::unique_lock lock(mutex_);
    if (auto known = find(key, {}); known.has_value()) return *std::move(known);
    if (const auto asked = asking_.find(key); asked != asking_.end()) {
      const std::shared_ptr<Asking> asking = asked->second;
      return wait_for(*asking, key, lock);
    }
    const auto asking = std::make_shared<Asking>();
    asking_[key] = asking;
    begin(key);
    lock.unlock();
    Lru::Entry entry;
    // Whatever happens, those who wait get an answer.
    Result<Cached> answer = result_of<Cached>("a read", [&] { return ask(key, *asking, entry); });
    lock.lock();
    const bool may_keep = end(key, entry.dots);
    const bool is_new = answer.ok() && (answer->from == Cached::From::kStore ||
                                        answer->from == Cached::From::kLoad);
    if (may_keep && is_new) keep(key, answer->value, std::move(entry));
    asking->answer = answer;
    if (const auto own = asking_.find(key); own != asking_.end() && own->second == asking)
      asking_.erase(own);
    asking->changed.notify_all();
    return answer;
  }

  Result<Stored> put(const std::string& key, const std::optional<std::string>& value,
                     const std::vector<std::string>& tags) {
    if (absl::Status status = check_write(key, value.value_or(""), ""); !status.ok())
      return to_failure(status);
    if (write_back_.has_value()) {
      if (!write_back_->add(key, value))
        return Failure{.code = absl::StatusCode::kResourceExhausted,
                       .message = absl::StrCat("not taken: ", write_back_->size(),
                                               " keys are still to be written")};
      const std::lock_guard lock(mutex_);
      outdate(key);
      lru_.remove(key);
      // Of several at the same time, the one that will be written.
      if (const auto last = write_back_->find(key); last.has_value() && last->has_value())
        keep(key, **last, {.tags = tags});
      return Stored::kSoon;
    }
    {
      const std::lock_guard lock(mutex_);
      begin(key);
    }
    const WriteOptions write{
        .bucket = options_.bucket, .level = options_.level, .timeout = options_.timeout};
    const Result<WriteResult> written =
        value.has_value() ? client_.put(key, *value, write) : client_.del(key, write);
    const std::lock_guard lock(mutex_);
    asking_.erase(key);  // what comes now is to see this write
    std::vector<Dot> dots;
    if (written.ok()) dots.push_back(written->dot);
    const bool may_keep = end(key, dots) && written.ok() && value.has_value();
    if (may_keep)
      keep(key, *value, {.dots = std::move(dots), .tags = tags});
    else
      lru_.remove(key);
    if (!written.ok()) return written.failure();
    return Stored::kNow;
  }

  Result<bool> touch(const std::string& key, milliseconds ttl) {
    const auto is_unwritten = [&] {
      return write_back_.has_value() && write_back_->find(key).has_value();
    };
    if (is_unwritten() && flush(options_.timeout) > 0 && is_unwritten())
      return Failure{
          .code = absl::StatusCode::kUnavailable,
          .message = absl::StrCat(
              "\"", key,
              "\" is not renewed, because its latest value is not stored yet; try again")};
    const Result<WriteResult> touched = client_.touch(key, {.bucket = options_.bucket,
                                                            .level = options_.level,
                                                            .timeout = options_.timeout,
                                                            .ttl = ttl});
    if (!touched.ok()) return touched.failure();
    if (touched->absent) forget(key);
    return !touched->absent;
  }

  void forget(const std::string& key) {
    const std::lock_guard lock(mutex_);
    lru_.remove(key);
    outdate(key);
  }
  // They keep their tags for when they are read again.
  void forget_tag(const std::string& tag) {
    const std::lock_guard lock(mutex_);
    for (const std::string& key : lru_.expire_tag(tag, Clock::now())) outdate(key);
  }
  void forget_all() {
    const std::lock_guard lock(mutex_);
    lru_.clear();
    outdate_all();
  }

  std::size_t flush(milliseconds timeout) {
    return write_back_.has_value() ? write_back_->flush(timeout) : 0;
  }

  CacheStatistics statistics() const {
    const std::lock_guard lock(mutex_);
    CacheStatistics all;
    all.hits = lru_.statistics().hits - lru_.statistics().stale;
    all.stale = lru_.statistics().stale;
    all.forgotten = forgotten_;
    all.misses = lru_.statistics().misses;
    all.evicted = lru_.statistics().evicted;
    all.keys = lru_.size();
    all.bytes = lru_.bytes();
    if (!write_back_.has_value()) return all;
    all.written = write_back_->written();
    all.lost = write_back_->lost();
    all.unwritten = write_back_->size();
    return all;
  }

 private:
  struct Asking {
    std::condition_variable changed;
    bool may_take_long = false;  // a function of the user's is at work, which has no timeout
    std::optional<Result<Cached>> answer;
  };
  // A key that requests of this cache are under way for.
  struct Busy {
    int requests = 0;
    bool is_outdated = false;                   // nobody can tell what the store has in the end
    std::optional<std::vector<Dot>> changed{};  // what a watch has told last
  };

  // With the mutex held.
  std::optional<Cached> find(const std::string& key, milliseconds max_stale) {
    const Clock::time_point now = Clock::now();
    const Lru::Entry* entry = lru_.find(key, now, max_stale);
    if (entry == nullptr) return std::nullopt;
    const bool is_stale = now >= entry->fresh_until;
    return Cached{.value = entry->value,
                  .from = is_stale ? Cached::From::kStale : Cached::From::kMemory,
                  .age = duration_cast<milliseconds>(now - entry->stored)};
  }

  void keep(const std::string& key, const std::optional<std::string>& value, Lru::Entry entry) {
    entry.value = value;
    entry.stored = Clock::now();
    entry.fresh_until =
        entry.stored +
        (value.has_value() ? options_.ttl : std::min(options_.absent_ttl, options_.ttl));
    if (const Lru::Entry* before = lru_.peek(key); before != nullptr && entry.tags.empty())
      entry.tags = before->tags;
    lru_.put(key, std::move(entry));
  }

  void begin(const std::string& key) {
    Busy& busy = busy_[key];
    busy.is_outdated |= ++busy.requests > 1;
  }

  // Whether what a request has brought, the result of writes with these dots, is what the store has.
  bool end(const std::string& key, const std::vector<Dot>& dots) {
    const auto it = busy_.find(key);
    const bool is_current =
        !it->second.is_outdated && (!it->second.changed.has_value() || *it->second.changed == dots);
    if (--it->second.requests == 0) busy_.erase(it);
    return is_current;
  }

  // Whoever asks from now on gets a new answer; what is being read may be shown to those who have asked before, and is not kept.
  void outdate(const std::string& key) {
    asking_.erase(key);
    if (const auto busy = busy_.find(key); busy != busy_.end()) busy->second.is_outdated = true;
  }
  void outdate_all() {
    asking_.clear();
    for (auto& [key, busy] : busy_) busy.is_outdated = true;
  }

  void on_change(const std::string& key, const std::vector<Dot>& dots) {
    const std::lock_guard lock(mutex_);
    if (const auto busy = busy_.find(key); busy != busy_.end()) busy->second.changed = dots;
    const Lru::Entry* entry = lru_.peek(key);
    if (entry == nullptr || entry->dots == dots) return;
    lru_.expire(key, Clock::now());
    ++forgotten_;
  }

  // Something may have been changed without a word.
  void on_gap() {
    const std::lock_guard lock(mutex_);
    lru_.expire_all(Clock::now());
    outdate_all();
  }

  // Another get asks already: this one takes its answer. Requests end by themselves, but a function of the user's may take any time, so
  // the wait for that is limited.
  Result<Cached> wait_for(Asking& asking, const std::string& key,
                          std::unique_lock<std::mutex>& lock) {
    const auto is_answered = [&] { return asking.answer.has_value(); };
    asking.changed.wait(lock, [&] { return is_answered() || asking.may_take_long; });
    if (asking.changed.wait_for(lock, options_.timeout, is_answered)) return *asking.answer;
    lock.unlock();
    return make_do(key, {.code = absl::StatusCode::kDeadlineExceeded,
                         .message = absl::StrCat("\"", key, "\" is still being loaded after ",
                                                 options_.timeout.count(), " ms")});
  }
  void may_take_long(Asking& asking) {
    const std::lock_guard lock(mutex_);
    asking.may_take_long = true;
    asking.changed.notify_all();
  }

  // What the store says; none: it has no value.
  std::optional<Result<Cached>> read(const std::string& key, Lru::Entry& entry) {
    Result<GetResult> got = client_.get(
        key, {.bucket = options_.bucket, .level = options_.level, .timeout = options_.timeout});
    if (!got.ok()) return got.failure();
    if (got->values.size() > 1) return several_values(key);
    if (got->values.empty()) return std::nullopt;
    entry.dots = std::move(got->dots);
    return Cached{.value = std::move(got->values.front()), .from = Cached::From::kStore};
  }

  // Without the mutex.
  Result<Cached> ask(const std::string& key, Asking& asking, Lru::Entry& entry) {
    std::optional<Result<Cached>> stored = read(key, entry);
    if (stored.has_value() && stored->ok()) return *std::move(stored);
    if (!stored.has_value() && !options_.load) return Cached{.from = Cached::From::kStore};
    std::optional<Failure> failure;
    if (stored.has_value()) failure = stored->failure();
    if (failure.has_value() &&
        (is_denial(*failure) || failure->code == absl::StatusCode::kInvalidArgument ||
         failure->code == absl::StatusCode::kFailedPrecondition))
      return *failure;
    may_take_long(asking);
    if (options_.load) {
      auto loaded =
          result_of<std::optional<std::string>>("load", [&] { return options_.load(key); });
      if (loaded.ok()) return store(key, *std::move(loaded), !stored.has_value(), entry);
      if (!failure.has_value()) failure = loaded.failure();
    }
    return make_do(key, *failure);
  }

  // What the source had. If the store cannot take it, it is there all the same.
  Result<Cached> store(const std::string& key, std::optional<std::string> value, bool is_reachable,
                       Lru::Entry& entry) {
    if (value.has_value() && is_reachable) {
      const auto written = client_.put(key, *value,
                                       {.bucket = options_.bucket,
                                        .level = options_.level,
                                        .timeout = options_.timeout,
                                        .condition = Condition::kIfAbsent,
                                        .ttl = options_.loaded_ttl});
      if (written.ok()) entry.dots = {written->dot};
      // Somebody has put one meanwhile, which is newer than what was loaded.
      if (!written.ok() && written.failure().code == absl::StatusCode::kAlreadyExists)
        if (auto newer = read(key, entry); newer.has_value()) return *std::move(newer);
    }
    return Cached{.value = std::move(value), .from = Cached::From::kLoad};
  }

  Result<Cached> make_do(const std::string& key, Failure failure) {
    if (options_.max_stale.count() > 0) {
      const std::lock_guard lock(mutex_);
      auto old = find(key, options_.max_stale);
      if (old.has_value() && old->value.has_value()) return *std::move(old);
    }
    if (!options_.fallback) return failure;
    auto value = result_of<std::optional<std::string>>(
        "fallback", [&] { return options_.fallback(key, failure); });
    if (!value.ok())
      failure.message += "; " + value.failure().message;
    else if (value->has_value())
      return Cached{.value = std::move(value).value(), .from = Cached::From::kFallback};
    return failure;
  }

  Client& client_;
  const CacheOptions options_;
  mutable std::mutex mutex_;  // of all down to the counts
  Lru lru_;
  std::map<std::string, std::shared_ptr<Asking>> asking_;
  std::map<std::string, Busy> busy_;
  std::uint64_t forgotten_ = 0;
  std::optional<WriteBack> write_back_;
  std::optional<ChangeWatch> watch_;  // goes first: it calls the others
};

absl::StatusOr<std::unique_ptr<Cache>> Cache::make(Client& client, const CacheOptions& options) {
  if (absl::Status status = check(options); !status.ok()) return status;
  return std::unique_ptr<Cache>(
      new Cache(std::make_unique<Impl>(client, client.transport(), options)));
}

Cache::Cache(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Cache::~Cache() = default;

Result<Cached> Cache::get(const std::string& key) { return impl_->get(key); }
Result<Cache::Stored> Cache::put(const std::string& key, const std::string& value,
                                 const std::vector<std::string>& tags) {
  return impl_->put(key, value, tags);
}
Result<Cache::Stored> Cache::del(const std::string& key) {
  return impl_->put(key, std::nullopt, {});
}
Result<bool> Cache::touch(const std::string& key, milliseconds ttl) {
  return impl_->touch(key, ttl);
}
void Cache::forget(const std::string& key) { impl_->forget(key); }
void Cache::forget_tag(const std::string& tag) { impl_->forget_tag(tag); }
void Cache::forget_all() { impl_->forget_all(); }
std::size_t Cache::flush(milliseconds timeout) { return impl_->flush(timeout); }
CacheStatistics Cache::statistics() const { return impl_->statistics(); }

}  // namespace kv::client
