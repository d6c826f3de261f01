#include "jepsen-style-tests/simulation/judges/region_clients.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kRegionTimeoutMs = 30'000;  // as a node gives its clients
// A command whose node or primary has crashed may still be executed for so long.
constexpr std::int64_t kInFlightUs = 3'000'000;
constexpr std::int64_t kBlockMs = 400;
constexpr std::int64_t kTurnUs = 20'000;  // a node has taken an event by then

void join_writes(MergeTable::Writes& mine, const MergeTable::Writes& theirs) {
  for (const auto& [writer, count] : theirs) mine[writer] = std::max(mine[writer], count);
}

bool has_write(const MergeTable::Writes& all, std::uint64_t writer, std::uint64_t count) {
  const auto found = all.find(writer);
  return count == 0 || (found != all.end() && found->second >= count);
}

std::string brief(const std::string& text) {
  constexpr std::size_t kLongest = 300;
  return text.size() <= kLongest ? text : text.substr(0, kLongest) + "...";
}

std::string spoken(const RedisReply& reply) {
  if (reply.is_null()) return "nil";
  if (reply.kind == RedisReply::Kind::kNumber) return absl::StrCat(reply.number);
  if (reply.kind < RedisReply::Kind::kArray) return reply.text;
  std::string text;
  for (const RedisReply& item : reply.items)
    absl::StrAppend(&text, text.empty() ? "" : " ", spoken(item));
  return "[" + text + "]";
}

// The ids in an answer of XREAD or XREADGROUP about one stream.
std::vector<std::string> ids_read(const RedisReply& reply) {
  std::vector<std::string> ids;
  for (const RedisReply& stream : reply.items)
    for (const RedisReply& entry : stream.items.at(1).items) ids.push_back(entry.items.at(0).text);
  return ids;
}

// `next` also gets its answer.
Request and_then(Request request, decltype(Request::on_answer) next) {
  request.on_answer = [first = std::move(request.on_answer), next = std::move(next)](
                          const RedisReply& reply, MergeTable::Command& command) {
    if (first) first(reply, command);
    next(reply, command);
  };
  return request;
}

}  // namespace

RegionClients::RegionClients(const Plan& plan, Cluster& cluster, Violate violate)
    : plan_(plan),
      cluster_(cluster),
      violate_(std::move(violate)),
      partition_(cluster.keys().partition_of_redis("")),
      world_{plan.cluster.region_delay_us, 1000 * plan.clocks_apart_ms} {
  world_.longest_ttl_wins = plan.cluster.voted_format >= kMergeFormat;
  applications_.emplace(Use::kRateLimiter, kRateLimiter);
  applications_.emplace(Use::kSessionStore, kSessionStore);
  applications_.emplace(Use::kHighScores, kHighScores);
  applications_.emplace(Use::kRecentEntries, kRecentEntries);
  std::map<std::string, std::size_t> numbers;
  for (std::size_t node = 0; node < cluster.size(); ++node) {
    region_of_.push_back(
        numbers.try_emplace(cluster.regions().site(node), numbers.size()).first->second);
    regions_.resize(numbers.size());
    regions_[region_of_.back()].nodes.push_back(node);
  }
}

// ---- What they ask for --------------------------------------------------------------------------

RegionClients::Writes RegionClients::writes_at(std::size_t node) const {
  Writes writes;
  const Clock clock = cluster_.inspect().replica(node, partition_).clock;
  for (const Clock::Run& run : clock.runs())
    if (run.first == 1) writes[run.actor.id] = run.last;
  return writes;
}

std::uint64_t RegionClients::send(std::size_t node, Request request) {
  const Region& region = regions_[region_of_[node]];
  commands_.push_back({.words = brief(absl::StrJoin(request.args, " ")),
                       .region = region_of_[node],
                       .start_us = now_us(),
                       .is_final = is_final_,
                       .effects = std::move(request.effects)});
  const std::uint64_t id =
      cluster_.clients().command(node, std::move(request.args), kRegionTimeoutMs, Level::kOne, {},
                                 {.connection = commands_.size(), .is_patient = true});
  UnderWay& sent = under_way_[id] = {commands_.size() - 1, node,          std::move(request), {},
                                     region.seen,          region.crashes};
  for (const std::size_t each : region.nodes) sent.had[each] = writes_at(each);
  return id;
}

std::string RegionClients::start(const Action& action) {
  look_at_replicas();
  auto use = static_cast<Use>(action.key);
  if (use == Use::kFloat && plan_.cluster.voted_format >= kMergeFormat) use = Use::kFloatNumber;
  if (!applications_.contains(use)) used_.insert(use);
  Rng rng(action.value);
  const bool deletes_lazily =
      plan_.cluster.core.orders.leaves_at_once < redis::Orders::Limits{}.leaves_at_once;
  const Turn turn{region_of_[action.node], static_cast<std::int64_t>(commands_.size()) + 1, rng,
                  deletes_lazily};
  Request request = choose(use, turn, action.node);
  const bool is_reader = request.args[0] == "XREAD";
  const std::uint64_t id = send(action.node, std::move(request));
  if (is_reader) regions_[turn.region].reader_request = id;
  return commands_.back().words;
}

Request RegionClients::choose(Use use, const Turn& turn, std::size_t node) {
  if (applications_.contains(use)) return applications_.at(use).next(turn);
  if (use == Use::kSession) return use_session(turn);
  if (use == Use::kLimiter) return use_limiter();
  if (use == Use::kLock) return use_lock();
  if (use == Use::kTransfer) return use_transfer(turn);
  if (use == Use::kEvents) return use_events(turn, node);
  if (use == Use::kBitmap && !regions_[turn.region].has_bitmap)
    return and_then(set_bitmap(), [this](const RedisReply&, const Command& set) {
      regions_[set.region].has_bitmap = true;
    });
  if (use != Use::kFlush && turn.rng.below(3) == 0) return checked_read(use);
  if (use != Use::kList) return write_of(use, turn);
  return and_then(write_of(use, turn), [this](const RedisReply& reply, const Command& command) {
    if (reply.kind == RedisReply::Kind::kText) note_once(command, "a pop of " + reply.text);
  });
}

Request RegionClients::checked_read(Use use) {
  return and_then(read_of(use), [this, use](const RedisReply& reply, const Command& read) {
    if (use == Use::kList) check_list_order(reply);
    if ((use != Use::kLog && use != Use::kEvents) || !sees_whole_commands(read)) return;
    const std::int64_t length = reply.items.at(0).number;
    const std::size_t entries = reply.items.at(1).items.size();
    if (length != static_cast<std::int64_t>(entries))
      violate_(Check::kMergeTable, absl::StrCat("XLEN is ", length, " of ", entries, " entries"));
  });
}

// A key that expires very often before all regions know of it is deleted for good, so the clients go on
// to another. The limiter meets that case.
Request RegionClients::use_session(const Turn& turn) {
  constexpr std::size_t kMostLives = 3;
  const std::string key = absl::StrCat("session", sessions_);
  if (turn.rng.below(2) == 0) return read_of(Use::kSession, key);
  // Sometimes nobody renews it, and often one region alone.
  const std::int64_t phase = now_us() / 900'000 % 5;
  if (phase == 0 || (phase < 3 && turn.region != 0)) return read_of(Use::kSession, key);
  return and_then(renew_session(key, turn),
                  [this, number = sessions_](const RedisReply& reply, const Command&) {
                    if (number != sessions_ || reply.items.at(0).number == 1) return;
                    if (++session_lives_ < kMostLives) return;
                    session_lives_ = 0;
                    ++sessions_;
                  });
}

// A counter without a TTL would reject its clients for ever.
Request RegionClients::use_limiter() {
  return {{redis::kEval, "limiter", "limit", "1", "limiter"},
          {},
          [this](const RedisReply& reply, const Command& command) {
            const std::int64_t left_ms = reply.items.at(1).number;
            if (sees_whole_commands(command) &&
                (left_ms < 0 || left_ms > kLimiterMs + plan_.clocks_apart_ms))
              violate_(Check::kMergeTable,
                       absl::StrCat("the limiter's count and PTTL are ", spoken(reply)));
          }};
}

Request RegionClients::use_lock() {
  const std::string key = absl::StrCat("lock", now_us() / 300'000);
  return {{"SET", key, "held", "NX"}, {}, [this, key](const RedisReply& reply, const Command& set) {
            if (!reply.is_null()) note_once(set, "SET NX of " + key);
          }};
}

// Some have more bytes than a group of writes between their halves.
Request RegionClients::use_transfer(const Turn& turn) {
  if (turn.rng.below(2) == 0) return read_balances(turn.rng.below(2) == 0);
  const std::string amount = absl::StrCat(turn.number);
  const std::string receipt(turn.rng.below(8) == 0 ? 70'000 : 10, 'r');
  if (turn.rng.below(2) == 0)
    return {{redis::kEval, "from", "transfer", "2", "from", "to", amount, receipt}};
  return {redis::encode(
      {{}, {{"DECRBY", "from", amount}, {"SET", "receipt", receipt}, {"INCRBY", "to", amount}}})};
}

Request RegionClients::read_balances(bool in_transaction) {
  return {in_transaction ? redis::encode({{}, {{"GET", "from"}, {"GET", "to"}}})
                         : redis::Args{"MGET", "from", "to"},
          {},
          [this](const RedisReply& reply, const Command& read) {
            std::int64_t sum = 0;
            for (const RedisReply& item : reply.items)
              if (std::int64_t number = 0; absl::SimpleAtoi(item.text, &number)) sum += number;
            if (sum != 0 && sees_whole_commands(read))
              violate_(Check::kWholeTransactions,
                       absl::StrCat("region ", read.region, " reads ", spoken(reply)));
          }};
}

Request RegionClients::use_events(const Turn& turn, std::size_t node) {
  Region& region = regions_[turn.region];
  if (!region.has_group)
    return {redis::encode({{}, {{"XGROUP", "CREATE", "events", "g", "0", "MKSTREAM"}}}),
            {},
            [&region](const RedisReply&, const Command&) { region.has_group = true; }};
  const std::uint64_t choice = turn.rng.below(20);
  if (choice == 0) return checked_read(Use::kEvents);
  if (choice == 1) block(node);
  if (choice < 5) return read_group(1 + turn.rng.below(4));
  if (choice < 7 && !region.to_acknowledge.empty()) {
    redis::Args args{"XACK", "events", "g"};
    for (std::string& id : std::exchange(region.to_acknowledge, {})) args.push_back(std::move(id));
    return {std::move(args)};
  }
  if (choice < 11 && !under_way_.contains(region.reader_request.value_or(0)))
    return follow(turn.region, turn.rng.below(4));
  const std::string value = absl::StrCat("v", turn.number);
  return {{"XADD", "events", "*", "f", value},
          {{MergeTable::Effect::kSet, "events", value, ""}},
          [this](const RedisReply& reply, const Command& add) {
            const auto number = static_cast<std::size_t>(&add - commands_.data());
            const Command& first = commands_[events_.try_emplace(reply.text, number).first->second];
            if (first.region != add.region)
              violate_(Check::kStreamIds, absl::StrCat("two regions give out ", reply.text));
            note_once(add, "the id " + reply.text);
          }};
}

Request RegionClients::read_group(std::uint64_t count) {
  return {{"XREADGROUP", "GROUP", "g", "c", "COUNT", absl::StrCat(count), "STREAMS", "events", ">"},
          {},
          [this](const RedisReply& reply, const Command& read) {
            for (const std::string& id : ids_read(reply)) {
              note_once(read, "a delivery of " + id);
              delivered_.insert(id);
              regions_[read.region].to_acknowledge.push_back(id);
            }
          }};
}

Request RegionClients::follow(std::size_t number, std::uint64_t count) {
  Region& region = regions_[number];
  return {region.reader.ask(
              0, {"XREAD", "COUNT", absl::StrCat(count), "STREAMS", "events", region.position}),
          {},
          [this, &region](const RedisReply& reply, const Command&) {
            last_reply_ = region.reader.take(reply);
            for (const std::string& id : ids_read(last_reply_)) {
              region.position = id;
              if (!region.read.insert(id).second)
                violate_(Check::kDelivered, absl::StrCat("XREAD gives ", id, " twice"));
            }
          }};
}

void RegionClients::block(std::size_t node) {
  storage::Bucket database{PolicyKind::kRedis, "redis0"};
  database.layout = cluster_.options().redis_layout;
  const ClientControl::AwaitKey wait{database, "events", true};
  waits_[cluster_.clients().control(node, "events", wait, kBlockMs)] = {node, now_us()};
}

// ---- What they are told -------------------------------------------------------------------------

std::string RegionClients::answered(const ClientCommandReply& reply) {
  if (const auto wait = waits_.extract(reply.id); !wait.empty()) {
    if (reply.reply == RedisReply::of(0)) check_woken(wait.mapped());
    return "a reader's wait ends: " + spoken(reply.reply);
  }
  const auto found = under_way_.extract(reply.id);
  if (found.empty()) return "";
  note_answer(found.mapped(), reply);
  return absl::StrCat("answer of n", reply.at.value + 1, " to ",
                      commands_[found.mapped().command].words, ": ", brief(spoken(reply.reply)));
}

void RegionClients::note_answer(const UnderWay& sent, const ClientCommandReply& reply) {
  Command& command = commands_[sent.command];
  Region& region = regions_[command.region];
  last_reply_ = reply.reply;
  command.end_us = now_us();
  if (is_unknown(reply.reply)) {
    command.end_us += kInFlightUs;
    return;
  }
  command.is_answered = true;
  if (reply.wrote.counter == 0) command.effects.clear();
  if (outcome_of(reply.reply) == kv::Outcome::kNotApplied) return;
  if (reply.wrote.counter == 0 && !reply.reply.is_error() && command.words.starts_with("SADD "))
    violate_(Check::kMergeTable, absl::StrCat(command.words, " would not outlive a far removal"));
  command.writer = reply.wrote.actor.id;
  command.last_write = reply.wrote.counter;
  executed_at_[sent.command] = reply.at.value;
  if (const auto had = sent.had.find(reply.at.value); had != sent.had.end())
    command.had = had->second;
  else
    violate_(Check::kOneRegion, absl::StrCat("another region executes ", command.words));
  if (sent.crashes == region.crashes) {
    join_writes(region.seen, command.had);
    join_writes(command.had, sent.seen);
  }
  if (!reply.reply.is_error() && sent.request.on_answer)
    sent.request.on_answer(reply.reply, command);
}

void RegionClients::note_once(const Command& command, const std::string& what) {
  once_[{command.region, what}].push_back(static_cast<std::size_t>(&command - commands_.data()));
}

// Against the read before it, in whatever region.
void RegionClients::check_list_order(const RedisReply& list) {
  std::vector<std::string> now;
  now.reserve(list.items.size());
  for (const RedisReply& item : list.items) now.push_back(item.text);
  const auto shared = [](std::vector<std::string> mine, const std::vector<std::string>& theirs) {
    const std::set<std::string> there(theirs.begin(), theirs.end());
    std::erase_if(mine, [&](const std::string& each) { return !there.contains(each); });
    return mine;
  };
  if (shared(now, last_list_) != shared(last_list_, now))
    violate_(Check::kMergeTable, absl::StrCat("the list is ", absl::StrJoin(last_list_, " "),
                                              ", and then ", absl::StrJoin(now, " ")));
  last_list_ = std::move(now);
}

void RegionClients::check_woken(const Wait& wait) {
  for (const auto& [id, number] : events_)
    if (const Command& add = commands_[number];
        add.start_us > wait.from_us + kTurnUs && has_write(wait.had, add.writer, add.last_write))
      violate_(Check::kWoken, absl::StrCat("a reader at n", wait.node + 1, " sleeps through ", id));
}

// ---- What happens to the cluster ----------------------------------------------------------------

void RegionClients::look_at_replicas() {
  for (auto& [id, wait] : waits_)
    if (now_us() + kTurnUs < wait.from_us + 1000 * kBlockMs) wait.had = writes_at(wait.node);
  constexpr std::int64_t kReconnectedUs = 1'000'000;
  if (is_calm_since(MergeTable::kNever - 1) || now_us() < mended_us_ + kReconnectedUs) return;
  if (!to_repair_.has_value()) {
    to_repair_.emplace();
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      join_writes(*to_repair_, writes_at(node));
  }
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    const Writes there = writes_at(node);
    for (const auto& [writer, count] : *to_repair_)
      if (!has_write(there, writer, count)) return;
  }
  calm_from_us_ = now_us() + 4 * world_.delay_us;
}

void RegionClients::before_fault(const Action& fault) {
  if (fault.kind == Kind::kClockJump) return;
  if (fault.kind == Kind::kHalves) world_.cuts.push_back({region_of_[fault.node], now_us()});
  if (fault.kind == Kind::kHeal)
    for (MergeTable::Cut& cut : world_.cuts) cut.until_us = std::min(cut.until_us, now_us());
  if (fault.kind == Kind::kCrash) {
    Region& region = regions_[region_of_[fault.node]];
    world_.has_crashed = true;
    ++region.crashes;
    region.seen.clear();
    Crash& crash = crashes_.emplace_back(Crash{fault.node, now_us()});
    for (const std::size_t node : region.nodes)
      if (node != fault.node && cluster_.nodes().is_up(node))
        join_writes(crash.left, writes_at(node));
    std::erase_if(under_way_, [&](const auto& each) {
      if (each.second.node != fault.node) return false;
      commands_[each.second.command].end_us = now_us() + kInFlightUs;
      return true;
    });
  }
  is_cut_ = fault.kind == Kind::kHalves || fault.kind == Kind::kCut ||
            (is_cut_ && fault.kind != Kind::kHeal);
  is_down_ = fault.kind == Kind::kCrash || (is_down_ && fault.kind != Kind::kStartAll);
  calm_from_us_ = MergeTable::kNever;
  mended_us_ = is_cut_ || is_down_ ? MergeTable::kNever : now_us();
  to_repair_.reset();
}

void RegionClients::await_answers() {
  if (!cluster_.run_until([this] { return under_way_.empty(); }, 2 * kRegionTimeoutMs))
    violate_(Check::kAnswered, "a Redis command is never answered");
}

// ---- The judgement ------------------------------------------------------------------------------

RedisReply RegionClients::send_final(std::size_t node, const Request& request) {
  send(node, request);
  await_answers();
  return last_reply_;
}

// What was delivered without an answer is pending.
void RegionClients::drain_events() {
  for (std::size_t number = 0; number < regions_.size(); ++number) {
    const std::size_t node = regions_[number].nodes.front();
    send_final(node, follow(number, 0));
    for (const auto& [id, add] : events_)
      if (!regions_[number].read.contains(id))
        violate_(Check::kDelivered, absl::StrCat("XREAD in region ", number, " misses ", id));
  }
  send_final(0, read_group(0));
  const RedisReply pending = send_final(0, {{"XPENDING", "events", "g", "-", "+", "100000"}});
  for (const RedisReply& each : pending.items) delivered_.insert(each.items.at(0).text);
  for (const auto& [id, add] : events_)
    if (!delivered_.contains(id))
      violate_(Check::kDelivered, absl::StrCat("the group is never given ", id));
}

void RegionClients::read_applications() {
  for (auto& [use, clients] : applications_)
    for (const ApplicationKey& key : clients.keys())
      for (const Region& region : regions_)
        send_final(region.nodes.back(),
                   clients.read(key, static_cast<std::int64_t>(commands_.size()) + 1));
}

void RegionClients::check_once() {
  for (const auto& [what, numbers] : once_) {
    const auto stays = [this](std::size_t number) {
      return commands_[number].hidden_from_us == MergeTable::kNever;
    };
    if (std::ranges::count_if(numbers, stays) > 1)
      violate_(Check::kOneRegion,
               absl::StrCat(what.second, " happens twice in region ", what.first));
  }
}

std::string RegionClients::check_at_end() {
  cluster_.run_for(kReunitedMs);
  before_fault({.kind = Kind::kHeal});
  is_final_ = true;
  calm_from_us_ = now_us();
  for (const Use use : used_) {
    if (use == Use::kFlush || use == Use::kSession || use == Use::kLimiter || use == Use::kLock)
      continue;
    const Request read = use == Use::kTransfer ? read_balances(false) : checked_read(use);
    const RedisReply first = send_final(0, read);
    for (const Region& region : regions_)
      if (const RedisReply there = send_final(region.nodes.back(), read);
          there.is_error() || there != first)
        violate_(Check::kMergeTable, absl::StrCat(commands_.back().words, " is ", spoken(first),
                                                  " in one region and ", spoken(there)));
  }
  if (used_.contains(Use::kEvents)) drain_events();
  read_applications();
  for (const auto& [number, node] : executed_at_)
    for (const Crash& crash : crashes_)
      if (Command& write = commands_[number];
          crash.node == node && write.start_us <= crash.at_us &&
          !has_write(crash.left, write.writer, write.last_write))
        write.hidden_from_us = std::min(write.hidden_from_us, crash.at_us);
  check_once();
  const MergeTable table(world_, commands_);
  for (auto& [use, clients] : applications_) clients.judge(table, commands_, violate_);
  if (std::string wrong = table.first_wrong(); !wrong.empty())
    violate_(Check::kMergeTable, std::move(wrong));
  // Every region keeps a node, so only a crash makes a command fail.
  if (10 * executed_at_.size() < 9 * commands_.size() && commands_.size() > 100)
    violate_(Check::kOnlySlow, "more than a tenth of the commands have failed");
  return absl::StrCat("of ", commands_.size(), " Redis commands ", executed_at_.size(),
                      " were answered and judged");
}

}  // namespace kv::sim
