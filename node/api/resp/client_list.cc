#include "node/api/resp/client_list.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/runtime/shard/clock.h"

namespace kv {

bool RedisClientInfo::is_subscribed() const {
  const MutexLock lock(mutex);
  return channels + patterns + shard_channels > 0;
}

bool RedisClientInfo::speaks_resp3() const {
  const MutexLock lock(mutex);
  return protocol == 3;
}

// The fields of buffers that only Redis has are 0.
std::string RedisClientInfo::line(Instant now, const std::string& node) const {
  const MutexLock lock(mutex);
  const auto seconds = [now](Instant then) { return elapsed_us(then, now) / 1'000'000; };
  const auto held = [account = memory](MemoryKind kind) {
    return account == nullptr ? 0 : account->held(kind);
  };
  const std::size_t messages = memory == nullptr ? 0 : memory->held_shared();
  std::size_t total = messages;
  for (std::size_t kind = 0; kind < kMemoryKinds; ++kind)
    total += held(static_cast<MemoryKind>(kind));
  const std::string flags =
      absl::StrCat(is_monitor ? "O" : "", channels + patterns + shard_channels > 0 ? "P" : "",
                   queued >= 0 ? "x" : "", is_blocked ? "b" : "", redirect >= 0 ? "t" : "",
                   is_read_only ? "r" : "");
  return absl::StrCat("id=", id, " addr=", address, " laddr=", local_address, " fd=", socket,
                      " name=", name, " age=", seconds(since), " idle=", seconds(active),
                      " flags=", flags.empty() ? "N" : flags, " db=", database, " sub=", channels,
                      " psub=", patterns, " ssub=", shard_channels, " multi=", queued,
                      " qbuf=", held(MemoryKind::kRedisCommands),
                      " qbuf-free=0 argv-mem=0 multi-mem=", held(MemoryKind::kTransactions),
                      " rbs=0 rbp=0 obl=0 oll=0 omem=", held(MemoryKind::kRedisReplies) + messages,
                      " tot-mem=", total,
                      " events=r cmd=", command.empty() ? "NULL" : absl::AsciiStrToLower(command),
                      " user=", user(), " redir=", redirect.load(), " resp=", protocol,
                      " node=", node, " lib-name=", library, " lib-ver=", library_version, "\n");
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

std::shared_ptr<RedisClientInfo> RedisClientList::find(std::uint64_t id) const {
  const MutexLock lock(mutex_);
  const auto found = clients_.find(id);
  return found == clients_.end() ? nullptr : found->second;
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
