#include "node/api/resp/tracking/client_tracking.h"

#include <cstddef>

#include "absl/strings/str_cat.h"
#include "node/api/resp/database/selected_database.h"
#include "node/api/resp/resp.h"
#include "node/base/limits.h"
#include "node/redis/channels.h"
#include "node/redis/table/command_table.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

// Both checks return an error, or a null reply.
RedisReply check_prefixes(const std::set<std::string>& prefixes) {
  const std::string* last = nullptr;
  for (const std::string& prefix : prefixes) {
    if (last != nullptr && prefix.starts_with(*last))
      return RedisReply::error(absl::StrCat("ERR Prefix '", prefix.substr(0, 128),
                                            "' overlaps with the prefix '", last->substr(0, 128),
                                            "'. Prefixes for a single client must not overlap."));
    last = &prefix;
  }
  constexpr std::size_t kMostPrefixes = 1024;
  if (prefixes.size() <= kMostPrefixes) return {};
  return RedisReply::error(absl::StrCat("ERR a client may track ", kMostPrefixes,
                                        " prefixes: use fewer and shorter ones"));
}

RedisReply check_tracking_mode(const TrackingMode& mode, const std::optional<TrackingMode>& last) {
  if (last.has_value() && (last->broadcasts != mode.broadcasts ||
                           (last->opts_in && mode.opts_out) || (last->opts_out && mode.opts_in)))
    return RedisReply::error(
        "ERR You can't switch between BCAST, OPTIN and OPTOUT before CLIENT TRACKING OFF");
  if (!mode.broadcasts && !mode.prefixes.empty())
    return RedisReply::error("ERR PREFIX option requires BCAST mode to be enabled");
  if (mode.broadcasts && (mode.opts_in || mode.opts_out))
    return RedisReply::error("ERR OPTIN and OPTOUT are not compatible with BCAST");
  if (mode.opts_in && mode.opts_out)
    return RedisReply::error("ERR You can't use both OPTIN and OPTOUT");
  return check_prefixes(mode.prefixes);
}

// RESP2 has no pushes, except for a subscriber.
void send_invalidation(const RedisClientInfo& from, const RedisClientInfo& to,
                       const Tracking::Key* key) {
  const auto send = [](const RedisClientInfo& client, const RedisReply& message, int protocol) {
    client.push(std::make_shared<PushedMessage>(message, protocol));
  };
  const RedisReply keys = key == nullptr ? RedisReply{} : array_reply(key->second);
  if (to.has_ended) {
    if (from.speaks_resp3())
      send(from, array_reply("tracking-redir-broken", static_cast<std::int64_t>(to.id)), 3);
  } else if (to.speaks_resp3()) {
    send(to, array_reply("invalidate", keys), 3);
  } else if (to.is_subscribed()) {
    send(to, array_reply("message", redis::kInvalidationChannel, keys), 2);
  }
}

}  // namespace

void ClientTracking::enable(TrackingMode mode, const Done& done) {
  if (mode_.has_value()) mode.prefixes.insert(mode_->prefixes.begin(), mode_->prefixes.end());
  if (RedisReply error = check_tracking_mode(mode, mode_); error.is_error())
    return done(std::move(error));
  const auto to = clients_.find(mode.redirect.value_or(info_->id));
  if (to == nullptr || (to->user() != login_->name() && !login_->may_do_all()))
    return done(RedisReply::error(
        "ERR The client ID you want redirect to does not exist: it must be a connection of this "
        "user to this node"));
  std::size_t bytes = 0;
  for (const std::string& prefix : mode.prefixes) bytes += 2 * (prefix.size() + 64);
  memory_.set(MemoryKind::kTracking, bytes);
  info_->redirect = static_cast<std::int64_t>(mode.redirect.value_or(0));
  mode_ = std::move(mode);
  has_caching_override_ = false;
  const auto invalidate = [login = login_, from = info_, to](const Tracking::Key* key) {
    if (key == nullptr || login->is_free() ||
        login->may_read(redis_database(key->first), key->second))
      send_invalidation(*from, *to, key);
  };
  subscribers_.expect_listener(table_.needed_events(), [this, invalidate, done] {
    table_.start(info_->id, mode_->prefixes, invalidate);
    if (info_->has_ended) table_.stop(info_->id);
    subscribers_.note_listeners();
    done(RedisReply::ok());
  });
}

void ClientTracking::disable() {
  unregister();
  mode_.reset();
  has_caching_override_ = false;
  info_->redirect = -1;
  memory_.set(MemoryKind::kTracking, 0);
}

void ClientTracking::before_command(const Args& args, int database,
                                    const std::vector<Args>& queued) {
  if (args[0] == "CLIENT" || args[0] == "MULTI") return;
  bool caches = std::exchange(has_caching_override_, false) == mode_->opts_in;
  if (args[0] != "EXEC") return track_keys(args, database, caches);
  for (const Args& each : queued) {
    if (each[0] == "CLIENT") caches |= redis::is_word(each[1], "CACHING");
    database = database_after(each, database);
    track_keys(each, database, caches);
  }
}

void ClientTracking::after_replies(bool may_be_cached) {
  if (std::exchange(has_tracked_reads_, false)) table_.end_reads(info_->id, may_be_cached);
}

void ClientTracking::track_keys(const Args& args, int database, bool caches) {
  const redis::Flags flags = redis::flags_of(args);
  const bool writes = (flags & redis::kWrite) != 0;
  // Which of its keys a script reads is unknown here, so all of them count as read.
  const bool is_script = args[0].starts_with("EVAL") || args[0].starts_with("FCALL");
  for (std::string& name : redis::keys_in(args)) {
    if (name.size() > kMaxKeyBytes) continue;
    if (!login_->is_free() && !login_->may_read(redis_database(database), name)) continue;
    const Tracking::Key key{database, std::move(name)};
    if (writes && !mode_->has_no_loop) table_.begin_write(info_->id, key);
    if ((!writes || is_script) && caches && !redis::waits(args)) {
      table_.begin_read(info_->id, key);
      has_tracked_reads_ = true;
    }
  }
}

}  // namespace kv
