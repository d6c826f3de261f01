#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <map>
#include <tuple>

#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/text/human.h"
#include "kv/codec.h"
#include "proto/shared/policies.h"

namespace kv::cli {
namespace {

using client::Explanation;

Json dots_json(const std::vector<client::Dot>& dots) {
  Json json = Json::array();
  for (const client::Dot& dot : dots) json.push_back(client::format_dot(dot));
  return json;
}

std::string dots_text(const std::vector<client::Dot>& dots) {
  std::vector<std::string> texts;
  texts.reserve(dots.size());
  for (const client::Dot& dot : dots) texts.push_back(client::format_dot(dot));
  return texts.empty() ? "-" : absl::StrJoin(texts, ", ");
}

// What a reader who hears all these replicas is shown: of the versions that none of them knows to be gone, those that a
// policy would choose.
std::vector<client::Dot> winners_of(const Explanation& explanation) {
  std::map<client::Dot, std::uint64_t, bool (*)(const client::Dot&, const client::Dot&)> alive(
      [](const client::Dot& a, const client::Dot& b) {
        return std::tie(a.actor, a.counter) < std::tie(b.actor, b.counter);
      });
  const auto contains = [](const std::vector<client::Dot>& dots, const client::Dot& dot) {
    return std::find(dots.begin(), dots.end(), dot) != dots.end();
  };
  const auto gone_at = [&](const Explanation::Replica& replica, const client::Dot& dot) {
    return replica.reached && !contains(replica.lacks, dot) &&
           std::none_of(replica.versions.begin(), replica.versions.end(),
                        [&](const Explanation::Version& version) { return version.dot == dot; });
  };
  for (const Explanation::Replica& holder : explanation.replicas)
    for (const Explanation::Version& version : holder.versions)
      if (contains(holder.shown, version.dot) || policy_named(explanation.policy).adds)
        if (std::none_of(explanation.replicas.begin(), explanation.replicas.end(),
                         [&](const auto& replica) { return gone_at(replica, version.dot); }))
          alive[version.dot] = version.hlc;
  std::vector<client::Dot> winners;
  winners.reserve(alive.size());
  for (const auto& [dot, hlc] : alive) winners.push_back(dot);
  const auto by_time = [&](const client::Dot& a, const client::Dot& b) {
    return std::make_tuple(alive[a], a.actor, a.counter) <
           std::make_tuple(alive[b], b.actor, b.counter);
  };
  if (winners.empty()) return winners;
  const PolicyEntry policy = policy_named(explanation.policy);
  if (policy.is_ordered) return {*std::max_element(winners.begin(), winners.end(), by_time)};
  if (policy.first_wins) return {*std::min_element(winners.begin(), winners.end(), by_time)};
  return winners;
}

Json explanation_json(const std::string& key, const Options& options,
                      const Explanation& explanation) {
  Json json;
  add_bytes(json, "key", key, options.base64);
  json["policy"] = explanation.policy;
  json["partition"] = explanation.partition;
  json["replicas"] = Json::array();
  for (const Explanation::Replica& replica : explanation.replicas) {
    Json one;
    one["node"] = replica.node;
    one["state"] = replica.reached ? "alive" : "unreachable";
    if (!replica.failure.empty()) one["error"] = replica.failure;
    if (replica.reached) {
      one["clock_covers_all"] = replica.clock_covers_all;
      one["lacks"] = dots_json(replica.lacks);
      one["context_dots"] = replica.context_dots;
      one["versions"] = Json::array();
      for (const Explanation::Version& version : replica.versions) {
        Json each;
        each["dot"] = client::format_dot(version.dot);
        each["hlc"] = version.hlc;
        if (version.value.has_value())
          add_bytes(each, "value", *version.value, options.base64);
        else
          each["marker"] = true;
        if (version.expires_ms > 0) each["expires_ms"] = version.expires_ms;
        one["versions"].push_back(std::move(each));
      }
    }
    json["replicas"].push_back(std::move(one));
  }
  json["winners"] = dots_json(winners_of(explanation));
  json["why"] = std::string(policy_named(explanation.policy).why);
  return json;
}

std::string time_text(std::uint64_t hlc) { return absl::StrCat(hlc >> 16, ".", hlc & 0xffff); }

void print_explanation(const Options& options, const Explanation& explanation, Console& console) {
  Table table({"NODE", "DOT", "TIME (MS)", "VALUE", "LACKS"});
  for (const Explanation::Replica& replica : explanation.replicas) {
    const std::string lacks = dots_text(replica.lacks);
    if (!replica.reached)
      table.add({replica.node, "unreachable"});
    else if (replica.versions.empty())
      table.add({replica.node, "-", "-", "nothing", lacks});
    for (const Explanation::Version& version : replica.versions)
      table.add({replica.node, client::format_dot(version.dot), time_text(version.hlc),
                 version.value.has_value() ? shown(*version.value, options.base64) : "(a delete)",
                 lacks});
  }
  const std::vector<client::Dot> winners = winners_of(explanation);
  const bool all_reached = std::all_of(explanation.replicas.begin(), explanation.replicas.end(),
                                       [](const auto& replica) { return replica.reached; });
  console.out << "partition " << explanation.partition << ", policy " << explanation.policy << "\n"
              << table.take()
              << (winners.empty()
                      ? std::string("A reader is shown nothing: no version is left.\n")
                      : absl::StrCat("A reader of all ", all_reached ? "of them" : "that answered",
                                     " is shown ", dots_text(winners), ": ",
                                     std::string(policy_named(explanation.policy).why), ".\n"));
}

class Explain : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.key(key_);
    flags.base64("The key is given, and values are printed, as base64");
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    const auto explanation = client.explain(key_, read_options(options));
    if (!explanation.ok()) return report(explanation.failure(), false, options.output, console);
    if (options.output == OutputFormat::kJson)
      console.out << to_line(explanation_json(key_, options, *explanation));
    else
      print_explanation(options, *explanation, console);
    return finish_output(kOk, options.output, console);
  }

 private:
  std::string key_;
};

}  // namespace

CommandEntry explain_command() {
  constexpr const char* kHelp = R"help(
Asks every replica of the key for its own account: the versions that it holds,
with their dots and times, and which of the others' versions it has not
processed yet. Then prints what a reader who asks all replicas gets, and why.

With -o json: key, policy, partition, replicas[], each with node, state, error
(why it did not answer), clock_covers_all, lacks[], context_dots, versions[]
(dot, hlc, value or marker);
winners[], why. hlc holds 48 bits of milliseconds, then 16 bits of a counter.

Examples
  kv explain user:1
  kv --bucket carts explain cart:1 -o json
)help";
  return {"explain", "Show what each replica of a key holds, and why", kHelp,
          make_command<Explain>};
}

}  // namespace kv::cli
