#include "node/redis/streams/stream_claims.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/redis/streams/stream_group.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;
using Pending = StreamGroup::Pending;

RedisReply no_group(const Args& args) {
  return RedisReply::error(
      absl::StrCat("NOGROUP No such key '", args[1], "' or consumer group '", args[2], "'"));
}

RedisReply number(std::int64_t n) { return RedisReply::of(n); }

// ---- XPENDING -----------------------------------------------------------------------------------------------------------------

struct Listed {
  std::int64_t idle_ms = 0;  // at least
  StreamId from{};
  StreamId to{};
  std::size_t count = 0;
  std::optional<std::string> consumer{};
};

RedisReply read_listed(const Args& args, Listed& listed) {
  std::size_t at = 3;
  if (is_word(args[3], "IDLE")) {
    const auto idle = to_number(args[4]);
    if (!idle.has_value()) return not_a_number();
    if (args.size() < 8) return syntax_error();
    listed.idle_ms = *idle;
    at = 5;
  }
  const auto count = to_number(args[at + 2]);
  if (!count.has_value()) return not_a_number();
  listed.count = static_cast<std::size_t>(std::max<std::int64_t>(*count, 0));
  IdLimit from = to_first_id(args[at]);
  if (from.error.is_error()) return std::move(from.error);
  IdLimit to = to_last_id(args[at + 1]);
  if (to.error.is_error()) return std::move(to.error);
  listed.from = from.id;
  listed.to = to.id;
  if (at + 3 < args.size()) listed.consumer = args[at + 3];
  return {};
}

RedisReply summed_up(StreamGroup& group) {
  const auto ends = group.pending_ends();
  if (!ends.has_value()) return RedisReply::list(Kind::kArray, {number(0), {}, {}, no_array()});
  std::int64_t sum = 0;
  std::vector<std::pair<std::string, std::int64_t>> counts;
  for (const auto& [consumer, count] : group.pending_counts()) {
    counts.emplace_back(group.shown(consumer), count);
    sum += count;
  }
  std::sort(counts.begin(), counts.end());
  std::vector<RedisReply> consumers;
  consumers.reserve(counts.size());
  for (auto& [consumer, count] : counts)
    consumers.push_back(RedisReply::list(
        Kind::kArray, {RedisReply::of(std::move(consumer)), RedisReply::of(absl::StrCat(count))}));
  return RedisReply::list(Kind::kArray, {number(sum), reply_of(ends->first), reply_of(ends->second),
                                         RedisReply::list(Kind::kArray, std::move(consumers))});
}

}  // namespace

RedisReply xpending(Call& call) {
  const Args& args = call.args;
  if (args.size() != 3 && (args.size() < 6 || args.size() > 9)) return syntax_error();
  Listed listed;
  if (args.size() > 3)
    if (RedisReply error = read_listed(args, listed); error.is_error()) return error;
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  auto group = StreamGroup::find(call.key, args[2]);
  if (!group.has_value()) return no_group(args);
  if (args.size() == 3) return summed_up(*group);
  const bool takes_all = !listed.consumer.has_value() && listed.idle_ms <= 0;
  std::vector<RedisReply> items;
  for (const Pending& each :
       group->pending(listed.from, listed.to, takes_all ? listed.count : kNoLimit)) {
    const std::int64_t idle_ms = call.key.view().now().ms - each.given_ms;
    if (items.size() == listed.count) break;
    if (idle_ms < listed.idle_ms && listed.idle_ms > 0) continue;
    if (listed.consumer.has_value() && each.consumer != StreamGroup::stored(*listed.consumer))
      continue;
    items.push_back(RedisReply::list(
        Kind::kArray, {reply_of(each.id), RedisReply::of(group->shown(each.consumer)),
                       number(std::max<std::int64_t>(idle_ms, 0)), number(each.count)}));
  }
  return RedisReply::list(Kind::kArray, std::move(items));
}

// ---- Claiming -------------------------------------------------------------------------------------------------------------------

namespace {

struct Claim {
  std::int64_t idle_ms = 0;  // at least
  std::int64_t given_ms = 0;
  std::optional<std::int64_t> count{};
  bool only_ids = false;
};

// Precondition: the entry is there.
RedisReply claim_one(Call& call, StreamGroup& group, Pending pending, const StreamEntry& entry,
                     const Claim& claim) {
  group.touch(call.args[3]);
  pending.consumer = StreamGroup::stored(call.args[3]);
  pending.given_ms = claim.given_ms;
  if (claim.count.has_value())
    pending.count = *claim.count;
  else if (!claim.only_ids)
    ++pending.count;
  group.put(pending);
  return claim.only_ids ? reply_of(entry.id) : reply_of(entry);
}

struct ClaimWords {
  std::vector<StreamId> ids{};
  Claim claim{};
  bool makes = false;  // FORCE
  StreamId last{};
};

RedisReply bad_word(const char* word) {
  return RedisReply::error(absl::StrCat("ERR Invalid ", word, " option argument for XCLAIM"));
}

RedisReply read_claim(const Args& args, std::int64_t now_ms, ClaimWords& words) {
  const auto idle = to_number(args[4]);
  if (!idle.has_value()) return RedisReply::error("ERR Invalid min-idle-time argument for XCLAIM");
  words.claim.idle_ms = *idle;
  std::size_t at = 5;
  for (; at < args.size(); ++at) {
    const auto id = to_id(args[at]);
    if (!id.has_value()) break;
    words.ids.push_back(*id);
  }
  std::int64_t given_ms = -1;
  for (; at < args.size(); ++at) {
    const bool has_more = at + 1 < args.size();
    const auto next = has_more ? to_number(args[at + 1]) : std::nullopt;
    if (is_word(args[at], "FORCE")) {
      words.makes = true;
    } else if (is_word(args[at], "JUSTID")) {
      words.claim.only_ids = true;
    } else if (has_more && is_word(args[at], "IDLE")) {
      if (!next.has_value()) return bad_word("IDLE");
      given_ms = now_ms - *next;
      ++at;
    } else if (has_more && is_word(args[at], "TIME")) {
      if (!next.has_value()) return bad_word("TIME");
      given_ms = *next;
      ++at;
    } else if (has_more && is_word(args[at], "RETRYCOUNT")) {
      if (!next.has_value()) return bad_word("RETRYCOUNT");
      if (*next >= 0) words.claim.count = *next;
      ++at;
    } else if (has_more && is_word(args[at], "LASTID")) {
      const auto id = to_id(args[++at]);
      if (!id.has_value()) return not_an_id();
      words.last = *id;
    } else {
      return RedisReply::error(absl::StrCat("ERR Unrecognized XCLAIM option '", args[at], "'"));
    }
  }
  words.claim.given_ms = given_ms < 0 || given_ms > now_ms ? now_ms : given_ms;
  return {};
}

}  // namespace

RedisReply xclaim(Call& call) {
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  auto group = StreamGroup::find(call.key, call.args[2]);
  if (!group.has_value()) return no_group(call.args);
  const std::int64_t now_ms = call.key.view().now().ms;
  ClaimWords words;
  if (RedisReply error = read_claim(call.args, now_ms, words); error.is_error()) return error;
  Stream stream(call.key);
  if (words.last > group->last()) {
    group->set(words.last, group->entries_read(), stream.summary());
    group->save();
  }
  std::vector<RedisReply> claimed;
  for (const StreamId& id : words.ids) {
    const std::vector<StreamEntry> entries = stream.with_id(id);
    std::vector<Pending> pending = group->pending_with_id(id);
    const auto entry_of = [&](const Pending& each) {
      return std::find_if(entries.begin(), entries.end(),
                          [&](const StreamEntry& entry) { return entry.line == each.line; });
    };
    if (pending.empty() && words.makes)
      for (const StreamEntry& entry : entries)
        claimed.push_back(claim_one(call, *group, {id, entry.line, "", 0, 1}, entry, words.claim));
    for (Pending& each : pending) {
      const auto entry = entry_of(each);
      if (entry == entries.end())
        group->remove(each);
      else if (words.claim.idle_ms <= 0 || now_ms - each.given_ms >= words.claim.idle_ms)
        claimed.push_back(claim_one(call, *group, std::move(each), *entry, words.claim));
    }
  }
  return RedisReply::list(Kind::kArray, std::move(claimed));
}

RedisReply xautoclaim(Call& call) {
  constexpr std::int64_t kMostCount = std::numeric_limits<std::int64_t>::max() / 16;
  constexpr std::size_t kTries = 10;  // for each that is wanted
  const Args& args = call.args;
  const auto idle = to_number(args[4]);
  if (!idle.has_value())
    return RedisReply::error("ERR Invalid min-idle-time argument for XAUTOCLAIM");
  IdLimit from = to_first_id(args[5]);
  if (from.error.is_error()) return std::move(from.error);
  Claim claim{*idle, call.key.view().now().ms, std::nullopt, false};
  std::size_t left = 100;
  for (std::size_t at = 6; at < args.size(); ++at) {
    if (is_word(args[at], "COUNT") && at + 1 < args.size()) {
      const auto count = to_number(args[++at]);
      if (!count.has_value() || *count < 1 || *count > kMostCount)
        return RedisReply::error("ERR COUNT must be > 0");
      left = static_cast<std::size_t>(*count);
    } else if (is_word(args[at], "JUSTID")) {
      claim.only_ids = true;
    } else {
      return syntax_error();
    }
  }
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  auto group = StreamGroup::find(call.key, args[2]);
  if (!group.has_value()) return no_group(args);
  Stream stream(call.key);
  const std::size_t most = left * kTries;
  std::vector<Pending> pending = group->pending(from.id, kLastId, most + 1);
  std::vector<RedisReply> claimed;
  std::vector<RedisReply> gone;
  std::size_t at = 0;
  for (; at < std::min(most, pending.size()) && left > 0; ++at) {
    Pending& each = pending[at];
    const StreamId id = each.id;
    const auto entry = stream.find(id, each.line);
    if (!entry.has_value()) {
      group->remove(each);
      gone.push_back(reply_of(id));
    } else if (claim.idle_ms > 0 && claim.given_ms - each.given_ms < claim.idle_ms) {
      continue;
    } else {
      claimed.push_back(claim_one(call, *group, std::move(each), *entry, claim));
    }
    --left;
  }
  const StreamId next = at < pending.size() ? pending[at].id : StreamId{};
  return RedisReply::list(Kind::kArray,
                          {reply_of(next), RedisReply::list(Kind::kArray, std::move(claimed)),
                           RedisReply::list(Kind::kArray, std::move(gone))});
}

}  // namespace kv::redis
