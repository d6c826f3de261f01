// CLIENT TRACKING and its companions, and which keys of a command are tracked (tracking.h).
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/client.h"
#include "node/api/resp/resp.h"
#include "node/base/limits.h"

namespace kv {
namespace {

using TrackingMode = RedisClient::TrackingMode;

// These three return an error, or null.
RedisReply read_tracking_mode(const redis::Args& args, TrackingMode& mode) {
  for (std::size_t i = 3; i < args.size(); ++i) {
    const std::string word = absl::AsciiStrToUpper(args[i]);
    const bool has_value = i + 1 < args.size();
    if (word == "REDIRECT" && has_value) {
      const auto id = redis::to_number(args[++i]);
      if (!id.has_value()) return redis::not_a_number();
      mode.redirect = static_cast<std::uint64_t>(*id);
    } else if (word == "PREFIX" && has_value) {
      mode.prefixes.insert(args[++i]);
    } else if (word == "BCAST") {
      mode.broadcasts = true;
    } else if (word == "OPTIN") {
      mode.opts_in = true;
    } else if (word == "OPTOUT") {
      mode.opts_out = true;
    } else if (word == "NOLOOP") {
      mode.has_no_loop = true;
    } else {
      return redis::syntax_error();
    }
  }
  if (mode.broadcasts && mode.prefixes.empty()) mode.prefixes.emplace();
  return {};
}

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

void RedisClient::set_tracking(const Args& args, const Done& done) {
  TrackingMode mode;
  if (RedisReply error = read_tracking_mode(args, mode); error.is_error())
    return done(std::move(error));
  if (redis::is_word(args[2], "OFF")) {
    stop_tracking();
    return done(RedisReply::ok());
  }
  if (!redis::is_word(args[2], "ON")) return done(redis::syntax_error());
  if (is_executing_)
    return done(RedisReply::error(
        "ERR CLIENT TRACKING ON would miss the reads of this transaction: send it before MULTI"));
  if (tracking_.has_value())
    mode.prefixes.insert(tracking_->prefixes.begin(), tracking_->prefixes.end());
  if (RedisReply error = check_tracking_mode(mode, tracking_); error.is_error())
    return done(std::move(error));
  const auto to = access_.client_list.find(mode.redirect.value_or(id_));
  if (to == nullptr || (to->user() != login_->name() && !login_->may_do_all()))
    return done(RedisReply::error(
        "ERR The client ID you want redirect to does not exist: it must be a connection of this "
        "user to this node"));
  std::size_t bytes = 0;
  for (const std::string& prefix : mode.prefixes) bytes += 2 * (prefix.size() + 64);
  memory_.set(MemoryKind::kTracking, bytes);
  info_->redirect = static_cast<std::int64_t>(mode.redirect.value_or(0));
  tracking_ = std::move(mode);
  const auto invalidate = [login = login_, from = info_, to](const Tracking::Key* key) {
    if (key == nullptr || login->is_free() ||
        login->may_read(redis_database(key->first), key->second))
      send_invalidation(*from, *to, key);
  };
  Tracking& table = access_.pubsub.tracking();
  access_.subscribers.expect_listener(table.needed_events(), [this, &table, invalidate, done] {
    table.start(id_, tracking_->prefixes, invalidate);
    if (is_ended_) table.stop(id_);
    access_.subscribers.note_listeners();
    done(RedisReply::ok());
  });
}

void RedisClient::stop_tracking() {
  access_.pubsub.tracking().stop(id_);
  tracking_.reset();
  info_->redirect = -1;
  memory_.set(MemoryKind::kTracking, 0);
}

RedisReply RedisClient::set_caching(const Args& args) {
  const bool is_yes = redis::is_word(args[2], "YES");
  if (!is_yes && !redis::is_word(args[2], "NO")) return redis::syntax_error();
  if (!tracking_.has_value() || !(is_yes ? tracking_->opts_in : tracking_->opts_out))
    return RedisReply::error(absl::StrCat("ERR CLIENT CACHING ", is_yes ? "YES" : "NO",
                                          " is only valid when tracking is enabled in ",
                                          is_yes ? "OPTIN" : "OPTOUT", " mode."));
  tracking_->has_opted = !is_executing_;  // track() has seen to a transaction's own keys
  return RedisReply::ok();
}

RedisReply RedisClient::tracking_info() const {
  const TrackingMode mode = tracking_.value_or(TrackingMode{});
  Args flags{tracking_.has_value() ? "on" : "off"};
  if (mode.broadcasts) flags.emplace_back("bcast");
  if (mode.opts_in || mode.opts_out) flags.emplace_back(mode.opts_in ? "optin" : "optout");
  if (mode.has_opted) flags.emplace_back(mode.opts_in ? "caching-yes" : "caching-no");
  if (mode.has_no_loop) flags.emplace_back("noloop");
  if (access_.client_list.find(mode.redirect.value_or(id_)) == nullptr)
    flags.emplace_back("broken_redirect");
  return map_reply("flags", RedisReply::texts(RedisReply::Kind::kSet, std::move(flags)), "redirect",
                   info_->redirect.load(), "prefixes",
                   RedisReply::texts(RedisReply::Kind::kArray,
                                     Args(mode.prefixes.begin(), mode.prefixes.end())));
}

// CLIENT CACHING is about the next command, or the next transaction.
void RedisClient::track(const Args& args) {
  if (args[0] == "CLIENT" || args[0] == "MULTI") return;
  bool caches = std::exchange(tracking_->has_opted, false) == tracking_->opts_in;
  if (args[0] != "EXEC" || !queued_.has_value()) return track_keys(args, database_, caches);
  int database = database_;
  for (const Args& each : *queued_) {
    if (each[0] == "CLIENT") caches |= redis::is_word(each[1], "CACHING");
    database = selected_by(each).value_or(database);
    track_keys(each, database, caches);
  }
}

void RedisClient::track_keys(const Args& args, int database, bool caches) {
  const redis::Flags flags = redis::flags_of(args);
  const bool writes = (flags & redis::kWrite) != 0;
  // What a script only reads of its keys is not known here.
  const bool is_script = args[0].starts_with("EVAL") || args[0].starts_with("FCALL");
  Tracking& table = access_.pubsub.tracking();
  for (std::string& name : redis::keys_in(args)) {
    if (name.size() > kMaxKeyBytes) continue;
    if (!login_->is_free() && !login_->may_read(redis_database(database), name)) continue;
    const Tracking::Key key{database, std::move(name)};
    if (writes && !tracking_->has_no_loop) table.begin_write(id_, key);
    if ((!writes || is_script) && caches && !redis::waits(args)) {
      table.begin_read(id_, key);
      has_tracked_reads_ = true;
    }
  }
}

}  // namespace kv
