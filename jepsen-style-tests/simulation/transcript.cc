#include "jepsen-style-tests/simulation/transcript.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <sstream>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "jepsen-style-tests/simulation/watch/cluster_watcher.h"
#include "node/coordinator/session.h"
#include "node/core/testing/cluster.h"
#include "node/core/testing/work_meter.h"
#include "node/feed/feed.h"
#include "node/redis/testing/say.h"
#include "node/resolution/sums.h"
#include "node/storage/keys.h"

namespace kv::sim {
namespace {

using Words = std::vector<std::string>;

Words split(const std::string& line) {
  std::istringstream in(line);
  Words words;
  for (std::string word; in >> word;) words.push_back(word);
  return words;
}

bool has(const Words& words, const std::string& word) {
  return std::find(words.begin(), words.end(), word) != words.end();
}

std::size_t node_of(const std::string& name) {
  std::size_t number = 1;
  const bool right =
      name.size() > 1 && name[0] == 'n' && absl::SimpleAtoi(name.substr(1), &number) && number > 0;
  return right ? number - 1 : 0;
}

std::int64_t number_of(const std::string& word) {
  std::int64_t number = 0;
  return absl::SimpleAtoi(word, &number) ? number : 0;
}

Level level_of(const Words& words) {
  if (has(words, "local")) return Level::kLocal;
  return has(words, "one") ? Level::kOne : has(words, "all") ? Level::kAll : Level::kQuorum;
}

// As `hold` names it.
const char* kind_of(const Message& message) {
  const auto& body = message.body;
  if (std::holds_alternative<StrictPrepare>(body)) return "asks";
  if (std::holds_alternative<StrictAccept>(body)) return "takes";
  if (std::holds_alternative<StrictAnswer>(body)) return "answers";
  if (std::holds_alternative<CommandReply>(body)) return "replies";
  return is_anti_entropy(message) ? "pages" : "others";
}

class Scene {
 public:
  std::string command(const Words& line);

 private:
  std::string write(const Words& words);
  std::string read(const Words& words);
  std::string run_redis(const Words& words);
  std::string show(const std::string& key);
  std::string converge();
  std::string clocks();
  std::string logs();
  std::string fill(std::size_t node, std::int64_t keys);
  std::string work(std::size_t node);
  std::string watch(const Words& words);
  std::string events(std::size_t node);
  std::string follow(const Words& words);
  std::string conflicts();
  std::string plan(const Words& words);
  std::string until(const Words& words);
  std::string shown();
  std::string answers();
  std::string about_strict(const WriteResult& result);
  std::string describe(const ClientReadReply& reply);
  std::string fault(const Words& words);
  std::string region_fault(const Words& words);
  std::string pin(const Words& words);
  std::string life(const Words& words);
  void make_cluster(const Words& words);
  void learn_actors();
  std::string name(Dot dot);
  std::string name(const Clock& clock);
  std::string describe(const std::vector<Version>& versions);

  struct Watcher {  // of a node
    std::unique_ptr<Feed> feed;
    std::optional<Watch> watch;
    std::optional<std::string> token;  // after what it has seen
  };

  WorkMeter meter_;
  std::unique_ptr<Cluster> cluster_;
  std::map<std::size_t, Watcher> watchers_;
  std::optional<ClusterWatcher> cluster_watcher_;
  std::map<std::uint64_t, std::string> actors_;
  std::vector<std::size_t> actors_of_;  // by node: how many it has had
  std::optional<Token> token_;
  Session session_;
  std::optional<Hlc> fence_;  // the greatest so far, where keys are strict
  Clock redis_seen_;          // what one client has written through all nodes
  std::size_t warnings_shown_ = 0;
  std::int64_t round_trip_us_ = 0;                            // between regions
  std::uint64_t bytes_shown_ = 0;                             // of those between regions
  std::vector<std::pair<std::string, std::uint64_t>> begun_;  // requests that nobody waits for yet
};

void Scene::make_cluster(const Words& words) {
  ClusterOptions options;
  options.partitions = 1;
  options.core.votes = false;
  for (const std::string& word : words) {
    const auto at = word.find('=');
    if (at == std::string::npos) continue;
    const auto value = static_cast<std::uint32_t>(number_of(word.substr(at + 1)));
    const std::string option = word.substr(0, at);
    if (option == "nodes") options.shards.assign(value, 1);
    if (option == "regions") {
      options.regions = absl::StrSplit(word.substr(at + 1), ',');
      options.shards.assign(options.regions.size(), 1);
    }
    if (option == "delay") options.region_delay_us = std::int64_t{value} * 1000 / 2;
    if (option == "placed") options.topology_has_regions = value != 0;
    if (option == "n") options.n = value;
    if (option == "members") options.members = value;
    options.core.votes |= option == "members";
    if (option == "partitions") options.partitions = value;
    if (option == "seed") options.seed = value;
    if (option == "log") options.core.max_log_entries = value;
    if (option == "page") options.core.replication.page.bytes = value;
    if (option == "large") options.core.orders.leaves_at_once = value;
    if (option == "groups") options.core.replication.has_groups = value != 0;
    if (option == "format") options.voted_format = options.core.format = value;
    if (option == "whole") options.redis_layout = BucketLayout::kSingle;
    if (option == "strict") options.core.recovers_votes = true;
    if (option == "window") options.core.requests.window_ms = value;
    if (option == "archive") options.core.requests.archive_batch = value;
    if (option == "filters") options.core.requests.filter_bytes = value;
    if (option == "upkeep") options.core.maintenance_interval_ms = value;
    if (option == "grace") options.core.expiry_grace_ms = value;
    if (option == "kept") options.kept_changes = value;
    if (option == "skew") options.core.max_clock_skew_ms = number_of(word.substr(at + 1));
  }
  watchers_.clear();
  cluster_watcher_.reset();
  cluster_ = std::make_unique<Cluster>(options, &meter_);
  meter_ = {};
  actors_.clear();
  actors_of_.assign(cluster_->size(), 0);
  token_.reset();
  session_ = {};
  fence_ = options.core.recovers_votes ? std::optional(Hlc{}) : std::nullopt;
  redis_seen_ = {};
  warnings_shown_ = 0;
  round_trip_us_ = 2 * options.region_delay_us;
  bytes_shown_ = 0;
  cluster_->run_for(100 + 10 * round_trip_us_ / 1000);
}

// Actors are named after their nodes: n1 for the first of n1, n1' for the next. Those of the catalog are left out.
void Scene::learn_actors() {
  for (std::size_t node = 0; node < cluster_->size(); ++node) {
    for (std::uint32_t p = 0; p < cluster_->ring().partitions(); ++p) {
      const std::uint64_t actor =
          cluster_->inspect().replica(node, Partition{static_cast<std::uint16_t>(p)}).actor.id;
      if (actor == 0 || actors_.contains(actor)) continue;
      actors_[actor] = absl::StrCat("n", node + 1, std::string(actors_of_[node]++, '\''));
    }
  }
}

std::string Scene::name(Dot dot) {
  learn_actors();
  const auto it = actors_.find(dot.actor.id);
  return absl::StrCat(it == actors_.end() ? "?" : it->second, ":", dot.counter);
}

std::string Scene::name(const Clock& clock) {
  std::vector<std::string> parts;
  for (const Clock::Run& run : clock.runs()) {
    const std::string first = name(Dot{run.actor, run.first});
    parts.push_back(run.first == run.last ? first : absl::StrCat(first, "-", run.last));
  }
  std::sort(parts.begin(), parts.end());
  std::string out = "{";
  for (const std::string& part : parts) absl::StrAppend(&out, out.size() > 1 ? " " : "", part);
  return out + "}";
}

std::string Scene::describe(const std::vector<Version>& versions) {
  if (versions.empty()) return "nothing";
  std::string out;
  for (const Version& version : versions)
    absl::StrAppend(&out, out.empty() ? "" : ", ",
                    is_emptied(version) ? "emptied" : version.value.value_or("a marker"), " (",
                    name(version.dot), ")");
  return out;
}

std::string Scene::describe(const ClientReadReply& reply) {
  if (reply.code != absl::StatusCode::kOk) return absl::StrCat("refused: ", reply.message, "\n");
  return absl::StrCat(describe(reply.items.at(0).versions),
                      reply.agreed ? "" : "; the replicas differed", "\n");
}

std::string Scene::about_strict(const WriteResult& result) {
  if (!fence_.has_value()) return "";
  const bool grows = result.hlc > *fence_;
  fence_ = std::max(*fence_, result.hlc);
  return absl::StrCat(result.sum.has_value() ? absl::StrCat(", sum ", *result.sum) : "",
                      grows ? "" : ", an earlier fence");
}

std::string Scene::write(const Words& words) {
  const bool is_put = words[0] == "put";
  const Words rest(words.begin() + std::min<long>(is_put ? 4 : 3, static_cast<long>(words.size())),
                   words.end());
  WriteOptions options;
  options.level = level_of(rest);
  options.durability = has(rest, "disk") ? Durability::kDisk : Durability::kOs;
  if (has(rest, "token")) options.token = token_;
  options.renews = words[0] == "touch";
  options.adds = has(rest, "adds");
  if (has(rest, "patient")) options.timeout_ms = 20'000;
  if (has(rest, "absent")) options.condition = Condition::kAbsent;
  for (const std::string& word : rest)
    if (word.starts_with("ttl=")) options.ttl_ms = number_of(word.substr(4));
  for (const std::string& word : rest)
    if (word.starts_with("id=")) options.request_id = word.substr(3);
  const std::size_t node = node_of(words.at(1));
  if (!cluster_->nodes().is_up(node)) return absl::StrCat(words[1], " is down\n");
  if (has(rest, "session")) {
    options.after = session_.hlc;
    options.session = needs_of(session_, cluster_->keys().partition_of(words.at(2)));
  }
  if (words.back() == "&") {
    begun_.emplace_back(absl::StrCat(words[0], " ", words[1], " ", words[2], " ", words[3]),
                        cluster_->clients().write(node, words.at(2), words.at(3), options));
    return "";
  }
  std::optional<std::string> value;
  if (is_put) value = words.at(3) == R"("")" ? "" : words.at(3);
  if (options.renews) value = "";
  const WriteResult result = cluster_->clients().write_now(node, words.at(2), value, options);
  if (has(rest, "session") && result.outcome == kv::Outcome::kApplied) {
    session_.hlc = std::max(session_.hlc, result.hlc);
    note_write(session_, cluster_->keys().partition_of(words.at(2)), result.dot);
  }
  if (result.outcome == kv::Outcome::kApplied)
    return absl::StrCat("ok ", name(result.dot), ", ", result.acks, " acks", about_strict(result),
                        "\n");
  return absl::StrCat(
      result.outcome == kv::Outcome::kNotApplied ? "refused: " : "outcome unknown: ",
      result.message, result.dot.counter > 0 ? absl::StrCat(" (", name(result.dot), ")") : "",
      "\n");
}

std::string Scene::read(const Words& words) {
  const std::size_t node = node_of(words.at(1));
  if (!cluster_->nodes().is_up(node)) return absl::StrCat(words[1], " is down\n");
  if (words.back() == "&") {
    begun_.emplace_back(absl::StrCat("get ", words[1], " ", words.at(2)),
                        cluster_->clients().read(node, words[2], level_of(words), 2000));
    return "";
  }
  const bool in_session = has(words, "session");
  const Partition partition = cluster_->keys().partition_of(words.at(2));
  std::optional<Clock> needs;
  if (in_session) needs = session_.needs[partition];
  const ClientReadReply reply =
      cluster_->clients().read_now(node, words.at(2), level_of(words), std::move(needs));
  if (reply.code != absl::StatusCode::kOk) return describe(reply);
  token_ = reply.items.at(0).token;
  if (in_session) {
    session_.needs[partition] = reply.session;
    session_.hlc = std::max(session_.hlc, token_->hlc);
  }
  return describe(reply);
}

// redis NODE COMMAND ARGUMENT... [now|&]: of one client, whichever nodes it uses; redis-other: of one that has seen nothing;
// redis-readonly: of such a client after READONLY
std::string Scene::run_redis(const Words& words) {
  const std::size_t node = node_of(words.at(1));
  if (!cluster_->nodes().is_up(node)) return absl::StrCat(words[1], " is down\n");
  if (words.back() == "&") {
    begun_.emplace_back(absl::StrCat("redis ", words[1], " ", words.at(2)),
                        cluster_->clients().command(node, {words.begin() + 2, words.end() - 1}));
    return "";
  }
  const bool is_other = words[0] != "redis";
  const auto end = words.back() == "now" ? std::prev(words.end()) : words.end();
  const ClientCommandReply answer = cluster_->clients().answer_now(cluster_->clients().command(
      node, {words.begin() + 2, end}, 1000, Level::kOne, is_other ? Clock{} : redis_seen_,
      {.may_be_stale = words[0] == "redis-readonly"}));
  if (answer.wrote.counter > 0 && !is_other)
    redis_seen_.add_run({answer.wrote.actor, 1, answer.wrote.counter});
  return absl::StrCat(redis::say(answer.reply), "\n");
}

std::string Scene::show(const std::string& key) {
  std::string out;
  const auto [storage_key, partition] = cluster_->keys().place(key);
  for (std::size_t node = 0; node < cluster_->size(); ++node) {
    if (!cluster_->inspect().is_replica(node, partition)) continue;
    const auto objects = cluster_->inspect().objects(node, partition);
    const auto it = objects.find(storage_key);
    std::vector<Version> versions = it == objects.end() ? std::vector<Version>{} : it->second;
    if (storage::policy_of(storage_key).adds())
      std::transform(versions.begin(), versions.end(), versions.begin(), as_told);
    absl::StrAppend(&out, "n", node + 1,
                    cluster_->nodes().is_up(node) ? ": " : " (down): ", describe(versions), "  ",
                    name(cluster_->inspect().replica(node, partition).clock), "\n");
  }
  return out;
}

std::string Scene::converge() {
  const bool quiet = cluster_->run_until([&] { return cluster_->inspect().is_quiet(); }, 30'000);
  std::uint64_t transfers = 0;
  for (std::size_t node = 0; node < cluster_->size(); ++node)
    transfers += cluster_->inspect().status(node).anti_entropy.full_transfers;
  return quiet ? absl::StrCat("equal, logs empty; full transfers so far: ", transfers, "\n")
               : absl::StrCat("not equal within 30 s: ", cluster_->inspect().difference(), "\n");
}

std::string Scene::conflicts() {
  std::string out;
  for (std::size_t node = 0; node < cluster_->size(); ++node) {
    const auto noted = cluster_->inspect().conflicts(node);
    if (noted.empty()) absl::StrAppend(&out, "n", node + 1, ": none\n");
    for (const auto& [at, conflict] : noted)
      absl::StrAppend(&out, "n", node + 1, ": ", describe({conflict.lost}), " lost to ",
                      name(conflict.winner), "\n");
  }
  return out;
}

std::string Scene::clocks() {
  std::string out;
  for (std::size_t node = 0; node < cluster_->size(); ++node) {
    if (!cluster_->nodes().is_up(node)) continue;
    const CoreStatus status = cluster_->inspect().status(node);
    absl::StrAppend(&out, "n", node + 1, ": ", status.skewed ? "off, " : "fit to order writes, ",
                    status.clock_skew_ms, " ms ahead of the majority\n");
  }
  return out;
}

std::string Scene::logs() {
  std::string out;
  for (std::size_t node = 0; node < cluster_->size(); ++node) {
    if (!cluster_->nodes().is_up(node)) continue;
    const CoreStatus status = cluster_->inspect().status(node);
    absl::StrAppend(&out, "n", node + 1, ": ", status.dot_log_entries, " entries");
    for (std::size_t peer = 0; peer < status.peers.size(); ++peer)
      if (status.peers[peer].transfers_owed > 0)
        absl::StrAppend(&out, ", owes n", peer + 1, " a full transfer");
    absl::StrAppend(&out, "\n");
  }
  return out;
}

std::string Scene::fill(std::size_t node, std::int64_t keys) {
  WriteOptions options;
  options.level = Level::kOne;
  for (std::int64_t i = 0; i < keys; ++i)
    if (const WriteResult result =
            cluster_->clients().write_now(node, absl::StrCat("k", i), "v", options);
        result.outcome != kv::Outcome::kApplied)
      return absl::StrCat(result.message, "\n");
  return "";
}

// The numbers are rounded, so that a page more or less does not change them.
std::string Scene::work(std::size_t node) {
  const WorkMeter::Work work = meter_.take(node);
  const auto keys = static_cast<double>(cluster_->inspect().objects(node, Partition{0}).size());
  const auto per_key = [&](std::uint64_t count) { return static_cast<double>(count) / keys; };
  return absl::StrFormat("per key: received %.0f, stored %.0f, logged %.0f\n",
                         per_key(work.objects_received), per_key(work.objects_stored),
                         per_key(work.log_entries));
}

// A new watcher of all keys, or the last one, who comes back with its token.
std::string Scene::watch(const Words& words) {
  const std::size_t node = node_of(words.at(1));
  if (!cluster_->nodes().is_up(node)) return absl::StrCat(words[1], " is down\n");
  Watcher& watcher = watchers_[node];
  if (!has(words, "again")) watcher.token.reset();
  watcher.feed = std::make_unique<Feed>(cluster_->disks().engine(node), cluster_->ring().catalog(),
                                        FeedLimits{});
  auto opened = watcher.feed->open({"", ""}, watcher.token);
  if (!opened.ok()) return absl::StrCat(std::string(opened.status().message()), "\n");
  watcher.watch = *std::move(opened);
  if (!watcher.token.has_value()) watcher.token = watcher.watch->token_at(watcher.watch->next());
  return "";
}

std::string Scene::follow(const Words& words) {
  if (!cluster_watcher_.has_value())
    cluster_watcher_.emplace(*cluster_, 1, FeedLimits{.events = 2});
  std::set<std::size_t> unreachable;
  for (std::size_t i = 3; i < words.size(); ++i) unreachable.insert(node_of(words[i]));
  cluster_watcher_->move_to(node_of(words.at(1)), unreachable);
  const ClusterWatcher::Report report = cluster_watcher_->catch_up();
  return absl::StrCat(absl::StrJoin(report.events, ", "), report.events.empty() ? "no event" : "",
                      report.error.ok() ? "" : "; ", report.error.message(), "\n");
}

std::string Scene::events(std::size_t node) {
  Watcher& watcher = watchers_[node];
  if (!watcher.watch.has_value() || !cluster_->nodes().is_up(node)) return "nobody watches\n";
  std::string out;
  for (bool more = true; more;) {
    const absl::Status advanced = watcher.feed->advance();
    const auto page =
        watcher.feed->read(*watcher.watch, cluster_->nodes().time_at(node).earliest());
    if (!advanced.ok() || !page.ok())
      return absl::StrCat(out, std::string(page.status().message()), "\n");
    for (const FeedEvent& event : page->events)
      absl::StrAppend(&out, std::string(storage::user_key_of(event.key)), ": ",
                      describe(event.shown), "; processed ", name(event.dots), "\n");
    watcher.token = watcher.watch->token_at(page->next);
    more = page->more;
  }
  return out.empty() ? "no event\n" : out;
}

// plan NODE add ID remove ID; commit NODE VERSION lost ID; abort NODE; recover NODE without REGION
std::string Scene::plan(const Words& words) {
  ClientChange asked;
  const std::size_t node = node_of(words.at(1));
  if (!cluster_->nodes().is_up(node)) return absl::StrCat(words[1], " is down\n");
  asked.deadline = after_ms(cluster_->now(), 2000);
  asked.kind = words[0] == "plan"      ? ClientChange::Kind::kPlan
               : words[0] == "commit"  ? ClientChange::Kind::kCommit
               : words[0] == "upgrade" ? ClientChange::Kind::kUpgrade
               : words[0] == "recover" ? ClientChange::Kind::kRecover
                                       : ClientChange::Kind::kAbort;
  if (words[0] == "upgrade")
    for (const Member& member : cluster_->ring().topology().members)
      asked.known_formats[member.id] = kLatestFormat;
  for (std::size_t i = 2; i < words.size(); ++i) {
    if (words[0] == "commit" && i == 2)
      asked.version = static_cast<std::uint64_t>(number_of(words[i]));
    if (words[i - 1] == "add")
      asked.change.adds.push_back(
          {.id = words[i], .zone = "", .region = cluster_->regions().site(node_of(words[i]))});
    if (words[i - 1] == "place")
      asked.change.regions[words[i]] = cluster_->regions().site(node_of(words[i]));
    if (words[i - 1] == "replicas")
      asked.change.replicas = static_cast<std::uint32_t>(number_of(words[i]));
    if (words[i - 1] == "without") asked.without.insert(words[i]);
    if (words[i - 1] == "remove") asked.change.removes.push_back(words[i]);
    if (words[i - 1] == "lost") asked.lost.push_back(words[i]);
  }
  const std::uint64_t id = cluster_->clients().change(node, std::move(asked));
  cluster_->run_until([&] { return cluster_->clients().change_reply(id) != nullptr; }, 2500);
  const ClientChangeReply* reply = cluster_->clients().change_reply(id);
  if (reply == nullptr) return "no answer\n";
  return reply->message.empty() ? absl::StrCat("version ", reply->version, "\n")
                                : absl::StrCat("refused: ", reply->message, "\n");
}

std::string described(const Topology& topology) {
  std::string out = absl::StrCat("version ", topology.version);
  const auto ids = [&](const Places& places) {
    std::string all;
    for (const std::uint16_t place : places)
      absl::StrAppend(&all, all.empty() ? "" : " and ", topology.members[place].id);
    return all;
  };
  absl::StrAppend(&out, ", keys at ", ids(topology.replicas[0]));
  for (const Move& move : topology.moves)
    if (move.partition == 0)
      absl::StrAppend(&out, ", ",
                      move.phase == Phase::kCopying   ? "copying to "
                      : move.phase == Phase::kJoining ? "joined by "
                                                      : "read from ",
                      ids(move.to));
  return out;
}

std::string Scene::shown() {
  std::string out;
  for (std::size_t node = 0; node < cluster_->size(); ++node)
    if (cluster_->nodes().is_up(node))
      absl::StrAppend(&out, "n", node + 1, ": ",
                      described(cluster_->nodes().shown_by(node).topology()), "\n");
  return out;
}

// until NODE copying|joined|read|moved|VERSION: what it shows of the first partition
std::string Scene::until(const Words& words) {
  const std::size_t node = node_of(words.at(1));
  const std::string& what = words.at(2);
  const auto is_so = [&] {
    const Ring& ring = cluster_->nodes().shown_by(node);
    const Move* const move = ring.move_of(Partition{0});
    if (number_of(what) > 0) return ring.version() >= static_cast<std::uint64_t>(number_of(what));
    if (what == "moved") return move == nullptr;
    return move != nullptr && move->phase == (what == "copying"  ? Phase::kCopying
                                              : what == "joined" ? Phase::kJoining
                                                                 : Phase::kReading);
  };
  return cluster_->run_until(is_so, 10'000) ? "" : "not within 10 s\n";
}

std::string Scene::answers() {
  std::string out;
  for (const auto& [asked, id] : std::exchange(begun_, {})) {
    if (asked.starts_with("redis")) {
      cluster_->run_until([&, id = id] { return cluster_->clients().command_reply(id) != nullptr; },
                          2500);
      const ClientCommandReply* reply = cluster_->clients().command_reply(id);
      absl::StrAppend(&out, asked, ": ", reply == nullptr ? "no answer" : redis::say(reply->reply),
                      "\n");
      continue;
    }
    if (asked.starts_with("get")) {
      const bool came = cluster_->run_until(
          [&, id = id] { return cluster_->clients().read_reply(id) != nullptr; }, 2500);
      absl::StrAppend(&out, asked, ": ",
                      came ? describe(*cluster_->clients().read_reply(id)) : "no answer\n");
      continue;
    }
    cluster_->run_until([&, id = id] { return cluster_->clients().write_result(id) != nullptr; },
                        2500);
    const WriteResult* result = cluster_->clients().write_result(id);
    absl::StrAppend(&out, asked, ": ",
                    result == nullptr                             ? "no answer"
                    : result->outcome == kv::Outcome::kApplied    ? "ok" + about_strict(*result)
                    : result->outcome == kv::Outcome::kNotApplied ? "refused: " + result->message
                                                                  : "outcome unknown",
                    "\n");
  }
  return out;
}

std::string Scene::pin(const Words& words) {
  const std::size_t node = node_of(words.at(1));
  const std::uint64_t id =
      cluster_->clients().change(node, {.kind = ClientChange::Kind::kPin,
                                        .deadline = after_ms(cluster_->now(), 2000),
                                        .pin = {"redis0", words.at(2)}});
  if (!cluster_->run_until([&] { return cluster_->clients().change_reply(id) != nullptr; }, 2500))
    return "no answer\n";
  const ClientChangeReply& reply = *cluster_->clients().change_reply(id);
  return reply.message.empty() ? "" : reply.message + "\n";
}

std::string Scene::region_fault(const Words& words) {
  if (words[0] == "isolate") {
    cluster_->network().isolate_region(words[1]);
    return "";
  }
  if (!has(cluster_->regions().sites(), words.at(2)) || words[1] == words[2])
    return "name two different regions\n";
  if (words[0] == "cut")
    cluster_->network().cut_regions(words[1], words[2]);
  else if (words[0] == "link")
    cluster_->network().heal_regions(words[1], words[2]);
  else
    return absl::StrCat(words[0], " takes nodes, not regions\n");
  return "";
}

std::string Scene::fault(const Words& words) {
  const std::string& what = words[0];
  if (what == "heal") {
    cluster_->network().heal_all();
    cluster_->network().set_faults({});
    cluster_->network().set_region_bandwidth(0);
    return "";
  }
  if (has(cluster_->regions().sites(), words.at(1))) return region_fault(words);
  const std::size_t a = node_of(words.at(1));
  if (what == "isolate") cluster_->network().isolate(a);
  if (what == "clock") cluster_->clocks().set_wall_offset(a, number_of(words.at(2)));
  if (what == "isolate" || what == "clock") return "";
  const std::size_t b = node_of(words.at(2));
  if (what == "cut") cluster_->network().cut(a, b);
  if (what == "hold")
    cluster_->network().hold(a, b, [words](const Message& message) {
      return has(words, kind_of(message)) ||
             (has(words, "news") && std::holds_alternative<TopologyNews>(message.body));
    });
  if (what == "release") cluster_->network().unclog(a, b);
  if (what == "link") cluster_->network().heal(a, b);
  if (what == "block") cluster_->network().block(a, b, true);
  if (what == "delay") {  // what is sent later may overtake it
    const std::int64_t us = std::max<std::int64_t>(number_of(words.at(3)) * 1000, 50);
    cluster_->network().set_link_faults(a, b, {0, 0, true, us, us, 0});
  }
  if (what == "jitter")  // up to so many ms, each message another time; none overtakes
    cluster_->network().set_link_faults(a, b, {0, 0, false, 50, number_of(words.at(3)) * 1000, 0});
  if (what == "lose")
    cluster_->network().set_link_faults(
        a, b, {static_cast<std::uint32_t>(number_of(words.at(3))), 0, false, 50, 500, 0});
  return "";
}

std::string Scene::life(const Words& words) {
  const std::string& what = words[0];
  const std::size_t node = node_of(words.at(1));
  learn_actors();
  if (what == "crash" || what == "stop")
    watchers_[node].watch.reset();  // its token is what it keeps
  if (what == "crash")
    cluster_->processes().crash(node, has(words, "power")   ? Disk::kUnsyncedLost
                                      : has(words, "wiped") ? Disk::kWiped
                                                            : Disk::kKept);
  if (what == "stop") cluster_->processes().stop(node);
  if (what == "resign") cluster_->clients().control(node, "", ClientControl::HandOver{});
  if (what == "rot") {
    const auto [storage_key, partition] = cluster_->keys().place(words.at(2));
    cluster_->disks().engine(node).damage(storage::Family::kObjects,
                                          storage::object_key(partition, storage_key));
  }
  if (what == "unreadable" || what == "readable") {
    storage::MemoryEngine::Faults faults;
    if (what == "unreadable") faults.get = absl::UnavailableError("read error");
    cluster_->disks().engine(node).set_faults(faults);
  }
  if (what == "slow") cluster_->disks().set_sync_time(node, 1000 * number_of(words.at(2)));
  if (what == "backup") cluster_->disks().backup(node);
  if (what == "restore") cluster_->disks().restore(node, has(words, "unseen"));
  if (what == "swap") cluster_->disks().swap_disks(node, node_of(words.at(2)));
  if (what != "start") return "";
  const Processes::Until until = has(words, "claimed")     ? Processes::Until::kClaimed
                                 : has(words, "recovered") ? Processes::Until::kRecovered
                                                           : Processes::Until::kUp;
  if (cluster_->processes().start(node, until)) return "";
  return until == Processes::Until::kUp ? "refused: the directory belongs to another node\n"
                                        : "the process died\n";
}

std::string Scene::command(const Words& line) {
  const bool is_timed = line.at(0) == "timed";
  const Words words(line.begin() + (is_timed ? 1 : 0), line.end());
  const std::string& what = words.at(0);
  if (what == "cluster") {
    make_cluster(words);
    return "";
  }
  if (cluster_ == nullptr) return "no cluster yet\n";
  const Instant began = cluster_->now();
  std::string out;
  if (what == "put" || what == "del" || what == "touch")
    out = write(words);
  else if (what == "get")
    out = read(words);
  else if (what == "redis" || what == "redis-other" || what == "redis-readonly")
    out = run_redis(words);
  else if (what == "show")
    out = show(words.at(1));
  else if (what == "pin")
    out = pin(words);
  else if (what == "converge")
    out = converge();
  else if (what == "clocks")
    out = clocks();
  else if (what == "logs")
    out = logs();
  else if (what == "fill")
    out = fill(node_of(words.at(1)), number_of(words.at(2)));
  else if (what == "work")
    out = work(node_of(words.at(1)));
  else if (what == "watch")
    out = watch(words);
  else if (what == "follow")
    out = follow(words);
  else if (what == "events")
    out = events(node_of(words.at(1)));
  else if (what == "conflicts")
    out = conflicts();
  else if (what == "plan" || what == "commit" || what == "abort" || what == "recover" ||
           what == "upgrade")
    out = plan(words);
  else if (what == "until")
    out = until(words);
  else if (what == "shown")
    out = shown();
  else if (what == "answers")
    out = answers();
  else if (what == "narrow")
    cluster_->network().set_region_bandwidth(number_of(words.at(1)));
  else if (what == "across") {
    const std::uint64_t before = std::exchange(bytes_shown_, cluster_->regions().bytes_across());
    out = absl::StrCat((bytes_shown_ - before) / 1000, " kB between regions\n");
  } else if (what == "run")
    cluster_->run_for(number_of(words.at(1)));
  else if (what == "warnings") {
    for (; warnings_shown_ < cluster_->effects().warnings().size(); ++warnings_shown_)
      absl::StrAppend(&out, cluster_->effects().warnings()[warnings_shown_], "\n");
  } else if (what == "crash" || what == "stop" || what == "start" || what == "backup" ||
             what == "restore" || what == "swap" || what == "rot" || what == "unreadable" ||
             what == "readable" || what == "slow" || what == "resign")
    out = life(words);
  else if (what == "heal" || what == "isolate" || what == "cut" || what == "block" ||
           what == "lose" || what == "hold" || what == "release" || what == "link" ||
           what == "jitter" || what == "delay" || what == "clock")
    out = fault(words);
  else
    out = absl::StrCat("unknown command ", what, "\n");
  if (is_timed && round_trip_us_ > 0)
    absl::StrAppend(&out, "round trips between regions: ",
                    elapsed_us(began, cluster_->now()) / round_trip_us_, "\n");
  if (what != "run" && what != "show" && what != "warnings" && what != "clocks" && what != "logs" &&
      what != "get" && what != "conflicts" && what != "watch" && what != "events" &&
      what != "until" && what != "shown" && words.back() != "&" && words.back() != "now")
    cluster_->run_for(30);  // for the news to arrive
  return out;
}

std::string read_file(const std::filesystem::path& path) {
  std::ifstream in(path, std::ios::binary);
  std::ostringstream out;
  out << in.rdbuf();
  return out.str();
}

}  // namespace

std::string replay_transcript(const std::string& text) {
  Scene scene;
  std::istringstream in(text);
  std::string out;
  bool in_output = false;
  for (std::string line; std::getline(in, line);) {
    if (line.starts_with("> ")) {
      absl::StrAppend(&out, line, "\n");
      try {
        out += scene.command(split(line.substr(2)));
      } catch (const std::out_of_range&) {
        out += "a word is missing\n";
      }
      in_output = true;
    } else if (line.empty() || line.starts_with("#")) {
      absl::StrAppend(&out, line, "\n");
      in_output = false;
    } else if (!in_output) {
      absl::StrAppend(&out, line, "\n");
    }
  }
  return out;
}

std::vector<std::filesystem::path> transcripts_in(const std::string& folder) {
  std::vector<std::filesystem::path> files;
  for (const auto& entry : std::filesystem::directory_iterator(folder))
    if (entry.path().extension() == ".txt") files.push_back(entry.path());
  std::sort(files.begin(), files.end());
  return files;
}

int run_transcripts(const std::string& folder, bool rewrite) {
  const std::vector<std::filesystem::path> files = transcripts_in(folder);
  std::size_t differing = 0;
  for (const auto& file : files) {
    const std::string expected = read_file(file);
    const std::string actual = replay_transcript(expected);
    if (actual == expected) continue;
    ++differing;
    if (rewrite) {
      std::ofstream(file, std::ios::binary) << actual;
      absl::PrintF("rewritten: %s\n", file.string());
      continue;
    }
    std::istringstream a(expected);
    std::istringstream b(actual);
    std::string x;
    std::string y;
    while (std::getline(a, x) && std::getline(b, y) && x == y) continue;
    absl::PrintF("%s differs first in\n  expected: %s\n  actual:   %s\n", file.string(), x, y);
  }
  absl::PrintF("%d transcripts, %d differ\n", files.size(), differing);
  return (differing == 0 || rewrite) && !files.empty() ? 0 : 1;
}

bool transcript_differs(const std::filesystem::path& file) {
  const std::string expected = read_file(file);
  std::fflush(stdout);
  const pid_t child = fork();
  if (child == 0) {
    std::freopen("/dev/null", "w", stdout);
    std::freopen("/dev/null", "w", stderr);
    _exit(replay_transcript(expected) == expected ? 0 : 1);
  }
  int status = 0;
  return child > 0 && waitpid(child, &status, 0) == child &&
         (!WIFEXITED(status) || WEXITSTATUS(status) != 0);
}

}  // namespace kv::sim
