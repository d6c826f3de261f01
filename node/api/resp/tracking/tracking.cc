#include "node/api/resp/tracking/tracking.h"

#include <string_view>

#include "node/api/resp/calls.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/redis/key/names.h"
#include "node/storage/collections.h"

namespace kv {
namespace {

// For each client that has cached it.
std::size_t bytes_of_tracked(const Tracking::Key& key) { return key.second.size() + 224; }

bool has_prefix_in(const std::set<std::string>& prefixes, const Tracking::Key& key) {
  auto prefix = prefixes.upper_bound(key.second);
  return prefix != prefixes.begin() && key.second.starts_with(*--prefix);
}

}  // namespace

void Tracking::start(std::uint64_t client, const std::set<std::string>& prefixes,
                     Invalidate invalidate) {
  const MutexLock lock(mutex_);
  Client& known = clients_[client];
  known.invalidate = std::move(invalidate);
  known.prefixes = prefixes;
  if (!prefixes.empty()) with_prefixes_.insert(&known);
  client_count_ = clients_.size();
}

void Tracking::stop(std::uint64_t client) {
  // In parts, since shards wait for the lock.
  constexpr int kForgottenAtOnce = 1000;
  while (client_count_ > 0) {
    const MutexLock lock(mutex_);
    const auto found = clients_.find(client);
    if (found == clients_.end()) return;
    Client& known = found->second;
    for (int i = 0; i < kForgottenAtOnce && !known.cached.empty(); ++i)
      forget(known, **known.cached.begin());
    if (!known.cached.empty()) continue;
    with_prefixes_.erase(&known);
    clients_.erase(found);
    client_count_ = clients_.size();
  }
}

void Tracking::begin_read(std::uint64_t client, const Key& key) {
  const MutexLock lock(mutex_);
  const auto found = clients_.find(client);
  if (found == clients_.end()) return;
  Client& known = found->second;
  known.reading.try_emplace(key, false);
  if (!known.prefixes.empty()) return;
  auto& [stored, clients] = *readers_.try_emplace(key).first;
  if (!clients.insert(&known).second) return;
  known.cached.insert(&stored);
  for (bytes_ += bytes_of_tracked(key); bytes_ > limit_;) {
    // A client with more than its share makes room itself.
    if (known.cached.size() * clients_.size() > readers_.size()) {
      const auto own = known.cached.upper_bound(&stored);
      invalidate(readers_.find(**(own == known.cached.end() ? known.cached.begin() : own)));
      continue;
    }
    const auto next = readers_.upper_bound(key);
    invalidate(next == readers_.end() ? readers_.begin() : next);
  }
}

void Tracking::end_reads(std::uint64_t client, bool may_be_cached) {
  const MutexLock lock(mutex_);
  const auto found = clients_.find(client);
  if (found == clients_.end()) return;
  Client& known = found->second;
  for (const auto& [key, has_changed] : std::exchange(known.reading, {})) {
    if (may_be_cached && !has_changed) continue;
    forget(known, key);
    known.invalidate(&key);
  }
}

void Tracking::begin_write(std::uint64_t client, const Key& key) {
  const MutexLock lock(mutex_);
  const auto found = clients_.find(client);
  if (found == clients_.end()) return;
  if (forget(found->second, key) || has_prefix_in(found->second.prefixes, key))
    tell(found->second, key);
}

void Tracking::note_commit(const storage::WriteBatch& batch) {
  if (client_count_ == 0) return;
  static const std::size_t before_key = storage::partition_prefix({}).size();
  const MutexLock lock(mutex_);
  std::string_view last;
  for (const auto& [place, change] : batch.changes()) {
    if (!change.announced.has_value()) continue;
    const std::string_view stored = place.second.substr(before_key);
    const bool is_strict_key = storage::is_strict(stored);
    if (!is_strict_key && PolicyKind{stored.front()} != PolicyKind::kRedis) continue;
    if (!is_strict_key && layout::is_flush(stored) && change.value.has_value()) invalidate_all();
    const std::optional<int> database = number_of_database(storage::bucket_of(stored));
    const std::string_view whole = storage::collection_prefix(stored);
    if (!database.has_value() || std::exchange(last, whole) == whole) continue;
    note_change(
        {*database, redis::shown_key(is_strict_key ? std::string(storage::user_key_of(stored))
                                                   : storage::collection_of(stored))});
  }
}

void Tracking::note_event(int database, const redis::key_events::Event& event) {
  if (client_count_ == 0 || (holds_all_ && !event.name.ends_with(redis::key_events::kExpired)))
    return;
  const MutexLock lock(mutex_);
  event.name == redis::key_events::kFlushed ? invalidate_all() : note_change({database, event.key});
}

void Tracking::note_lost_events() {
  const MutexLock lock(mutex_);
  invalidate_all();
}

// A node that has gone may have shown a write that is lost with it, or not have sent its event.
void Tracking::note_link_change() { note_lost_events(); }

void Tracking::note_topology(bool holds_all) {
  if (!holds_all_.exchange(holds_all) || !holds_all) note_lost_events();
}

redis::key_events::Wanted Tracking::needed_events() const {
  return holds_all_ ? redis::key_events::Wanted::kEnds : redis::key_events::Wanted::kEverything;
}

std::size_t Tracking::keys() const {
  const MutexLock lock(mutex_);
  return readers_.size();
}

void Tracking::tell(Client& client, const Key& key) {
  if (const auto read = client.reading.find(key); read != client.reading.end())
    read->second = true;
  else
    client.invalidate(&key);
}

void Tracking::note_change(const Key& key) {
  if (const auto found = readers_.find(key); found != readers_.end()) invalidate(found);
  for (Client* client : with_prefixes_)
    if (has_prefix_in(client->prefixes, key)) tell(*client, key);
}

void Tracking::invalidate(Readers::iterator key) {
  for (Client* client : key->second) {
    client->cached.erase(&key->first);
    tell(*client, key->first);
  }
  bytes_ -= key->second.size() * bytes_of_tracked(key->first);
  readers_.erase(key);
}

// The keys stay in the table: a shard has no time to free them all.
void Tracking::invalidate_all() {
  for (auto& [id, client] : clients_) {
    for (auto& [key, has_changed] : client.reading) has_changed = true;
    client.invalidate(nullptr);
  }
}

bool Tracking::forget(Client& client, const Key& key) {
  const auto found = readers_.find(key);
  if (found == readers_.end() || found->second.erase(&client) == 0) return false;
  client.cached.erase(&found->first);
  bytes_ -= bytes_of_tracked(key);
  if (found->second.empty()) readers_.erase(found);
  return true;
}

}  // namespace kv
