#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "client/cli/commands/advice.h"
#include "client/cli/commands/cluster/cluster_scale.h"
#include "client/cli/commands/cluster/health.h"
#include "client/cli/commands/cluster/kubernetes/controller.h"
#include "client/cli/commands/cluster/probes.h"
#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/text/human.h"

namespace kv::cli {
namespace {

Json state_json(const client::ClusterState& state) {
  Json json = {{"cluster", state.cluster},
               {"version", state.version},
               {"partitions", state.partitions},
               {"replicas", state.replicas},
               {"format", state.format},
               {"voted_format", state.voted_format},
               {"generation", state.generation},
               {"pins", state.pins},
               {"members", Json::array()},
               {"plan",
                {{"state", state.plan},
                 {"adds", state.adds},
                 {"removes", state.removes},
                 {"copies", state.copies},
                 {"copies_done", state.copies_done},
                 {"copy_bytes", state.copy_bytes},
                 {"began_ms", state.began_ms},
                 {"ended_ms", state.ended_ms},
                 {"left_ms", state.left.count()},
                 {"waits_for", state.waits_for}}},
               {"warnings", state.warnings}};
  for (const client::ClusterState::Member& member : state.members)
    json["members"].push_back({{"id", member.id},
                               {"address", member.client_address},
                               {"zone", member.zone},
                               {"region", member.region},
                               {"region_after", member.region_after},
                               {"state", member.state},
                               {"replicas", member.replicas},
                               {"replicas_after", member.replicas_after},
                               {"reachable", member.is_reachable}});
  return json;
}

bool shows_region(const client::ClusterState::Member& member) {
  return !member.region.empty() || !member.region_after.empty();
}

// "eu", or "none -> eu" while a plan waits.
std::string region_text(const client::ClusterState::Member& member) {
  const auto shown = [](const std::string& region) { return region.empty() ? "none" : region; };
  if (member.region == member.region_after) return shown(member.region);
  return absl::StrCat(shown(member.region), " -> ", shown(member.region_after));
}

std::string pins_text(const client::ClusterState& state) {
  if (state.pins.empty()) return "";
  return absl::StrCat("Pinned: ", absl::StrJoin(state.pins, ", ", absl::PairFormatter(" to ")),
                      "\n");
}

std::string change_text(const client::ClusterState& state) {
  std::vector<std::string> parts;
  if (!state.adds.empty()) parts.push_back("adds " + absl::StrJoin(state.adds, ", "));
  if (!state.removes.empty()) parts.push_back("removes " + absl::StrJoin(state.removes, ", "));
  const bool has_regions = std::ranges::any_of(state.members, shows_region);
  return parts.empty() ? (has_regions ? "changes regions or replicas" : "changes replicas")
                       : absl::StrJoin(parts, " and ");
}

std::string bytes_text(const client::ClusterState& state, std::uint64_t copies) {
  return state.copy_bytes * copies == 0
             ? ""
             : absl::StrCat(", about ", human_bytes(copies * state.copy_bytes));
}

// "running: adds n4; 12 of 48 replicas copied, about 3.1 MiB; 10 s left"
std::string plan_text(const client::ClusterState& state) {
  if (state.plan == "none") return "";
  std::string text = absl::StrCat("The plan that ", change_text(state), " is ", state.plan, ": ");
  if (state.plan == "planned")
    absl::StrAppend(&text, state.copies, " replicas will be copied",
                    bytes_text(state, state.copies), ". To begin: kv cluster commit --version ",
                    state.version);
  else if (state.plan == "aborted" && state.began_ms == 0)
    return text + "it had not begun\n";
  else
    absl::StrAppend(&text, state.copies_done, " of ", state.copies, " replicas copied",
                    bytes_text(state, state.copies_done));
  if (state.plan == "running" && state.left.count() > 0)
    absl::StrAppend(&text, ", about ", human_duration(state.left), " left");
  if (state.ended_ms > 0)
    absl::StrAppend(&text, " in ",
                    human_duration(std::chrono::milliseconds(state.ended_ms - state.began_ms)));
  if (!state.waits_for.empty())
    absl::StrAppend(&text, ". It waits for ", absl::StrJoin(state.waits_for, ", "));
  return text + "\n";
}

std::string state_of(const client::ClusterState::Member& member) {
  if (member.is_reachable) return member.state;
  return member.state + (member.state == "joins" ? ", not connected yet" : ", unreachable");
}

std::string state_text(const client::ClusterState& state) {
  const bool has_regions = std::ranges::any_of(state.members, shows_region);
  const auto with = [&](std::string region, std::vector<std::string> row) {
    if (has_regions) row.insert(row.begin() + 2, std::move(region));
    return row;
  };
  Table table(with("REGION", {"NODE", "ADDRESS", "ZONE", "STATE", "REPLICAS", "AFTER"}));
  for (const client::ClusterState::Member& member : state.members)
    table.add(with(
        region_text(member),
        {member.id, member.client_address, member.zone.empty() ? "-" : member.zone,
         state_of(member), absl::StrCat(member.replicas), absl::StrCat(member.replicas_after)}));
  return absl::StrCat("Version ", state.version, " of cluster ", state.cluster, ": ",
                      state.partitions, " partitions, ", state.replicas,
                      " replicas wished for, disk format ", state.format, "\n", table.take(),
                      pins_text(state), plan_text(state));
}

// For what is asked beside the change: a node that hangs is not to hold it up.
std::chrono::milliseconds aside(const Options& options) {
  return std::min<std::chrono::milliseconds>(options.timeout, std::chrono::seconds(2));
}

// Members whose replicas do not count once `lost` are given up: these, those given up before, and those that are being rebuilt.
std::vector<client::ClusterState::Member> without_data(const client::ClusterState& state,
                                                       const ClusterFacts& facts,
                                                       const std::vector<std::string>& lost) {
  std::vector<client::ClusterState::Member> found;
  for (const client::ClusterState::Member& member : state.members) {
    const auto node = std::ranges::find(facts.nodes, member.id, &ClusterFacts::Node::name);
    // While a plan runs, it is the new replicas that fill.
    const bool is_rebuilt = node != facts.nodes.end() && state.plan != "running" &&
                            node->replicas_filling + node->replicas_damaged > 0;
    const bool is_lost = member.state == "lost" || std::ranges::count(lost, member.id) > 0;
    if (member.replicas > 0 && (is_lost || is_rebuilt)) found.push_back(member);
  }
  return found;
}

// Empty: every write that a majority has acknowledged is on a node that stays.
std::string loss_warning(const client::ClusterState& state,
                         const std::vector<client::ClusterState::Member>& gone,
                         const std::set<std::uint64_t>& replica_counts) {
  std::set<std::string> zones;
  for (const auto& member : state.members)
    if (member.replicas > 0) zones.insert(member.zone.empty() ? "node " + member.id : member.zone);
  std::set<std::string> zones_gone;
  std::vector<std::string> ids;
  for (const auto& member : gone) {
    zones_gone.insert(member.zone.empty() ? "node " + member.id : member.zone);
    ids.push_back(member.id);
  }
  const bool has_regions = std::ranges::any_of(state.members, shows_region);
  for (const std::uint64_t n : replica_counts) {
    // With enough zones, none has two replicas of a key, unless its region has too few.
    const std::uint64_t most = zones.size() >= n && !has_regions ? zones_gone.size() : gone.size();
    if (2 * most > n)
      return absl::StrCat(
          absl::StrJoin(ids, " and "), " may have held ", std::min(most, n), " of the ", n,
          " replicas of some keys. Acknowledged writes that no other node has are lost, also of "
          "strict keys: counters and fencing tokens may repeat, and a held lock may be given out. "
          "Bring a node back with its disk if you can");
  }
  return "";
}

// The chart's hook gets these variables from the ConfigMaps of the installed release, if any.
bool is_founded_by_environment() {
  const char* const founders = std::getenv("DUNLIN_FOUNDERS");
  return std::getenv("DUNLIN_PEERS") != nullptr &&
         (founders == nullptr || std::string(founders) == "0");
}

class ClusterCommand : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags
        .choice("ACTION", action_,
                names({"status", "plan", "commit", "abort", "safe-to-stop", "upgrade", "pin",
                       "unpin", "recover", "scale", "control"}),
                "What to do")
        .required();
    flags.text("NAME", "", name_,
               "For safe-to-stop: a node [$DUNLIN_NODE]. For pin and unpin: a Redis database. For "
               "scale and control: a group");
    flags.text("REGION", "", region_, "For pin");
    flags.repeated("--add", "ID=HOST:PORT", adds_,
                   "For plan: a node that runs, and its address for clients; may be repeated");
    flags.repeated("--remove", "ID", plan_.remove, "For plan: a member; may be repeated");
    flags.repeated("--region", "ID=REGION", regions_,
                   "For plan: the region of a member, or of a node that is added; may be repeated");
    flags.number("--replicas", replicas_, 1, 9, "For plan: replicas of each key from then on");
    flags.number("--version", version_, 1, UINT64_MAX, "For commit: the one that has the plan");
    flags.repeated("--lost", "ID", lost_,
                   "For commit: a node that the plan removes, or that a running plan waits for, "
                   "and that will not return; may be repeated");
    flags.repeated("--without", "REGION", without_,
                   "For recover: a region that will not return; may be repeated");
    flags.on("--dry-run", is_dry_run_, "For recover: say what may be lost, and change nothing");
    flags.number("--nodes", nodes_, 1, 1024, "For scale: how many the group is to have");
    flags.text("--domain", "DOMAIN", domain_, "For scale: a new node answers at ID.DOMAIN:7101");
    flags.choice("--only", only_, names({"remove", "add"}), "For scale: one half of it");
    flags.number("--region-replicas", region_replicas_, 1, 9,
                 "For scale: further replicas of each key, if the group has no member yet");
    flags.on("--if-founded", if_founded_,
             "For scale: do nothing if DUNLIN_PEERS is unset, or DUNLIN_FOUNDERS is above 0");
    flags.text("--revision", "TEXT", revision_, "For control: the StatefulSet's dunlin/revision");
    flags.on("--wait", waits_,
             "For safe-to-stop: ask again until it is safe, or the node has ended");
    flags.text("--while-resolves", "HOST", while_resolves_,
               "With --wait or scale: give up once DNS says that this name does not exist");
    flags.on("--yes", is_sure_, "With --lost or recover: do not ask, also on a terminal");
  }

  absl::Status check(const Options&) override {
    // A container has no shell, and Kubernetes expands no variable in the command of a hook.
    const char* const own = std::getenv("DUNLIN_NODE");
    if (action_ == "safe-to-stop" && name_.empty() && own != nullptr) name_ = own;
    const bool plans = action_ == "plan";
    const bool commits = action_ == "commit";
    if (const absl::Status names = check_names(); !names.ok()) return names;
    if (const absl::Status scaling = check_scaling(); !scaling.ok()) return scaling;
    if (waits_ && action_ != "safe-to-stop")
      return absl::InvalidArgumentError("--wait goes with cluster safe-to-stop only");
    if (!waits_ && action_ != "scale" && !while_resolves_.empty())
      return absl::InvalidArgumentError("--while-resolves goes with --wait and cluster scale only");
    const bool recovers = action_ == "recover";
    if (recovers == without_.empty() || (!recovers && is_dry_run_))
      return absl::InvalidArgumentError(
          recovers ? "cluster recover takes --without REGION"
                   : "--without and --dry-run go with cluster recover only");
    const bool has_plan =
        !adds_.empty() || !plan_.remove.empty() || !regions_.empty() || replicas_ > 0;
    if (plans != has_plan)
      return absl::InvalidArgumentError(
          plans ? "cluster plan takes --add, --remove, --region or --replicas"
                : "--add, --remove, --region and --replicas go with cluster plan only");
    if (commits != (version_ > 0) || (!commits && !lost_.empty()))
      return absl::InvalidArgumentError(
          commits ? "cluster commit takes --version, as cluster plan has shown it"
                  : "--version and --lost go with cluster commit only");
    plan_.replicas = static_cast<std::uint32_t>(replicas_);
    for (const std::string& text : adds_) {
      const std::pair<std::string, std::string> add = absl::StrSplit(text, absl::MaxSplits('=', 1));
      if (add.first.empty() || add.second.empty())
        return absl::InvalidArgumentError(
            absl::StrCat("--add ", text, ": expected ID=HOST:PORT, as in n4=127.0.0.1:7104"));
      plan_.add.push_back({.id = add.first, .address = add.second});
    }
    for (const std::string& text : regions_) {
      const std::size_t equals = text.find('=');
      if (equals == 0 || equals == std::string::npos ||
          !plan_.regions.emplace(text.substr(0, equals), text.substr(equals + 1)).second)
        return absl::InvalidArgumentError(absl::StrCat(
            "--region ", text, ": expected ID=REGION, as in n1=eu, once for each node"));
    }
    return absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    if (action_ == "safe-to-stop")
      return waits_ ? await_safe(options, client, console) : advise(options, client, console);
    if (action_ == "control") return kubernetes::control(scaling(), revision_, options, console);
    if (if_founded_ && !is_founded_by_environment()) {
      console.err << remark_line("there is no cluster to scale yet", options.output);
      return kOk;
    }
    const bool changes = action_ != "status" && !is_dry_run_;
    if (action_ == "recover" && !is_dry_run_)
      if (const ExitCode code = confirm_recovery(options, client, console); code != kOk)
        return code;
    if (!lost_.empty())
      if (const ExitCode code = confirm_loss(options, client, console); code != kOk) return code;
    const auto state = action_ == "scale" ? scale(scaling(), while_resolves_, options, console)
                                          : request(client, options.timeout);
    if (!state.ok()) {
      client::Failure failure = state.failure();
      if (changes && failure.code == absl::StatusCode::kDeadlineExceeded)
        if (const std::string votes = advice_on_votes(facts_of(client.status(aside(options))));
            !votes.empty())
          absl::StrAppend(&failure.message, "; ", votes);
      return report(failure, changes, options.output, console);
    }
    client::ClusterState shown = *state;
    if (action_ == "commit")
      for (std::string& warning : rejoin_warnings(client.status(aside(options))))
        shown.warnings.push_back(std::move(warning));
    console.out << (options.output == OutputFormat::kJson ? to_line(state_json(shown))
                                                          : state_text(shown));
    if (options.output != OutputFormat::kJson)
      for (const std::string& warning : shown.warnings) console.err << "kv: " << warning << "\n";
    return finish_output(kOk, options.output, console);
  }

 private:
  absl::Status check_names() const {
    const std::size_t given = (name_.empty() ? 0U : 1U) + (region_.empty() ? 0U : 1U);
    const auto takes = [&](std::size_t count, const char* what) {
      if (given == count && (count == 0 || !name_.empty())) return absl::OkStatus();
      return absl::InvalidArgumentError(absl::StrCat("cluster ", action_, " takes ", what));
    };
    if (action_ == "safe-to-stop") return takes(1, "a NODE");
    if (action_ == "pin") return takes(2, "a BUCKET and a REGION, as in: pin redis0 eu");
    if (action_ == "unpin") return takes(1, "a BUCKET");
    if (action_ == "scale") return takes(1, "a GROUP, as in: scale dunlin --nodes 5");
    if (action_ == "control") return takes(1, "a GROUP, the name of a StatefulSet");
    return takes(0, "no further argument");
  }

  absl::Status check_scaling() const {
    if ((action_ == "control") == revision_.empty())
      return absl::InvalidArgumentError(revision_.empty()
                                            ? "cluster control takes --revision"
                                            : "--revision goes with cluster control only");
    if (action_ != "scale" && (if_founded_ || !only_.empty()))
      return absl::InvalidArgumentError("--only and --if-founded go with cluster scale only");
    if (action_ != "scale" && action_ != "control")
      return nodes_ + region_replicas_ == 0 && domain_.empty()
                 ? absl::OkStatus()
                 : absl::InvalidArgumentError(
                       "--nodes, --domain and --region-replicas go with cluster control and scale "
                       "only");
    if (nodes_ == 0)
      return absl::InvalidArgumentError(absl::StrCat("cluster ", action_, " takes --nodes N"));
    const auto fits = [](unsigned char c) {
      return absl::ascii_isalnum(c) || c == '-' || c == '.';
    };
    for (const std::string& part : {name_, domain_})
      if (!std::ranges::all_of(part, fits))
        return absl::InvalidArgumentError(absl::StrCat(
            part, ": expected a part of a host name, with letters, digits, \"-\" and \".\""));
    return absl::OkStatus();
  }

  Scaling scaling() const {
    return {.group = name_,
            .nodes = static_cast<std::uint32_t>(nodes_),
            .domain = domain_,
            .removes = only_ != "add",
            .adds = only_ != "remove",
            .region_replicas = static_cast<std::uint32_t>(region_replicas_)};
  }

  client::Result<client::ClusterState> request(client::Client& client,
                                               std::chrono::milliseconds timeout) const {
    if (action_ == "plan") return client.plan_change(plan_, timeout);
    if (action_ == "commit") return client.commit_change(version_, lost_, timeout);
    if (action_ == "upgrade") return client.upgrade_format(timeout);
    if (action_ == "abort") return client.abort_change(timeout);
    if (action_ == "pin" || action_ == "unpin") return client.pin(name_, region_, timeout);
    if (is_dry_run_) return client.preview_recovery(without_, timeout);
    if (action_ == "recover") return client.recover(without_, timeout);
    return client.cluster(timeout);
  }

  ExitCode confirm_recovery(const Options& options, client::Client& client,
                            Console& console) const {
    const auto preview = client.preview_recovery(without_, options.timeout);
    if (!preview.ok()) return report(preview.failure(), true, options.output, console);
    for (const std::string& warning : preview->warnings)
      console.err << remark_line(warning, options.output);
    if (is_sure_ || !has_person(console) ||
        is_confirmed(absl::StrCat("Give up ", absl::StrJoin(without_, " and "), "?"), console))
      return kOk;
    console.err << "nothing was given up\n";
    return kRefused;
  }

  ExitCode confirm_loss(const Options& options, client::Client& client, Console& console) const {
    const ClusterFacts facts = facts_of(client.status(aside(options)));
    const auto buckets = client.buckets(aside(options));
    const auto state = client.cluster(options.timeout);
    if (!state.ok()) return report(state.failure(), true, options.output, console);
    std::set<std::uint64_t> replica_counts{facts.replicas};
    if (buckets.ok())
      for (const client::Bucket& bucket : *buckets)
        if (bucket.n > 0) replica_counts.insert(bucket.n);
    const std::string warning =
        loss_warning(*state, without_data(*state, facts, lost_), replica_counts);
    if (warning.empty()) return kOk;
    console.err << remark_line(warning, options.output);
    if (is_sure_ || !has_person(console) ||
        is_confirmed(absl::StrCat("Give up ", absl::StrJoin(lost_, " and "), "?"), console))
      return kOk;
    console.err << "nothing was committed\n";
    return kRefused;
  }

  ExitCode advise(const Options& options, client::Client& client, Console& console) const {
    const auto advice = client.safe_to_stop(name_, options.level, options.timeout);
    if (!advice.ok()) return report(advice.failure(), false, options.output, console);
    if (options.output == OutputFormat::kJson)
      console.out << to_line(Json{{"safe", advice->is_safe},
                                  {"partitions", advice->partitions},
                                  {"membership_waiting", advice->membership_waiting}});
    else if (advice->is_safe)
      console.err << name_ << " can be stopped: enough others have all that it has\n";
    else if (advice->partitions == 0)
      console.err << "kv: " << absl::StrJoin(advice->membership_waiting, " and ")
                  << " cannot vote on changes of the members yet, and may need " << name_
                  << " to recover: see `kv status`\n";
    else
      console.err << "kv: without " << name_ << " there would be too few replicas of "
                  << advice->partitions << " partitions\n";
    return finish_output(advice->is_safe ? kOk : kTimedOut, options.output, console);
  }

  // Returns true if the node's port is closed, or if a node answers and knows no such member. How
  // a request has failed proves nothing: gRPC also fails at once after a stall has ended a connection.
  bool has_node_ended(const Options& options, client::Client& client) const {
    const std::vector<client::NodeStatus> nodes = client.status(aside(options));
    const auto node = std::ranges::find(nodes, name_, &client::NodeStatus::id);
    if (node != nodes.end()) return is_port_closed(node->address);
    return std::ranges::any_of(nodes, [](const auto& each) { return each.report.has_value(); }) ||
           std::ranges::all_of(options.endpoints, is_port_closed);
  }

  ExitCode await_safe(const Options& options, client::Client& client, Console& console) const {
    constexpr int kMostFailures = 3;  // in a row
    for (int failures = 0;;) {
      const ExitCode code = advise(options, client, console);
      if (code == kOk) return code;
      const bool is_futile = code == kNotAllowed ||
                             look_up(while_resolves_) == NameLookup::kNoSuchName ||
                             (code != kTimedOut && has_node_ended(options, client));
      failures = is_futile ? failures + 1 : 0;
      if (failures == kMostFailures) return code;
      std::this_thread::sleep_for(std::chrono::seconds(1));
    }
  }

  std::string action_;
  std::string name_;
  std::string region_;
  std::vector<std::string> regions_;
  std::vector<std::string> without_;
  bool is_dry_run_ = false;
  std::vector<std::string> adds_;
  client::ClusterPlan plan_;
  std::uint64_t replicas_ = 0;
  std::uint64_t version_ = 0;
  std::vector<std::string> lost_;
  bool is_sure_ = false;
  bool waits_ = false;
  std::string while_resolves_;
  std::uint64_t nodes_ = 0;
  std::uint64_t region_replicas_ = 0;
  std::string domain_;
  std::string only_;
  bool if_founded_ = false;
  std::string revision_;
};

}  // namespace

CommandEntry cluster_command() {
  constexpr const char* kHelp = R"help(
  status        who is in the cluster, and how far the last change is
  plan          stores a change and shows what it would do; moves nothing
  commit        begins the planned change. Exit code 8 if somebody else has
                changed the cluster since: look at it, and plan again. With
                --lost while a change runs: it continues without that node. Warns
                if the lost nodes may have held a majority of a key's replicas,
                and then asks on a terminal
  abort         back to how it was, as long as no new replica is read from
  scale         stores --nodes as the desired number of a group, and plans and
                commits until GROUP-0, GROUP-1, ... are its members. Waits without
                a limit, and never gives a node up. Exit code 8 if another number
                is stored meanwhile. --only remove needs no new node to run yet;
                --only add stores nothing, and adds once the number is stored
  control       the controller that the Helm chart runs: adds new pods as scale
                does, grows their volumes, and updates them when that is safe
  safe-to-stop  exit code 0 if enough other nodes have all that the node has,
                clients at --level would not miss it, and the others can vote on
                changes of the members; 9 if not within --timeout
  upgrade       after all nodes run this release: they write the latest disk
                format. Older releases can then neither open the data nor join,
                and this cannot be undone. Exit code 5 if a member is down or
                runs an older release; 0 also if it was done before
  pin           gives a Redis database one primary, in that region, for job
                queues and locks; also moves a pin
  unpin         the database has a primary in each region again
  recover       gives up lost regions, which cannot be undone. Says what may be
                lost, and asks on a terminal. Without a majority, all other
                nodes must be connected

Exit code 6: no majority has agreed in time, and the change may still be made.
All nodes keep serving meanwhile. docs/operating.md shows how to grow a cluster,
shrink it and replace a node.

Examples
  kv cluster plan --add n4=127.0.0.1:7104 --remove n2
  kv cluster commit --version 8
  kv cluster plan --region n1=eu --region n2=eu --region n3=us
  kv cluster scale dunlin --nodes 5 --domain example.com
  kv cluster pin redis1 eu
  kv cluster recover --without us
  kv cluster safe-to-stop n1 --timeout 60s && systemctl restart kvnode
)help";
  return {"cluster", "Change nodes and regions; upgrade the format", kHelp,
          make_command<ClusterCommand>};
}

}  // namespace kv::cli
