#include "node/api/resp/client_list.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/runtime/shard/clock.h"

namespace kv {

bool RedisClientInfo::is_subscribed() const {
  const MutexLock lock(mutex);
  return channels + patterns > 0;
}

std::string RedisClientInfo::line(Instant now) const {
  const MutexLock lock(mutex);
  const auto seconds = [now](Instant then) { return elapsed_us(then, now) / 1'000'000; };
  const char* flags = channels + patterns > 0 ? "P" : queued >= 0 ? "x" : "N";
  return absl::StrCat("id=", id, " addr=", address, " laddr=", local_address, " name=", name,
                      " age=", seconds(since), " idle=", seconds(active), " flags=", flags,
                      " db=", database, " sub=", channels, " psub=", patterns, " multi=", queued,
                      " cmd=", command.empty() ? "NULL" : absl::AsciiStrToLower(command),
                      " user=", user(), " resp=", protocol, " lib-name=", library,
                      " lib-ver=", library_version, "\n");
}

std::string RedisClientInfo::description() const {
  constexpr std::size_t kLongestName = 64;
  const MutexLock lock(mutex);
  return absl::StrCat("Redis client ", id, " at ", address, " (user ", user(),
                      name.empty() ? "" : ", name ", name.substr(0, kLongestName), ")");
}

void RedisClientList::add(const std::shared_ptr<RedisClientInfo>& client) {
  const MutexLock lock(mutex_);
  clients_[client->id] = client;
  ++connections_;
}

void RedisClientList::remove(std::uint64_t id) {
  const MutexLock lock(mutex_);
  clients_.erase(id);
}

RedisClientList::Clients RedisClientList::all() const {
  const MutexLock lock(mutex_);
  Clients all;
  for (const auto& [id, client] : clients_) all.push_back(client);
  return all;
}

bool RedisClientList::is_paused() const {
  const Instant until = paused_until_;
  return until != Instant{} && monotonic_now() < until;
}

void RedisClientList::pause(Instant until, bool only_writes) {
  only_writes_ = only_writes;
  paused_until_ = until;
}

}  // namespace kv
