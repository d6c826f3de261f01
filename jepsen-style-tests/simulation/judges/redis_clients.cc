#include "jepsen-style-tests/simulation/judges/redis_clients.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/keyspace/layout/segment_layout.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/executor.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kAnswerWithinMs = 20'000;
constexpr std::int64_t kAskAgainMs = 250;
constexpr std::int64_t kOrphansGoWithinMs = 120'000;

// What is set to be patched repeats a word of so many letters.
constexpr std::size_t kTagBytes = 8;

std::string shortened(const std::string& text) {
  constexpr std::size_t kLongest = 1000;
  if (text.size() <= kLongest) return text;
  return absl::StrCat(absl::CHexEscape(text.substr(0, 40)), "... (", text.size(), " bytes)");
}

// What was refused has changed nothing; of all other errors that come from a node's neighbours nobody knows.
bool is_refused(const RedisReply& reply) { return reply.is_error() && !is_unknown(reply); }

std::string in_words(const RedisReply& reply) {
  if (reply.is_null()) return "nothing";
  if (reply.kind == RedisReply::Kind::kNumber) return absl::StrCat(reply.number);
  if (reply.items.empty()) return shortened(reply.text);
  std::vector<std::string> items;
  items.reserve(reply.items.size());
  for (const RedisReply& item : reply.items) items.push_back(in_words(item));
  return absl::StrJoin(items, " ");
}

std::int64_t number_of(const RedisReply& reply) {
  std::int64_t number = reply.number;
  if (!reply.text.empty() && !absl::SimpleAtoi(reply.text, &number)) return -1;
  return number;
}

// Of an answer's items.
std::vector<std::string> texts_of(const RedisReply& reply) {
  std::vector<std::string> texts;
  texts.reserve(reply.items.size());
  for (std::size_t i = 0; i < reply.items.size(); ++i) texts.push_back(reply.items[i].text);
  return texts;
}

}  // namespace

// ---- What they ask for ------------------------------------------------------------------------------------------------

std::string RedisClients::ask(std::size_t node, Args args, const Action& action, Level level,
                              std::int64_t amount) {
  std::string words = absl::StrCat("client ", action.client, ": ",
                                   shortened(absl::StrJoin(args, " ")), " ", to_string(level));
  Clock after;
  bool may_be_stale = false;
  if (const auto own = own_.find(action.client); own != own_.end() && own->second.key == args[1]) {
    after = own->second.seen[cluster_.keys().partition_of_redis(args[1])];
    may_be_stale = own->second.is_readonly;
  }
  const std::uint64_t id = cluster_.clients().command(
      node, args, action.amount, level, std::move(after), {.may_be_stale = may_be_stale});
  under_way_.emplace(id, Asked{std::move(args), level, cluster_.now(), action.client, amount});
  return words;
}

std::string RedisClients::start(const Action& action) {
  const bool reads = action.kind == Kind::kGet || action.kind == Kind::kScan;
  const auto amount = static_cast<std::int64_t>(1 + action.value % 1000);
  const std::string member = absl::StrCat("m", action.value);
  const auto count = [&](const std::string& key, Args args) {
    sums_[key].sent += amount;
    return ask(action.node, std::move(args), action, action.level, amount);
  };
  const auto gather = [&](Args args) {
    all_[args[1]][member];
    return ask(action.node, std::move(args), action, action.level);
  };
  if (action.value % 4 == 0) return use_own(action);
  const std::string number = absl::StrCat(action.key % 3);
  const std::string by = absl::StrCat(amount);
  switch (action.value / 4 % 8) {
    case 0:
      return patch(action);
    case 1: {
      const std::string key = absl::StrCat("set", number);
      if (reads) return ask(action.node, {"GET", key}, action, Level::kQuorum);
      set_[key][member].begun = cluster_.now();
      return ask(action.node, {"SET", key, member}, action, Level::kQuorum);
    }
    case 2:
      return count(absl::StrCat("n", number), {"INCRBY", absl::StrCat("n", number), by});
    case 3:
      return reads ? count("h", {"HINCRBY", "h", "sum", by}) : gather({"HSET", "h", member, "1"});
    case 4:
      return reads ? count("z", {"ZINCRBY", "z", by, "sum"}) : gather({"ZADD", "z", by, member});
    case 5: {
      std::map<std::string, Gathered>& members = all_["s"];
      if (!reads || members.empty()) return gather({"SADD", "s", member});
      auto removed = members.begin();
      std::advance(removed, static_cast<std::ptrdiff_t>(action.value % members.size()));
      removed->second.may_be_removed = true;
      return ask(action.node, {"SREM", "s", removed->first}, action, action.level);
    }
    default: {
      const std::string list = absl::StrCat("l", number);
      const bool at_end = action.value % 3 != 0;
      if (reads && action.value % 5 == 0)
        return ask(action.node, {at_end ? "RPOP" : "LPOP", list}, action, action.level);
      return gather({at_end ? "RPUSH" : "LPUSH", list, member});
    }
  }
}

// Patches write only '#', and the lowest bit of bytes behind what is set.
std::string RedisClients::patch(const Action& action) {
  const std::string key = absl::StrCat("patch", action.key % 2);
  patched_.insert(key);
  Rng rng(action.value);
  const auto send = [&](Args args) {
    return ask(action.node, std::move(args), action, action.level);
  };
  switch (rng.below(12)) {
    case 0:
    case 1:
    case 2: {
      std::string value;
      for (std::size_t i = 0; i < kTagBytes; ++i) value += static_cast<char>('a' + rng.below(26));
      while (value.size() < layout::kLeastBaseBytes) value += value;
      return send({"SET", key, std::move(value)});
    }
    case 3:
      return send(rng.below(2) == 0 ? Args{"DEL", key} : Args{"PEXPIRE", key, "300"});
    case 4:
      return send({"APPEND", key, "#"});
    case 5:
      return send({"SETBIT", key, absl::StrCat(8 * (5000 + rng.below(5000)) + 7), "1"});
    case 6:
    case 7:
    case 8: {
      const std::uint64_t boundary = 1024 * (1 + rng.below(5));
      return send({"SETRANGE", key, absl::StrCat(boundary - rng.below(3)), "##"});
    }
    default:
      return send({"GET", key});
  }
}

std::string RedisClients::use_own(const Action& action) {
  Own& own = own_[action.client];
  if (own.key.empty() || own.incarnation != cluster_.nodes().incarnation(own.node)) {
    own = {};
    own.node = action.node;
    own.incarnation = cluster_.nodes().incarnation(action.node);
    own.key = absl::StrCat("own", ++connections_);
    own.has_set = connections_ % 2 == 0;
    own.is_readonly = connections_ / 2 % 2 == 0;
  }
  if (own.is_busy || !cluster_.nodes().is_up(own.node)) return "nothing";
  own.is_busy = true;
  if (own.has_set) return use_own_set(action, own);
  const auto amount = static_cast<std::int64_t>(1 + action.value % 1000);
  const std::string by = absl::StrCat(amount);
  if (action.kind == Kind::kGet || action.kind == Kind::kScan)
    return ask(own.node, {"GET", own.key}, action, Level::kOne);
  return ask(own.node, {action.value % 8 == 0 ? "SET" : "INCRBY", own.key, by}, action, Level::kOne,
             amount);
}

std::string RedisClients::use_own_set(const Action& action, Own& own) {
  if (action.kind == Kind::kGet || action.kind == Kind::kScan)
    return ask(own.node, {action.value % 8 == 0 ? "SCARD" : "SMEMBERS", own.key}, action,
               Level::kOne);
  if (action.value % 20 == 0) return ask(own.node, {"DEL", own.key}, action, Level::kOne);
  Args args{"SADD", own.key};
  for (std::uint64_t i = 0; i < 1 + action.value % 5; ++i)
    args.push_back(absl::StrCat("m", (action.value + i) % 32));
  return ask(own.node, std::move(args), action, Level::kOne);
}

// ---- What they are told -----------------------------------------------------------------------------------------------

std::string RedisClients::answered(const ClientCommandReply& reply) {
  const auto found = under_way_.extract(reply.id);
  if (found.empty()) return "";
  const Asked& asked = found.mapped();
  const std::string& key = asked.args[1];
  if (!reply.reply.is_error() && reply.wrote.counter > 0) {
    const Partition partition = cluster_.keys().partition_of_redis(key);
    const auto acks =
        static_cast<std::uint32_t>(needed(asked.level, cluster_.ring().replicas(partition).size()));
    oracle_.acknowledged(cluster_.keys().stored_by_redis(key),
                         {kv::Outcome::kApplied, absl::StatusCode::kOk, "", reply.wrote, {}, acks},
                         asked.level, Durability::kOs);
  }
  if (absl::StartsWith(key, "own"))
    answered_own(asked, reply);
  else if (absl::StartsWith(key, "set"))
    answered_set(asked, reply.reply);
  else if (absl::StartsWith(key, "patch"))
    check_unmixed(key, asked.args[0] == "GET" ? reply.reply : RedisReply{});
  else if (asked.amount > 0 && !reply.reply.is_error())
    sums_[key].acknowledged += asked.amount;
  else if (asked.amount == 0)
    answered_gather(asked, reply.reply);
  return absl::StrCat("answer to ", shortened(absl::StrJoin(asked.args, " ")), ": ",
                      in_words(reply.reply));
}

void RedisClients::answered_own(const Asked& asked, const ClientCommandReply& reply) {
  Own& own = own_[asked.client];
  if (own.key != asked.args[1]) return;  // of an earlier connection
  own.is_busy = false;
  if (reply.is_elsewhere && reply.wrote.counter > 0)
    own.seen[cluster_.keys().partition_of_redis(own.key)].add_run(
        {reply.wrote.actor, 1, reply.wrote.counter});
  if (is_refused(reply.reply)) return;
  if (reply.reply.is_error()) {
    own = {};  // what it may have written can still come
    return;
  }
  if (own.has_set) return answered_own_set(asked, own, reply.reply);
  const std::int64_t before = own.value.value_or(0);
  if (asked.args[0] == "SET") {
    own.value = asked.amount;
    return;
  }
  if (asked.args[0] == "INCRBY") own.value = before + asked.amount;
  const std::int64_t shown = reply.reply.is_null() ? 0 : number_of(reply.reply);
  if (shown != own.value.value_or(0))
    violate_(Check::kCommandSees,
             absl::StrCat(absl::StrJoin(asked.args, " "), " at n", own.node + 1, " is answered ",
                          in_words(reply.reply), " where the client has written ",
                          own.value.value_or(0)));
}

void RedisClients::answered_own_set(const Asked& asked, Own& own, const RedisReply& reply) {
  const auto before = static_cast<std::int64_t>(own.members.size());
  const std::string& name = asked.args[0];
  if (name == "SADD") own.members.insert(asked.args.begin() + 2, asked.args.end());
  if (name == "DEL") own.members.clear();
  const auto now = static_cast<std::int64_t>(own.members.size());
  const std::int64_t expected = name == "DEL"    ? std::min<std::int64_t>(before, 1)
                                : name == "SADD" ? now - before
                                                 : now;
  std::vector<std::string> shown = texts_of(reply);
  std::sort(shown.begin(), shown.end());
  const bool is_right = name == "SMEMBERS" ? std::equal(shown.begin(), shown.end(),
                                                        own.members.begin(), own.members.end())
                                           : reply.number == expected;
  if (!is_right)
    violate_(Check::kCommandSees,
             absl::StrCat(absl::StrJoin(asked.args, " "), " at n", own.node + 1, " is answered ",
                          in_words(reply), " where the client's set has the members ",
                          absl::StrJoin(own.members, " ")));
}

// A value that was there before another was set is not shown after that. What was lost with its disks may be missing.
void RedisClients::answered_set(const Asked& asked, const RedisReply& reply) {
  std::map<std::string, Set>& values = set_[asked.args[1]];
  if (asked.args[0] == "SET") {
    Set& set = values[asked.args[2]];
    if (is_refused(reply)) {
      values.erase(asked.args[2]);
    } else if (!reply.is_error()) {
      set.ended = cluster_.now();
      set.is_acknowledged = true;
    }
    return;
  }
  if (reply.is_error()) return;
  const auto shown = values.find(reply.text);
  if (!reply.is_null() && shown == values.end())
    return violate_(Check::kCommandsMerge, absl::StrCat("nobody has set ", reply.text));
  for (const auto& [value, set] : values) {
    const bool is_before_read = set.is_acknowledged && set.ended < asked.at;
    if (is_before_read && (reply.is_null() || shown->second.ended < set.begun))
      stale_.push_back(absl::StrCat(asked.args[1], " was read as ", in_words(reply), " after ",
                                    value, " had been set"));
  }
}

void RedisClients::check_unmixed(const std::string& key, const RedisReply& shown) {
  if (shown.is_error()) return;
  std::string tag(kTagBytes, '\0');
  for (std::size_t at = 0; at < shown.text.size(); ++at) {
    const char byte = shown.text[at];
    if (byte < 'a') continue;
    const char before = std::exchange(tag[at % kTagBytes], byte);
    if (before != '\0' && before != byte)
      return violate_(Check::kCommandsMerge,
                      absl::StrCat(key, " has bytes of two SETs, the second from ", at, " on"));
  }
}

void RedisClients::answered_gather(const Asked& asked, const RedisReply& reply) {
  std::map<std::string, Gathered>& members = all_[asked.args[1]];
  if (asked.args[0].ends_with("POP")) {
    if (reply.is_error() && !is_refused(reply)) ++lost_pops_[asked.args[1]];
    if (!reply.is_error() && !reply.is_null()) members[reply.text].may_be_removed = true;
    return;
  }
  if (asked.args[0] == "SREM") return;
  Gathered& member = members[asked.args[0] == "ZADD" ? asked.args[3] : asked.args[2]];
  member.is_refused = is_refused(reply);
  member.is_acknowledged = !reply.is_error();
}

// ---- What is there in the end -------------------------------------------------------------------------------------------

RedisReply RedisClients::read_everywhere(const Args& args) {
  std::optional<RedisReply> first;
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    if (!cluster_.nodes().is_member(node)) continue;
    const auto read_replica = [&] {
      const auto id =
          cluster_.clients().command(node, args, 1000, Level::kOne, {}, {.may_be_stale = true});
      return cluster_.clients().answer_now(id).reply;
    };
    RedisReply reply = read_replica();
    for (std::int64_t ms = 0; reply.is_error() && ms < kAnswerWithinMs; ms += kAskAgainMs) {
      cluster_.run_for(kAskAgainMs);  // connections may not all be back
      reply = read_replica();
    }
    if (!first.has_value()) first = reply;
    if (reply != *first)
      violate_(Check::kCommandsMerge,
               absl::StrCat(absl::StrJoin(args, " "), " is ", in_words(*first), " at n1 and ",
                            in_words(reply), " at n", node + 1));
  }
  return *first;
}

void RedisClients::check_sum(const std::string& what, const Sum& sum, const RedisReply& shown,
                             bool lost_something) {
  const std::int64_t number = shown.is_null() ? 0 : number_of(shown);
  if (number > sum.sent || (number < sum.acknowledged && !lost_something))
    violate_(Check::kCommandsMerge,
             absl::StrCat(what, " is ", in_words(shown), "; ", sum.sent, " were added, of which ",
                          sum.acknowledged, " were acknowledged"));
}

void RedisClients::check_gathered(const std::string& key, const std::vector<std::string>& shown,
                                  bool lost_something) {
  const std::map<std::string, Gathered>& members = all_[key];
  const std::set<std::string> there(shown.begin(), shown.end());
  if (there.size() != shown.size())
    violate_(Check::kCommandsMerge,
             absl::StrCat(key, " has something twice: ", absl::StrJoin(shown, " ")));
  for (const std::string& member : there)
    if (const auto known = members.find(member); known == members.end() || known->second.is_refused)
      violate_(Check::kCommandsMerge, absl::StrCat(key, " has ", member, ", which nobody added"));
  std::vector<std::string> missing;
  for (const auto& [name, member] : members)
    if (member.is_acknowledged && !member.may_be_removed && !there.contains(name))
      missing.push_back(name);
  std::size_t pops = lost_pops_[key];
  for (const auto& [id, asked] : under_way_)  // their nodes have died before they answered
    pops += asked.args[0].ends_with("POP") && asked.args[1] == key ? 1U : 0U;
  if (missing.size() > pops && !lost_something)
    violate_(Check::kCommandsMerge,
             absl::StrCat(key, " lacks ", absl::StrJoin(missing, " "), ", which nobody removed"));
}

std::string RedisClients::find_orphan() const {
  for (const std::string& key : patched_)
    for (const NodeIndex node : cluster_.ring().replicas(cluster_.keys().partition_of_redis(key))) {
      auto objects =
          cluster_.inspect().objects(node.value, cluster_.keys().partition_of_redis(key));
      for (const auto& [leaf, versions] : objects) {
        if (!layout::is_segment(leaf) || versions.empty()) continue;
        const Dot base =
            layout::segment_named(leaf.substr(storage::collection_prefix(leaf).size()))->base;
        const auto strings = objects.find(layout::beside(leaf, layout::kStringField));
        if (strings == objects.end() || !dots_of(Object{strings->second, {}}).contains(base))
          return absl::StrCat("n", node.value + 1, " keeps a segment of ", to_string(base),
                              ", which is gone");
      }
    }
  return "";
}

void RedisClients::check_at_end(bool lost_something) {
  constexpr std::int64_t kLongerThanAnyTimeMs = 1000;
  if (!patched_.empty()) cluster_.run_for(kLongerThanAnyTimeMs);
  for (std::int64_t ms = 0; !find_orphan().empty() && ms < kOrphansGoWithinMs; ms += 1000)
    cluster_.run_for(1000);
  if (std::string orphan = find_orphan(); !orphan.empty())
    violate_(Check::kAtRest, std::move(orphan));
  if (!patched_.empty())  // what waited for its time may have been deleted meanwhile
    cluster_.run_until([this] { return cluster_.inspect().is_quiet(); }, kOrphansGoWithinMs);
  for (const std::string& key : patched_) check_unmixed(key, read_everywhere({"GET", key}));
  if (!lost_something && !stale_.empty()) violate_(Check::kCommandSees, stale_.front());
  for (const auto& [key, sum] : sums_)
    if (absl::StartsWith(key, "n"))
      check_sum(key, sum, read_everywhere({"GET", key}), lost_something);
  check_sum("h", sums_["h"], read_everywhere({"HGET", "h", "sum"}), lost_something);
  check_sum("z", sums_["z"], read_everywhere({"ZSCORE", "z", "sum"}), lost_something);
  for (const auto& [key, values] : set_) read_everywhere({"GET", key});
  for (const auto& [key, members] : all_) {
    const char type = key.front();
    const Args args = type == 'l'   ? Args{"LRANGE", key, "0", "-1"}
                      : type == 's' ? Args{"SMEMBERS", key}
                      : type == 'h' ? Args{"HKEYS", key}
                                    : Args{"ZRANGE", key, "0", "-1"};
    std::vector<std::string> shown = texts_of(read_everywhere(args));
    std::erase(shown, "sum");
    check_gathered(key, shown, lost_something);
  }
}

}  // namespace kv::sim
