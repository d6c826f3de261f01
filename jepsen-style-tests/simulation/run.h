// Carries out a plan and judges what happened.
//
// Phases: chaos, as planned; with regions, one of them is mended and must serve LOCAL; then a random majority is mended and must serve while the rest stays broken; then all is
// mended, must become equal, and must come to rest.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/bank/bank_clients.h"
#include "jepsen-style-tests/simulation/bank/drills.h"
#include "jepsen-style-tests/simulation/judges/client_history.h"
#include "jepsen-style-tests/simulation/judges/client_session.h"
#include "jepsen-style-tests/simulation/judges/one_database.h"
#include "jepsen-style-tests/simulation/judges/redis_clients.h"
#include "jepsen-style-tests/simulation/judges/region_clients.h"
#include "jepsen-style-tests/simulation/judges/strict_clients.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/tracer.h"
#include "jepsen-style-tests/simulation/violations.h"
#include "jepsen-style-tests/simulation/watch/watchers.h"

namespace kv::sim {

struct Outcome {
  Violations violations;
  std::uint64_t trace = 0;  // of everything that happened; the same plan gives the same
  std::int64_t simulated_us = 0;
  std::int64_t equal_after_ms = 0;  // from when all was mended until all replicas were equal
  std::uint64_t acknowledged = 0;
  std::array<std::uint64_t, kKinds> done{};  // operations and faults carried out, by kind
  std::vector<std::string> transcript;       // when asked for
};

class Run final : private Observer {
 public:
  Run(const Plan& plan, bool with_transcript);

  Outcome play();

 private:
  // Replicas of a partition that are not to be read: node, its incarnation, and what is wrong. One that is damaged takes a new
  // actor to be rebuilt, and one that has been rebuilt under an actor is fit until it is damaged: so who is in this twice has
  // been unfit meanwhile.
  struct UnfitReplica {
    std::size_t node = 0;
    std::uint64_t incarnation = 0;
    Actor actor;
    bool rebuilding = false;
    auto operator<=>(const UnfitReplica&) const = default;
  };
  using Unfit = std::set<UnfitReplica>;

  struct Operation {
    Action action;
    std::string key;  // storage key
    Partition partition;
    std::string value;
    std::optional<Token> token;
    std::vector<Dot> seen;  // by the read that the token is of
    bool is_conditional = false;
    bool must_be_refused = false;
    Instant began;
    std::size_t acknowledged_before = 0;
    Instant deadline;
    std::uint64_t incarnation = 0;
    WallMs least_time;  // of the node that was asked
    Unfit unfit;        // when it was asked
    ClientSession::Before before;
    bool is_clock_unchecked = false;  // The node had heard no peer's clock when it was asked.
    bool is_late_retry = false;       // The window of its request id had ended.
  };
  struct Key {
    std::string name;
    Place place;
  };
  struct LastRead {
    std::string key;
    Token token;
    std::vector<Dot> dots;  // of what it showed
  };
  struct Request {  // with an id, and perhaps sent several times
    std::string value;
    std::optional<Token> token;
    std::uint64_t attempts = 0;
    std::uint64_t refused = 0;
    bool acknowledged = false;
    Instant began{};  // of the first attempt
  };

  ClusterOptions cluster_options();
  void chaos();
  void majority();
  void mend_only(std::uint32_t members, bool silent, const std::vector<std::size_t>& nodes);
  void region_alone();
  bool must_serve_local(const Operation& operation) const;
  void check_local(const Operation& operation, const ClientReply& reply);
  void check_bank_served(const std::vector<std::size_t>& nodes);
  void check_bank_commit(std::size_t node, const storage::WriteBatch& batch);
  void check_bank_at_end();
  bool has_done(Kind kind) const { return outcome_.done[static_cast<std::size_t>(kind)] > 0; }
  void check_sessions();
  void note_sent(std::uint64_t id, const std::string& name, const Operation& operation);
  void judge_history();
  void check_majority(std::uint32_t members, bool silent);
  void on_discarded(std::size_t node) {  // a damaged replica: to clients, a lost disk
    if (strict_.has_value()) strict_->disk_lost(node);
    watchers_.start_anew(node);
    if (history_.has_value()) history_->disk_lost(node, cluster_.now());
  }
  void check_logs(std::uint32_t members);
  void check_scrub();
  std::vector<std::string> spoil(std::size_t node, Partition partition);
  bool can_order(std::uint32_t members, const Place& place) const;
  void check_indexes();
  void check_bounds();
  void check_bound(std::size_t node, std::string_view what, std::uint64_t held,
                   std::uint64_t limit);
  void check_page(std::size_t node, const SyncPage& page);
  void mend_and_rest();
  void mend_clocks();

  // Operations.
  std::string announce(const std::string& key, std::uint64_t number, const Clock* token);
  // Tells the judges that the value is about to be put with this TTL, unless that is 0.
  void announce_ttl(const std::string& key, const std::string& value, std::int64_t ttl_ms);
  void start(const Action& action);
  std::uint64_t write(const Action& action, const Place& place, Operation& operation);
  std::int64_t ttl_for(const Action& action, const std::string& key) const;
  const LastRead* read_for(const Action& action, const std::string& key) const;
  // That the write is later than those that had been acknowledged when it was sent.
  void check_order(const Operation& operation, const WriteResult& result);
  void on_write(const Operation& operation, const ClientWriteReply& reply);
  Unfit unfit(Partition partition) const;
  void check_silent(const Operation& operation, const ClientReadReply& reply);
  void on_read(const Operation& operation, const ClientReadReply& reply);

  // Faults: false if the action does not apply to the cluster as it is.
  bool apply(const Action& action);
  bool apply_to_network(const Action& action);
  bool apply_to_process(const Action& action);
  bool apply_to_disk(const Action& action);
  bool apply_to_clock(const Action& action);
  bool apply_to_bank(const Action& action);
  bool apply_to_regions(const Action& action);
  void note_far_write(std::size_t node, const Event& event);
  bool is_relaying(std::size_t node, const Effects& effects);
  MemberChange fitted_to_regions(MemberChange change) const;
  bool is_last_of_region(std::size_t node) const;
  bool reform(const Action& action);
  MemberChange chosen_change(std::uint64_t choice) const;
  std::size_t fewest_members() const;
  void give_up(std::size_t node, ClientChange& asked);
  void check_version(std::size_t node, const Ring& shown);
  bool upgrade(const Action& action);
  void check_format(std::size_t node, const storage::WriteBatch& batch);
  static std::string described(const Topology& topology);
  std::string stuck() const;
  bool apply_to_one_server(const Action& action);
  void leave_in_sockets(std::size_t node, std::int64_t pause_ms);
  void stop_who_has_left(std::int64_t wait_ms);
  void crash(std::size_t node, Disk disk);
  void crash_all(Disk disk);
  void start_node(std::size_t node);
  void start_all();
  void swizzle(std::uint32_t members, std::int64_t ms);
  void start_on_copy(std::size_t node, std::size_t of);
  void start_swapped(std::size_t a, std::size_t b);
  bool may_lose_disk(std::size_t node);
  void replace_disk(std::size_t node);
  bool rot(std::size_t node, std::size_t number);
  void disks_well();
  void free_disk_space(std::size_t node);
  bool roll_back(std::size_t node);
  bool is_known_elsewhere(std::size_t node) const;

  void on_commit(std::size_t node, const storage::WriteBatch& batch) override {
    if (tracer_.has_value()) tracer_->on_commit(node, batch);
    const bool erases_replica = std::ranges::any_of(
        batch.ranges(), [](const auto& range) { return range.family != storage::Family::kMeta; });
    if (!erases_replica)
      watchers_.on_commit(
          node, batch,
          [&](Partition partition, Dot dot) {
            return oracle_.clock_of(node, partition).contains(dot);
          },
          [&](Partition partition, Dot dot) { return oracle_.deferrable(partition).contains(dot); },
          [&](Partition partition, const std::string& key, Dot dot) {
            return oracle_.is_in_context(node, partition, key, dot);
          });
    if (plan_.upgrades) check_format(node, batch);
    const bool discards = oracle_.on_commit(node, batch);
    if (discards) on_discarded(node);
    if (erases_replica) watchers_.start_anew(node);  // it holds other partitions
    if (bank_.has_value()) check_bank_commit(node, batch);
  }
  void on_synced(std::size_t node) override { oracle_.on_synced(node); }
  void on_event(std::size_t node, std::size_t shard, const Event& event) override {
    if (tracer_.has_value()) tracer_->on_event(node, event);
    oracle_.on_event(node, shard, event);
    if (plan_.regions) note_far_write(node, event);
    if (const auto* shown = std::get_if<NewTopology>(&event); shown != nullptr && shard == 0) {
      say([&] {
        return absl::StrCat("  n", node + 1, " shows ", described(shown->ring->topology()));
      });
      check_version(node, *shown->ring);
    }
    // What a node with an empty disk took before it heard of the others' version may belong elsewhere.
    if (std::holds_alternative<NewTopology>(event) && history_.has_value() && shard == 0 &&
        !cluster_.remembers_votes(node))
      history_->disk_lost(node, cluster_.now());
    if (const auto* heard = std::get_if<FromPeer>(&event))
      if (const auto* page = std::get_if<SyncPage>(&heard->message.body)) {
        check_page(node, *page);
        oracle_.on_page(heard->message.partition, *page);
      }
  }
  void on_disk_changed(std::size_t node) override {
    oracle_.on_disk_changed(node);
    if (history_.has_value()) history_->disk_lost(node, cluster_.now());
  }
  bool on_reply(const ClientReply& reply) override;

  std::int64_t now_ms() const { return cluster_.now().us / 1000; }
  std::int64_t pause_left_ms() const {
    return std::max<std::int64_t>(0, elapsed_us(cluster_.now(), paused_until_) / 1000);
  }
  // `line()` is made only if there is a transcript.
  template <typename Line>
  void say(const Line& line) {
    if (!with_transcript_) [[likely]]
      return;
    if (tracer_.has_value()) return tracer_->print(line());
    outcome_.transcript.push_back(absl::StrCat(now_ms(), " ms  ", line()));
  }
  [[gnu::cold]] void violate(Check check, std::string text);

  const Plan& plan_;
  const bool with_transcript_;
  Outcome outcome_;
  Oracle oracle_;
  Cluster cluster_;
  Watchers watchers_;
  Rng rng_;  // of the phases after chaos
  std::vector<Key> keys_;
  std::optional<ClientHistory> history_;     // if the plan wants it
  std::optional<RedisClients> redis_;        // likewise
  std::optional<OneDatabase> one_database_;  // likewise
  std::optional<RegionClients> regional_;    // likewise
  std::optional<StrictClients> strict_;      // likewise
  std::optional<BankClients> bank_;          // likewise
  std::optional<Drills> drills_;             // likewise
  std::optional<Tracer> tracer_;             // likewise
  std::set<std::size_t> low_disks_;
  std::map<std::uint64_t, Operation> pending_;
  std::map<std::uint64_t, Request> requests_;         // by Action::request
  std::map<std::uint32_t, ClientSession> sessions_;   // by client, if the plan has them
  std::map<std::uint32_t, LastRead> last_read_;       // by client
  std::map<std::string, LastRead> last_read_of_key_;  // of causal policies, whoever read it
  std::vector<bool> backed_up_;
  std::set<std::size_t>
      given_up_;  // nodes that somebody has called lost: they come back empty, when all is mended
  std::uint64_t transfers_before_;
  std::uint64_t cuts_before_;
  std::uint64_t found_before_;   // by scrub
  std::uint64_t erased_before_;  // likewise
  Instant paused_until_;
  bool is_region_alone_ = false;  // in that phase
  // Node and partition, if the latest event was a write from another region.
  std::optional<std::pair<std::size_t, Partition>> far_write_;
  std::map<std::uint64_t, std::uint64_t> digests_;              // of the topology, by version
  std::map<std::pair<Partition, Dot>, std::uint32_t> formats_;  // voted where each was first stored
};

}  // namespace kv::sim
