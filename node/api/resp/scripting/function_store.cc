#include "node/api/resp/scripting/function_store.h"

#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"
#include "node/redis/table/commands.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

using Libraries = FunctionStore::Libraries;

constexpr char kKeyOfLibraries[] = "libraries";
constexpr std::size_t kMostBytesOfLibraries = 4 * 1024 * 1024;

std::size_t bytes_of_library(const scripts::FunctionLibrary& library) {
  constexpr std::size_t kOfLibrary = 4096;  // so they are few enough for one step of a shard
  constexpr std::size_t kOfFunction = 256;
  std::size_t bytes = kOfLibrary + library.source.size();
  for (const auto& function : library.functions)
    bytes += kOfFunction + 2 * function.name.size() + function.description.value_or("").size();
  return bytes;
}

RedisReply libraries_too_large() {
  return RedisReply::error(
      "ERR the function libraries would take more than 4 MiB, the limit: delete some with FUNCTION "
      "DELETE");
}

struct FunctionBucket {
  RedisReply error{};  // or null
  std::optional<storage::Bucket> bucket{};
};

FunctionBucket as_function_bucket(const storage::Bucket& bucket, const v1::Failure& failure) {
  if (failure.code() == static_cast<int>(absl::StatusCode::kNotFound)) return {};
  if (failure.code() != 0) return {failed(RedisFailure::kRefused, "TRYAGAIN " + failure.message())};
  if (bucket.policy == PolicyKind::kRedis) return {.bucket = bucket};
  return {RedisReply::error(absl::StrCat("ERR functions need the bucket \"", bucket.name,
                                         "\", which has another policy than redis: drop it"))};
}

Task<FunctionBucket> open_function_bucket(const Buckets& buckets, bool creates) {
  return Task<FunctionBucket>([&buckets, creates](const Task<FunctionBucket>::Done& done) {
    const Instant until = after_ms(monotonic_now(), kDefaultDeadlineMs);
    const auto answer = [done](const storage::Bucket& bucket, const v1::Failure& failure) {
      done(as_function_bucket(bucket, failure));
    };
    if (!creates) return buckets.find(FunctionStore::kBucket, until, answer);
    v1::Bucket wanted;
    wanted.set_name(FunctionStore::kBucket);
    wanted.set_policy("redis");
    buckets.create(wanted, until, answer);
  });
}

// `library` outlives the task.
Task<RedisReply> run_library(scripts::FunctionLibrary& library, bool is_new, MemoryBudget& memory) {
  return Task<RedisReply>([&library, is_new, &memory](const Task<RedisReply>::Done& done) {
    scripts::on_checking_thread([&library, is_new, &memory, done] {
      done(scripts::read_library(library, is_new, memory));
    });
  });
}

FunctionStore::Library library_named(const Libraries& libraries, const std::string& name) {
  const auto it = libraries.find(name);
  return it == libraries.end() ? nullptr : it->second;
}

// An error, or null. Only new libraries are judged: a merge may have broken either rule.
RedisReply check_libraries(const Libraries& before, const Libraries& after) {
  std::map<std::string, bool> is_new_by_function;
  std::size_t bytes = 0;
  bool has_new = false;
  for (const auto& [name, library] : after) {
    const bool is_new = library != library_named(before, name);
    has_new |= is_new;
    bytes += bytes_of_library(*library);
    for (const auto& function : library->functions) {
      const auto [other, is_free] =
          is_new_by_function.emplace(absl::AsciiStrToLower(function.name), is_new);
      if (!is_free && (is_new || other->second))
        return RedisReply::error(absl::StrCat("ERR Function ", function.name, " already exists"));
    }
  }
  return has_new && bytes > kMostBytesOfLibraries ? libraries_too_large() : RedisReply{};
}

redis::Exec writes_between(const FunctionStore::Snapshot& before, const Libraries& after) {
  redis::Exec exec;
  exec.watched.emplace_back(kKeyOfLibraries, before.digest);
  for (const auto& [name, library] : after)
    if (library != library_named(before.libraries, name))
      exec.commands.push_back({"HSET", kKeyOfLibraries, name, library->source});
  for (const auto& [name, library] : before.libraries)
    if (!after.contains(name)) exec.commands.push_back({"HDEL", kKeyOfLibraries, name});
  return exec;
}

// Of a transaction or of a command in it; or null.
RedisReply error_in_exec(const RedisReply& reply) {
  for (const RedisReply& item : reply.items)
    if (item.is_error()) return item;
  return reply.is_error() ? reply : RedisReply{};
}

redis::Args command_to_fetch_libraries() {
  redis::Exec exec;
  exec.commands.push_back({redis::kDigest, kKeyOfLibraries});
  exec.commands.push_back({"HGETALL", kKeyOfLibraries});
  return redis::encode(exec);
}

void index_functions(FunctionStore::Snapshot& snapshot) {
  for (const auto& [name, library] : snapshot.libraries)
    for (const auto& function : library->functions)
      snapshot.functions.insert({absl::AsciiStrToLower(function.name), {library.get(), &function}});
}

}  // namespace

std::shared_ptr<const FunctionStore::Snapshot> FunctionStore::cached() const {
  const MutexLock lock(mutex_);
  return cached_;
}

Task<FunctionStore::Read> FunctionStore::read(Client client) {
  const FunctionBucket found = co_await open_function_bucket(client.buckets, false);
  if (!found.bucket.has_value()) co_return Read{found.error, std::make_shared<Snapshot>()};
  const redis::Args ask{redis::kDigest, kKeyOfLibraries};
  while (true) {
    const RedisReply digest = co_await client.calls.reply_to(*found.bucket, ask);
    if (digest.is_error()) co_return Read{digest};
    if (const auto known = cached(); known->digest == digest.text)
      co_return Read{.snapshot = known};
    const Read fetched = co_await fetch_or_wait(client, *found.bucket);
    if (fetched.error.is_error() || fetched.snapshot != nullptr) co_return fetched;
  }
}

// One at a time, or every client would hold all sources after a change.
Task<FunctionStore::Read> FunctionStore::fetch_or_wait(Client client,
                                                       const storage::Bucket& bucket) {
  return Task<Read>([this, client, bucket](const Task<Read>::Done& done) {
    MutexLock lock(mutex_);
    if (const auto others = waiters_.lock(); others != nullptr) return others->push_back(done);
    const auto waiters = std::make_shared<Waiters>();
    waiters_ = waiters;
    lock.unlock();
    fetch(client, bucket).start([this, waiters, done](Read fetched) {
      MutexLock again(mutex_);
      if (fetched.snapshot != nullptr) cached_ = fetched.snapshot;
      waiters_.reset();
      again.unlock();
      for (const auto& waiter : *waiters) waiter({});
      done(std::move(fetched));
    });
  });
}

Task<FunctionStore::Read> FunctionStore::fetch(Client client, storage::Bucket bucket) {
  const redis::Args ask = command_to_fetch_libraries();
  RedisReply reply = co_await client.calls.reply_to(bucket, ask);
  if (const RedisReply error = error_in_exec(reply); error.is_error()) co_return Read{error};
  const auto before = cached();
  const auto snapshot = std::make_shared<Snapshot>();
  snapshot->digest = reply.items.at(0).text;
  std::vector<RedisReply>& fields = reply.items.at(1).items;
  for (std::size_t i = 0; i + 1 < fields.size(); i += 2) {
    Library library = library_named(before->libraries, fields[i].text);
    if (library == nullptr || library->functions.empty() || library->source != fields[i + 1].text) {
      const auto changed = std::make_shared<scripts::FunctionLibrary>();
      changed->source = std::move(fields[i + 1].text);
      // Each of nine regions may have used up the limit. An import is not checked at all.
      if (snapshot->bytes < 9 * kMostBytesOfLibraries)
        co_await run_library(*changed, false, client.memory);
      if (bytes_of_library(*changed) > kMostBytesOfLibraries) changed->functions.clear();
      library = changed;
    }
    snapshot->bytes += bytes_of_library(*library);
    snapshot->libraries.emplace(fields[i].text, std::move(library));
  }
  index_functions(*snapshot);
  co_return Read{.snapshot = snapshot};
}

Task<RedisReply> FunctionStore::change(Client client, Edit edit) {
  constexpr int kMostAttempts = 100;
  for (int attempt = 0; attempt < kMostAttempts; ++attempt) {
    const Read before = co_await read(client);
    if (before.error.is_error()) co_return before.error;
    Libraries after = before.snapshot->libraries;
    const RedisReply reply = edit(after);
    if (reply.is_error()) co_return reply;
    if (const RedisReply error = check_libraries(before.snapshot->libraries, after);
        error.is_error())
      co_return error;
    const redis::Exec exec = writes_between(*before.snapshot, after);
    if (exec.commands.empty()) co_return reply;
    const FunctionBucket found = co_await open_function_bucket(client.buckets, true);
    if (found.error.is_error()) co_return found.error;
    if (!found.bucket.has_value()) continue;
    const redis::Args command = redis::encode(exec);
    const RedisReply written = co_await client.calls.reply_to(*found.bucket, command);
    if (const RedisReply error = error_in_exec(written); error.is_error()) co_return error;
    if (!written.is_null()) co_return reply;
  }
  co_return failed(RedisFailure::kRefused,
                   "TRYAGAIN other clients keep changing the libraries; nothing was changed");
}

Task<RedisReply> FunctionStore::compile(Client client, std::vector<std::string> sources,
                                        Libraries& into) {
  std::size_t bytes = 0;
  for (std::string& source : sources) {
    if (source.size() > kMostBytesOfLibraries) co_return libraries_too_large();
    const auto library = std::make_shared<scripts::FunctionLibrary>();
    library->source = std::move(source);
    const RedisReply error = co_await run_library(*library, true, client.memory);
    if (error.is_error()) co_return error;
    bytes += bytes_of_library(*library);
    if (bytes > kMostBytesOfLibraries) co_return libraries_too_large();
    if (!into.emplace(library->name, library).second)
      co_return RedisReply::error("ERR Library " + library->name + " already exists");
  }
  co_return RedisReply();
}

}  // namespace kv
