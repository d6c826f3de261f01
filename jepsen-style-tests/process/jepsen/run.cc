#include "jepsen-style-tests/process/jepsen/run.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_format.h>
#include <absl/strings/str_join.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <stdexcept>

#include "jepsen-style-tests/checkers/checkers.h"
#include "jepsen-style-tests/faults/schedule.h"
#include "jepsen-style-tests/process/harness/place.h"
#include "jepsen-style-tests/process/jepsen/clients.h"
#include "jepsen-style-tests/process/jepsen/followers/followers.h"
#include "jepsen-style-tests/process/jepsen/injector.h"
#include "jepsen-style-tests/process/jepsen/layout.h"
#include "jepsen-style-tests/process/jepsen/plot.h"
#include "jepsen-style-tests/process/jepsen/secure/changeover.h"
#include "jepsen-style-tests/process/jepsen/upgrade.h"

namespace kv::jepsen {
namespace {

namespace fs = std::filesystem;

constexpr std::chrono::seconds kConvergence{60};
constexpr std::chrono::seconds kPatientTimeout{6};
// A refusal takes no time, so a short outage has many.
constexpr std::uint32_t kLeastPercent = 5;

std::vector<std::string> node_names(std::uint32_t count) {
  std::vector<std::string> names;
  for (std::uint32_t i = 1; i <= count; ++i) names.push_back(absl::StrCat("n", i));
  return names;
}

std::vector<std::string> client_places(bool isolated) {
  return isolated ? std::vector<std::string>{"c1", "c2", "c3"} : std::vector<std::string>{};
}

// Whether some of the nemeses says so of itself.
bool some(const RunOptions& options, bool fault::Nemesis::*what) {
  return std::any_of(options.nemeses.begin(), options.nemeses.end(),
                     [what](const std::string& name) { return fault::find(name)->*what; });
}

// More than what a node's configuration here lets it take: caches and buffers of RocksDB (some 10 MiB), requests in its queue
// (16 MiB) and in gRPC's hands, what is under way to four peers (8 MiB each), and the program itself with its threads.
constexpr std::uint64_t kMostMemoryBytes = 256ULL << 20;

// How many times as much clients may send in some surge.
std::uint32_t greatest_surge(const RunOptions& options) {
  std::int64_t greatest = 1;
  for (const std::string& name : options.nemeses)
    greatest = std::max(greatest, fault::find(name)->surge);
  return static_cast<std::uint32_t>(greatest);
}

history::Setup setup_of(const RunOptions& options, const workload::Workload& workload,
                        bool isolated) {
  history::Setup setup{.workload = options.workload,
                       .nemeses = options.nemeses,
                       .seed = options.seed,
                       .nodes = node_names(options.nodes),
                       .policies = {},
                       .memory_bytes = kMostMemoryBytes,
                       .places = client_places(isolated),
                       .security = options.security == kSecurityOff ? "" : options.security,
                       .least_percent = kLeastPercent,
                       .is_orderly = options.security == kThereAndBack};
  lay_out(setup, options.regions);
  for (const workload::Mix& mix : workload.mixes) {
    if (mix.is_pinned) setup.pins[workload::bucket_of(mix)] = kPinnedRegion;
    setup.policies[workload::bucket_of(mix)] = mix.policy;
    if (mix.watched) setup.watched.push_back(workload::bucket_of(mix));
  }
  setup.watches_cluster = workload.watches_cluster;
  return setup;
}

class Run {
 public:
  Run(const RunOptions& options, fs::path folder, bool isolated);

  void go();
  const history::History& history() const { return recorder_.history(); }
  std::uint64_t streamed() const { return streamed_; }
  void expect_use_of_streams() const;
  void remove_data() { nodes_.remove_data(); }

 private:
  void await_ready();
  void await_recovered();
  void await_format();
  void make_buckets();
  void pin_databases();
  void prepare();
  void connect(const client::Credentials& credentials);
  std::set<std::string> voters(std::chrono::milliseconds timeout) const;
  bool can_all_vote() const;
  void go_there_and_back(Clients& clients);
  void upgrade(Clients& clients);
  void chaos(Clients& clients, std::int64_t round, std::int64_t duration_ms);
  void rest();
  std::string disagreement_of_nodes() const;
  void end_watches(Clients& clients);
  void await_expiry();
  void read_all();

  const RunOptions& options_;
  const workload::Workload& workload_;
  ClientPoolOptions pool_options_;
  const fs::path folder_;
  Recorder recorder_;
  Machine machine_;
  Nodes nodes_;
  Injector injector_;
  Endpoints endpoints_;
  std::vector<std::string> addresses_;
  std::optional<Security> security_;
  client::Credentials credentials_;         // of the operator
  std::unique_ptr<client::Client> client_;  // of all nodes
  std::uint64_t streamed_ = 0;
};

Run::Run(const RunOptions& options, fs::path folder, bool isolated)
    : options_(options),
      workload_(*workload::find(options.workload)),
      pool_options_(options.client_pool),
      folder_(std::move(folder)),
      recorder_(folder_ / "history.jsonl", setup_of(options, workload_, isolated)),
      machine_(node_names(options.nodes), client_places(isolated), isolated, options.seed),
      nodes_(machine_, node_names(options.nodes),
             {.folder = folder_,
              .binary = options.upgrade_from.empty() ? options.binary : options.upgrade_from,
              .replicas = history().setup.replicas,
              .regions = history().setup.regions,
              .fake_clocks = some(options, &fault::Nemesis::needs_fake_clocks),
              .own_disks = some(options, &fault::Nemesis::needs_mounts),
              .bad_disks = some(options, &fault::Nemesis::needs_bad_disks),
              .few_files = some(options, &fault::Nemesis::needs_few_files)}),
      injector_(machine_, nodes_, recorder_) {
  if (!isolated && some(options, &fault::Nemesis::needs_network)) machine_.start_proxy(folder_);
  if (workload_.has_patient_clients) pool_options_.timeout = kPatientTimeout;
  pool_options_.folder = folder_;
  pool_options_.is_secure = options.security == kSecurityOn;
  for (const std::string& node : nodes_.names()) {
    endpoints_[node] = machine_.client_address(node);
    pool_options_.redis[node] = machine_.redis_address(node);
    addresses_.push_back(machine_.client_address(node));
  }
  if (options.security == kSecurityOff) return;
  std::vector<std::string> buckets;
  for (const auto& [bucket, policy] : history().setup.policies) buckets.push_back(bucket);
  security_.emplace(folder_, addresses_, buckets);
}

void Run::connect(const client::Credentials& credentials) {
  credentials_ = credentials;
  client_ = client::Client::create({.endpoints = addresses_, .credentials = credentials}).value();
}

void Run::prepare() {
  if (options_.regions > 1) injector_.set_distance(distance_in(history().setup, options_.delay_ms));
  if (pool_options_.is_secure) nodes_.configure(security_->settings("everything"));
  connect(pool_options_.is_secure ? security_->stranger() : client::Credentials());
  for (const std::string& node : nodes_.names()) nodes_.start(node);
  await_ready();
  await_recovered();
  await_format();
  make_buckets();
  pin_databases();
  if (pool_options_.is_secure) {
    security_->add_users();
    security_->require_login(true);
    connect(admin_of(folder_));
  }
  if (!e2e::eventually([this] { return can_all_vote(); }))
    throw std::runtime_error("the nodes of a new cluster do not vote about strict keys");
  if (workload::has_strict_keys(workload_))
    injector_.lose_disks_in_turn([this] { return voters(std::chrono::milliseconds(300)); });
}

std::set<std::string> Run::voters(std::chrono::milliseconds timeout) const {
  const auto none_waits = [](const client::NodeReport::Number& number) {
    return number.name == "strict_waiting" && number.value == 0;
  };
  std::set<std::string> all;
  for (const client::NodeStatus& node : client_->status(timeout))
    if (node.report.has_value() &&
        std::any_of(node.report->numbers.begin(), node.report->numbers.end(), none_waits))
      all.insert(node.id);
  return all;
}

bool Run::can_all_vote() const {
  return !workload::has_strict_keys(workload_) ||
         voters(std::chrono::seconds(5)).size() == endpoints_.size();
}

void Run::go_there_and_back(Clients& clients) {
  const Changeover changeover{*security_,
                              nodes_,
                              clients,
                              recorder_,
                              [this] { await_ready(); },
                              [this] { injector_.look_after(); }};
  clients.resume();
  changeover.go_there_and_back(options_.seconds * 1000);
  clients.pause();
  rest();
}

void Run::upgrade(Clients& clients) {
  const RollingUpgrade rolling{nodes_, *client_, recorder_, [this] { await_ready(); },
                               [this] { injector_.look_after(); }};
  const std::int64_t began_us = recorder_.now_us();
  clients.resume();
  const std::uint32_t old_format = rolling.upgrade_to(options_.binary);
  clients.pause();
  rest();
  constexpr std::uint32_t kFormatWithWholeCommands = 3;
  const char* const name = old_format < kFormatWithWholeCommands ? history::kUpgradeToWholeCommands
                                                                 : history::kLaterUpgrade;
  recorder_.add(
      history::Fault{began_us, recorder_.now_us(), name, "from " + options_.upgrade_from});
}

void Run::go() {
  prepare();
  const StallWatch watch(recorder_);
  {
    Clients clients(machine_, history().setup.places, endpoints_, pool_options_,
                    greatest_surge(options_), options_.seed, recorder_);
    injector_.on_surge(
        [&clients](std::int64_t times) { clients.surge(static_cast<std::uint32_t>(times)); });
    MembershipNemesis membership_nemesis(endpoints_, credentials_, options_.seed);
    injector_.set_membership_nemesis(&membership_nemesis);
    if (!options_.upgrade_from.empty()) upgrade(clients);
    const bool changes_over = options_.security == kThereAndBack;
    if (changes_over) go_there_and_back(clients);
    const std::int64_t total_ms = changes_over ? 0 : options_.seconds * 1000;
    for (std::int64_t done_ms = 0, round = 0; done_ms < total_ms; ++round) {
      const std::int64_t duration_ms = std::min(options_.round_seconds * 1000, total_ms - done_ms);
      chaos(clients, round, duration_ms);
      rest();
      done_ms += duration_ms;
    }
    await_expiry();
    end_watches(clients);
    streamed_ = clients.streamed();
  }
  injector_.on_surge({});
  injector_.set_membership_nemesis(nullptr);
  read_all();
  injector_.look_after();
  if (pool_options_.is_secure && history().rests.back().converged) security_->expect_closed();
  recorder_.complete();
}

// The library falls back to unary calls without an error, so a run could pass without testing streams.
void Run::expect_use_of_streams() const {
  constexpr std::uint64_t kEnoughToTell = 200;
  std::set<std::string> buckets;
  for (const workload::Mix& mix : workload_.mixes)
    if (!mix.by_redis) buckets.insert(workload::bucket_of(mix));
  const auto could_stream = static_cast<std::uint64_t>(
      std::ranges::count_if(history().operations, [&](const history::Operation& op) {
        return !op.final && op.outcome == history::Outcome::kOk && buckets.contains(op.bucket);
      }));
  if (pool_options_.unary_only || workload_.batch > 1 || could_stream < kEnoughToTell ||
      streamed_ >= could_stream / 20)
    return;
  throw std::runtime_error(absl::StrCat(
      "only ", streamed_, " of ", could_stream,
      " gRPC operations used a shared stream; if the nodes are too old for streams, pass --unary"));
}

// Each node answers and hears every other.
void Run::await_ready() {
  std::string problem;
  const bool ready = e2e::eventually([&] {
    for (const client::NodeStatus& node : client_->status(std::chrono::seconds(5))) {
      problem = absl::StrCat(node.address, ": ", node.failure);
      if (!node.report.has_value()) return false;
      for (const auto& peer : node.report->peers) {
        problem = absl::StrCat(node.id, " does not hear ", peer.id);
        if (!peer.alive) return false;
      }
    }
    return true;
  });
  if (!ready)
    throw std::runtime_error("the nodes are not ready: " + problem + "; logs are in " +
                             folder_.string());
}

// Each node of the new cluster is in sync and votes about the members: no fault hits one before.
void Run::await_recovered() {
  const auto waits = [](const client::NodeReport::Number& number) {
    return number.name == "membership_waiting" && number.value > 0;
  };
  const auto has_recovered = [&](const client::NodeStatus& node) {
    return node.report.has_value() && node.report->replicas_filling == 0 &&
           std::ranges::none_of(node.report->numbers, waits);
  };
  if (!e2e::eventually([&] {
        return std::ranges::all_of(client_->status(std::chrono::seconds(5)), has_recovered);
      }))
    throw std::runtime_error("the nodes of a new cluster do not recover; logs are in " +
                             folder_.string());
}

// A new cluster votes on the latest disk format by itself, and some guarantees begin only then.
void Run::await_format() {
  const auto has_voted = [this] {
    const auto state = client_->cluster();
    return state.ok() && state->voted_format >= state->format && disagreement_of_nodes().empty();
  };
  if (!e2e::eventually(has_voted))
    throw std::runtime_error("the new cluster does not vote on its disk format; logs are in " +
                             folder_.string());
}

void Run::make_buckets() {
  for (const workload::Mix& mix : workload_.mixes) {
    const std::string bucket = workload::bucket_of(mix);
    const std::string policy = history::is_strict(mix.policy) ? "strict"
                               : mix.by_redis                 ? "redis"
                                                              : mix.policy;
    if (bucket == "default") continue;
    const auto made = client_->create_bucket({.name = bucket,
                                              .policy = policy,
                                              .spread = mix.layout == BucketLayout::kHashed,
                                              .slots = mix.layout == BucketLayout::kSlots},
                                             std::chrono::seconds(20));
    if (!made.ok()) throw std::runtime_error("no bucket " + bucket + ": " + made.failure().message);
  }
}

void Run::pin_databases() {
  for (const auto& [bucket, region] : history().setup.pins) {
    const auto pinned = client_->pin(bucket, region);
    if (!pinned.ok())
      throw std::runtime_error(bucket + " is not pinned: " + pinned.failure().message);
    if (!e2e::eventually([this] { return disagreement_of_nodes().empty(); }))
      throw std::runtime_error("not all nodes learn that " + bucket + " is pinned");
  }
}

void Run::chaos(Clients& clients, std::int64_t round, std::int64_t duration_ms) {
  const std::vector<fault::Spell> spells =
      fault::draw(options_.nemeses, nodes_.names(),
                  options_.seed + static_cast<std::uint64_t>(round) * 1'000'003, duration_ms,
                  history().setup.places, history().setup.regions);
  std::multimap<std::int64_t, std::pair<bool, std::size_t>>
      moments;  // time; begin or end; of which
  for (std::size_t i = 0; i < spells.size(); ++i) {
    moments.emplace(spells[i].begin_ms, std::pair(true, i));
    moments.emplace(spells[i].end_ms, std::pair(false, i));
  }
  clients.resume();
  const std::int64_t began_us = recorder_.now_us();
  const auto elapsed_ms = [&] { return (recorder_.now_us() - began_us) / 1000; };
  while (elapsed_ms() < duration_ms) {
    while (!moments.empty() && moments.begin()->first <= elapsed_ms()) {
      const auto [begins, which] = moments.begin()->second;
      moments.erase(moments.begin());
      if (begins)
        injector_.begin(which, spells[which]);
      else
        injector_.end(which);
    }
    injector_.look_after();
    e2e::pause_before_next_look();
  }
  injector_.mend();
  clients.pause();
}

// How what the nodes know of the cluster differs; empty: it does not.
std::string Run::disagreement_of_nodes() const {
  std::map<std::string, client::ClusterState> states;
  for (const auto& [node, address] : endpoints_) {
    auto state = client::Client::create({.endpoints = {address}, .credentials = credentials_})
                     .value()
                     ->cluster();
    if (!state.ok()) return absl::StrCat(node, ": ", state.failure().message);
    states[node] = *std::move(state);
  }
  return disagreement(states);
}

// All replicas of all keys equal, and all nodes of one mind on who is a member, within the time that is allowed for it.
void Run::rest() {
  history::Rest rest;
  const bool reached = e2e::eventually(
      [&] {
        injector_.look_after();
        if (!injector_.all_are_members()) {
          rest.text = "not all nodes are members again";
          return false;
        }
        if (!can_all_vote()) {
          rest.text = "not all nodes vote about strict keys again";
          return false;
        }
        const auto convergence = client_->converged(std::chrono::seconds(5), true);
        rest.converged = convergence.ok() && convergence->converged;
        rest.text =
            !convergence.ok() ? convergence.failure().message
            : rest.converged
                ? ""
                : absl::StrCat("not equal after ", kConvergence.count(), " s: partitions ",
                               absl::StrJoin(convergence->partitions_behind, ","),
                               "; no answer from ", absl::StrJoin(convergence->unreachable, ","));
        if (!rest.converged) return false;
        rest.text = disagreement_of_nodes();
        rest.converged = rest.text.empty();
        return rest.converged;
      },
      kConvergence);
  if (reached) injector_.all_equal();
  rest.converged = reached;
  rest.at_us = recorder_.now_us();
  recorder_.add(std::move(rest));
}

// All that was written has been told when the mark is, which every node takes after everything else.
void Run::end_watches(Clients& clients) {
  if (history().setup.watched.empty()) return;
  for (const std::string& bucket : history().setup.watched)
    for (const std::string& key : Followers::mark(workload_.watches_cluster)) {
      const bool is_put = e2e::eventually([&] {
        injector_.look_after();
        return client_->put(key, "", {.bucket = bucket, .level = client::Level::kAll}).ok();
      });
      if (!is_put) throw std::runtime_error("no node takes the mark at the end of watches");
    }
  clients.await_followers();
}

// What was put for a time is gone, so that all nodes show the same whenever they are asked.
void Run::await_expiry() {
  constexpr std::int64_t kTakenAndShownLateUs = 3'000'000;
  std::int64_t gone_us = 0;
  for (const history::Operation& op : history().operations)
    if (op.ttl_us > 0) gone_us = std::max(gone_us, op.end_us + op.ttl_us + kTakenAndShownLateUs);
  e2e::eventually([&] {
    injector_.look_after();
    return recorder_.now_us() >= gone_us;
  });
}

// Where replicas have not become equal, which is a violation already, each read may take its whole deadline: some must do then.
void Run::read_all() {
  constexpr std::size_t kPage = 200;
  constexpr std::int64_t kSomeUs = 60'000'000;
  const bool equal = !history().rests.empty() && history().rests.back().converged;
  const std::int64_t until_us = recorder_.now_us() + kSomeUs;
  std::map<std::string, std::set<std::string>> keys;  // by bucket
  for (const history::Operation& op : history().operations) keys[op.bucket].insert(op.key);
  Session session(endpoints_, pool_options_.redis, pool_options_.clients, pool_options_.timeout,
                  folder_, recorder_);
  SharedClients shared(folder_, pool_options_.unary_only);
  session.connect(shared, pool_options_.is_secure);
  for (const std::string& node : nodes_.names())
    for (const workload::Mix& mix : workload_.mixes) {
      // Without audits, commands and locks are judged by their answers alone.
      if (mix.weights.command + mix.weights.lock > 0 && mix.weights.query == 0) continue;
      const auto& all = keys[workload::bucket_of(mix)];
      for (auto it = all.begin(); it != all.end() && (equal || recorder_.now_us() < until_us);) {
        std::vector<std::string> page;
        for (; it != all.end() && page.size() < kPage; ++it) page.push_back(*it);
        session.read_in_the_end(node, mix, page);
      }
    }
}

fs::path default_folder(const RunOptions& options) {
  const std::string nemeses =
      options.nemeses.empty() ? "none" : absl::StrJoin(options.nemeses, "+");
  return fs::read_symlink("/proc/self/exe").parent_path().parent_path() / "jepsen" /
         absl::StrCat(options.workload, "-", nemeses, "-", options.seed,
                      options.regions > 1 ? absl::StrCat("-regions", options.regions) : "");
}

RunResult judge(const history::History& history, std::uint64_t streamed, const fs::path& folder) {
  const check::Verdict verdict = check::check(history);
  RunResult result{.good = verdict.good() && history.complete, .faults = history.faults.size()};
  std::uint64_t reads_in_the_end = 0;
  for (const history::Operation& op : history.operations) {
    if (op.final) {
      ++reads_in_the_end;
    } else {
      ++(op.outcome == history::Outcome::kOk || op.unmet ? result.acknowledged
         : op.outcome == history::Outcome::kUnknown      ? result.unknown
                                                         : result.refused);
    }
  }
  result.text = absl::StrFormat(
      "%s: %s with %s, seed %d%s: %d ok, %d refused, %d unknown, %d faults, %d reads in the "
      "end, %d on streams\n%s",
      result.good ? "good" : "VIOLATED", history.setup.workload,
      history.setup.nemeses.empty() ? "no nemesis" : absl::StrJoin(history.setup.nemeses, ","),
      history.setup.seed,
      absl::StrCat(history.setup.regions.empty()
                       ? ""
                       : absl::StrCat(", ", history.setup.replicas_in.size(), " regions"),
                   history.setup.security.empty() ? "" : ", security " + history.setup.security),
      result.acknowledged, result.refused, result.unknown, result.faults, reads_in_the_end,
      streamed, check::to_text(verdict));
  e2e::write_file(folder / "verdict.txt", result.text);
  e2e::write_file(folder / "plot.svg", plot(history));
  nlohmann::json summary = {{"good", result.good},       {"acknowledged", result.acknowledged},
                            {"refused", result.refused}, {"unknown", result.unknown},
                            {"faults", result.faults},   {"violated", nlohmann::json::array()}};
  summary["streamed"] = streamed;
  for (const auto& [demand, found] : verdict.found())
    summary["violated"].push_back(check::name_of(demand));
  e2e::write_file(folder / "summary.json", summary.dump(2) + "\n");
  return result;
}

// What this machine cannot do for these nemeses; empty if it can. `isolated`: with namespaces.
std::string missing_for(const RunOptions& options, bool isolated) {
  if (options.regions > 1 && !isolated) return "regions need networks of their own: run it as root";
  if (options.regions > 1 && !network::why_no_tap().empty())
    return absl::StrCat("regions need a switch: ", network::why_no_tap());
  for (const std::string& name : options.nemeses) {
    const fault::Nemesis& nemesis = *fault::find(name);
    if (options.nodes < nemesis.least_nodes)
      return absl::StrCat("nemesis ", name, " needs at least ", nemesis.least_nodes,
                          " nodes: --nodes 5");
    if (needs_root(nemesis) && !isolated)
      return absl::StrCat("nemesis ", name, " needs ", nemesis.needs_network ? "networks" : "disks",
                          " of its own: run it as root");
    if (isolated && nemesis.needs_network && !network::why_no_tap().empty())
      return absl::StrCat("nemesis ", name, " needs a switch: ", network::why_no_tap());
    if (nemesis.needs_fake_clocks && fake_clock_library().empty())
      return absl::StrCat("nemesis ", name,
                          " needs the package libfaketime: scripts/setup installs it");
  }
  return "";
}

// Whether to stay out of namespaces even if they are available. Inside them only the switch can cut links.
bool prefers_proxy(const RunOptions& options) {
  const char* const asked = std::getenv("KV_CLUSTER_NETWORK");
  const bool is_asked = asked != nullptr && std::string(asked) == "proxy";
  const bool lacks_switch =
      some(options, &fault::Nemesis::needs_network) && !network::why_no_tap().empty();
  return (is_asked || lacks_switch) && missing_for(options, false).empty();
}

}  // namespace

RunResult run(const RunOptions& options) {
  // A node that stops waits for its idle clients to notice, which gRPC lets them do every 5 s.
  if (options.security == kThereAndBack || !options.upgrade_from.empty())
    setenv("GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS", "50", 1);
  const bool isolated = !prefers_proxy(options) && enter_namespaces().empty();
  const std::string missing = missing_for(options, isolated);
  if (!missing.empty()) throw NotPossible(missing);
  const fs::path folder =
      fs::absolute(options.folder.empty() ? default_folder(options) : options.folder);
  if (fs::exists(folder) && !fs::is_empty(folder) && !fs::exists(folder / "history.jsonl"))
    throw std::runtime_error(folder.string() +
                             " holds something other than a run's results; name another folder");
  fs::remove_all(folder);
  fs::create_directories(folder);
  Run run(options, folder, isolated);
  try {
    run.go();
  } catch (...) {
    if (!options.keep_data) run.remove_data();
    throw;
  }
  RunResult result = judge(run.history(), run.streamed(), folder);
  if (!options.keep_data) run.remove_data();
  if (result.good) run.expect_use_of_streams();
  absl::StrAppend(&result.text, "results: ", folder.string(), "\n");
  return result;
}

}  // namespace kv::jepsen
