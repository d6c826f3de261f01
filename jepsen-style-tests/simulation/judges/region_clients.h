// Redis clients in two or three regions that use the same keys all the time (region_uses.h).
//
// Every answer is judged by the merge table (merge_table.h), which also demands that a region sees its
// own acknowledged writes, and all that its earlier commands saw. This adds what is no row of the table:
// what happens once in a region, whole transactions, ids of streams, and what their consumers get.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "jepsen-style-tests/simulation/judges/merge_table.h"
#include "jepsen-style-tests/simulation/judges/region_uses.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/purposes/application.h"
#include "jepsen-style-tests/simulation/violations.h"
#include "node/core/testing/cluster.h"
#include "node/redis/streams/stream_reader.h"

namespace kv::sim {

class RegionClients {
 public:
  // Both outlive it.
  RegionClients(const Plan& plan, Cluster& cluster, Violate violate);

  // What was asked for, in words. Action::key is the Use.
  std::string start(const Action& action);
  // In words; empty: somebody else asked for it.
  std::string answered(const ClientCommandReply& reply);

  void before_fault(const Action& fault);
  void await_answers();
  // Once all replicas are equal. How much was judged, in words.
  std::string check_at_end();

 private:
  using Command = MergeTable::Command;
  using Writes = MergeTable::Writes;

  struct Region {
    std::vector<std::size_t> nodes{};
    Writes seen{};  // by its commands, since the last crash there
    std::uint64_t crashes = 0;
    bool has_bitmap = false;
    bool has_group = false;
    std::vector<std::string> to_acknowledge{};
    // Follows the stream with XREAD, one command at a time.
    redis::StreamReader reader{};
    std::string position = "0-0";
    std::optional<std::uint64_t> reader_request{};
    std::set<std::string> read{};
  };
  struct UnderWay {
    std::size_t command = 0;
    std::size_t node = 0;
    Request request{};
    std::map<std::size_t, Writes> had{};  // by the nodes of its region
    Writes seen{};
    std::uint64_t crashes = 0;
  };
  struct Crash {
    std::size_t node = 0;
    std::int64_t at_us = 0;
    Writes left{};  // in its region
  };
  struct Wait {  // of a blocked reader of the stream
    std::size_t node = 0;
    std::int64_t from_us = 0;
    Writes had{};  // by its node, well before its end
  };

  std::int64_t now_us() const { return cluster_.now().us; }
  Writes writes_at(std::size_t node) const;
  void look_at_replicas();
  bool is_calm_since(std::int64_t us) const { return calm_from_us_ <= us; }
  bool sees_whole_commands(const Command& read) const {
    return plan_.cluster.voted_format >= kOrderFormat || is_calm_since(read.start_us);
  }
  std::uint64_t send(std::size_t node, Request request);
  RedisReply send_final(std::size_t node, const Request& request);

  Request choose(Use use, const Turn& turn, std::size_t node);
  Request checked_read(Use use);
  Request use_session(const Turn& turn);
  Request use_limiter();
  Request use_lock();
  Request use_transfer(const Turn& turn);
  Request read_balances(bool in_transaction);
  Request use_events(const Turn& turn, std::size_t node);
  Request read_group(std::uint64_t count);
  Request follow(std::size_t region, std::uint64_t count);
  void block(std::size_t node);

  void note_answer(const UnderWay& sent, const ClientCommandReply& reply);
  void note_once(const Command& command, const std::string& what);
  void check_list_order(const RedisReply& list);
  void check_woken(const Wait& wait);
  void check_once();
  void drain_events();
  void read_applications();

  const Plan& plan_;
  Cluster& cluster_;
  const Violate violate_;
  const Partition partition_;
  std::vector<Region> regions_;
  std::vector<std::size_t> region_of_;  // by node
  MergeTable::World world_;
  std::vector<Command> commands_;
  std::map<std::size_t, std::size_t> executed_at_;  // by command: the node
  std::map<std::uint64_t, UnderWay> under_way_;     // by request
  std::map<std::uint64_t, Wait> waits_;             // by request
  std::vector<Crash> crashes_;
  std::map<Use, ApplicationClients> applications_;
  std::set<Use> used_;
  bool is_final_ = false;
  RedisReply last_reply_;

  // The links keep up: nothing is broken, and what was has been repaired.
  std::int64_t calm_from_us_ = 0;
  std::int64_t mended_us_ = MergeTable::kNever;
  std::optional<Writes> to_repair_;
  bool is_cut_ = false;
  bool is_down_ = false;

  std::map<std::pair<std::size_t, std::string>, std::vector<std::size_t>> once_;  // by region
  std::vector<std::string> last_list_;
  std::size_t sessions_ = 0;
  std::size_t session_lives_ = 0;
  std::map<std::string, std::size_t> events_;  // by id: the command that added it
  std::set<std::string> delivered_;            // ids, to the group
};

}  // namespace kv::sim
