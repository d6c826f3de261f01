#include "node/api/resp/tracking/tracking_commands.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/resp.h"
#include "node/api/resp/tracking/client_tracking.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

// Parses the options of CLIENT TRACKING into `mode`. Returns an error, or a null reply.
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

}  // namespace

void set_tracking(RedisClient& client, const Args& args, const Done& done) {
  TrackingMode mode;
  if (RedisReply error = read_tracking_mode(args, mode); error.is_error())
    return done(std::move(error));
  if (redis::is_word(args[2], "OFF")) {
    client.tracking().disable();
    return done(RedisReply::ok());
  }
  if (!redis::is_word(args[2], "ON")) return done(redis::syntax_error());
  if (client.transaction().is_executing())
    return done(RedisReply::error(
        "ERR CLIENT TRACKING ON would miss the reads of this transaction: send it before MULTI"));
  client.tracking().enable(std::move(mode), done);
}

RedisReply set_caching(RedisClient& client, const Args& args) {
  const bool is_yes = redis::is_word(args[2], "YES");
  if (!is_yes && !redis::is_word(args[2], "NO")) return redis::syntax_error();
  const std::optional<TrackingMode>& mode = client.tracking().mode();
  if (!mode.has_value() || !(is_yes ? mode->opts_in : mode->opts_out))
    return RedisReply::error(absl::StrCat("ERR CLIENT CACHING ", is_yes ? "YES" : "NO",
                                          " is only valid when tracking is enabled in ",
                                          is_yes ? "OPTIN" : "OPTOUT", " mode."));
  // Inside a transaction, ClientTracking::before_command() has already applied this command.
  client.tracking().set_caching_override(!client.transaction().is_executing());
  return RedisReply::ok();
}

RedisReply tracking_info(RedisClient& client) {
  const TrackingMode mode = client.tracking().mode().value_or(TrackingMode{});
  Args flags{client.tracking().is_enabled() ? "on" : "off"};
  if (mode.broadcasts) flags.emplace_back("bcast");
  if (mode.opts_in || mode.opts_out) flags.emplace_back(mode.opts_in ? "optin" : "optout");
  if (client.tracking().has_caching_override())
    flags.emplace_back(mode.opts_in ? "caching-yes" : "caching-no");
  if (mode.has_no_loop) flags.emplace_back("noloop");
  if (client.access().client_list.find(mode.redirect.value_or(client.id())) == nullptr)
    flags.emplace_back("broken_redirect");
  return map_reply("flags", RedisReply::texts(RedisReply::Kind::kSet, std::move(flags)), "redirect",
                   client.info().redirect.load(), "prefixes",
                   RedisReply::texts(RedisReply::Kind::kArray,
                                     Args(mode.prefixes.begin(), mode.prefixes.end())));
}

}  // namespace kv
