// Redis commands in progress: which replica executes each, what that must have before, and who must
// have its writes before the client is answered.
//
// A read-modify-write command, and in a single-partition database every write, waits for the
// primary (node/coordinator/election.h), however slow that is. The router takes it there.
//
// Each region has a primary of its own. A pinned database uses only that of one region (regions.cc).
//
// A read of a single-partition database sees all that was acknowledged before it
// (replica_reads.cc). Other reads go to this node's replica, or to the next. A replica that lacks a
// write which the client has seen gets it first. Above ONE a query asks first what as many
// replicas know.
//
// The commands of one connection take effect in their order (lanes.h, peer_commands.h). One that
// takes several turns holds its keys. Every command gets exactly one reply.
// Not thread-safe: one shard owns it.
#pragma once

#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/coordinator/election.h"
#include "node/coordinator/router.h"
#include "node/redis/executor/lanes.h"
#include "node/redis/executor/peer_commands.h"
#include "node/redis/executor/reply_pacing.h"
#include "node/redis/executor/runner.h"
#include "node/redis/executor/time_debts.h"
#include "node/redis/executor/waits.h"
#include "node/ring/quorum.h"

namespace kv {

// What the client is told if the query before its command had no answer in time.
RedisReply too_few_know(const ClientReadReply& reply);

class CommandExecutor {
 public:
  using Task = CommandTask;

  // `leaves`: of the replicas. `debts` outlives it.
  CommandExecutor(const Neighbours& neighbours, Replicas& replicas, HlcClock& hlc,
                  LeafWatch& leaves, Router& router, TimeDebts& debts, std::size_t max_pending,
                  Rng rng, redis::RunScript run_script = nullptr,
                  const redis::Orders::Limits& orders = {},
                  redis::WantsKeyEvents wants_key_events = nullptr,
                  ReplyPacing::IsFull are_replies_full = nullptr);

  // Returns the query that the command's level needs. The command waits until on_query_reply() gets
  // its answer.
  std::optional<ClientGet> start(Step& step, ClientCommand command);
  bool is_queried(std::uint64_t id) const {
    return queries_.contains(id) || far_queries_.contains(id);
  }
  bool has_queries() const { return !queries_.empty() || !far_queries_.empty(); }
  void on_query_reply(Step& step, ClientReadReply reply);

  void start(Step& step, ClientControl control);
  void on_election(Step& step, NodeIndex from, Partition partition, const ElectionMessage& message);
  void on_progress_query(Step& step, NodeIndex from, Partition partition,
                         const ProgressQuery& query);
  // Returns a query, as start() does.
  std::optional<ClientGet> on_request(Step& step, NodeIndex from, Partition partition,
                                      CommandRequest request);
  void on_reply(Step& step, NodeIndex from, CommandReply reply);
  void on_confirmed(Step& step, NodeIndex node, Partition partition, const Clock& dots,
                    bool durable = false);
  void on_page(Partition partition);  // of anti-entropy: it may have a part of a later command
  void on_peer_up(Step& step, NodeIndex peer);
  void on_peer_down(Step& step, NodeIndex peer);
  // The ring shows a later version.
  void on_new_ring(Step& step);
  // To be called after each event: a replica may be in the state that reads wait for only until the
  // next.
  void serve_reads(Step& step);
  void expire(Step& step);  // executes what had to wait, and answers what is past its deadline
  Instant next_deadline() const;
  std::size_t pending() const {
    return lanes_.waiting() + router_.forwarded(kKind) + grouped_ + deferred_.size() +
           unconfirmed_.size();
  }
  void wake(Step& step);        // those who wait for what has changed
  bool has_listeners() const {  // to keyspace events
    return runner_.wants_key_events() != redis::key_events::Wanted::kNothing;
  }
  void tell_expired(Step& step, const std::vector<ReplicaNews::Expired>& keys);

  // A command has written a part of what it writes here, and goes on in a later turn.
  bool is_writing_parts(Partition partition) const;
  // Of this region; if that has none and there is no `sender` (Election::of), of another.
  std::optional<NodeIndex> find_primary(Step& step, Partition partition,
                                        std::optional<NodeIndex> sender = {});
  // This node is the primary, and has all that the last one wrote. If it is not, `asker` is told.
  bool is_settled_primary(Step& step, Partition partition, NodeIndex asker);

  // Keys that had not expired by then may still be read by a command in parts.
  WallMs oldest_time(Partition partition, WallMs now) const;

  std::size_t primaries() const { return election_.count_here(); }
  void set_low_disk(std::string why, Instant full_until = {}) {  // as in DiskSpaceChanged
    runner_.set_low_disk(std::move(why));
    full_until_ = full_until;
  }

  // Size limits (eviction.cc).
  void set_size_limits(const redis::SizeLimits& limits);
  std::map<std::string, redis::DatabaseStatus> sizes() const;
  bool on_uses(const Step& step, const Publication& publication);  // false: it is no such report
  bool is_strict_full(std::string_view database, Partition partition);
  void note_rejected(std::string_view database, Partition partition);

  // For the router (Routable).
  static constexpr RouteKind kKind = RouteKind::kCommand;
  Candidates candidates(const Step& step, const Task& task) const;
  void execute(Step& step, Task task);
  CommandRequest message(Task& task, const RequestHeader& header);
  void retry(Step&, Task task) { lanes_.wait(std::move(task)); }
  void fail(Step& step, Task task, Outcome outcome);

 private:
  using Way = CommandLanes::Way;
  using End = CommandLanes::End;

  // Reads that came in one turn.
  struct ReadGroup {
    Partition partition{};
    std::vector<Task> tasks{};
    NodeIndex primary{};
    Instant until{};               // then the primary serves them
    std::optional<Clock> clock{};  // of the primary
    Actor actor{};                 // its own
    WallMs wall{};                 // and its time then
    bool is_spoiled = false;
  };

  // A command that is to be executed here, and has to wait or takes several turns.
  struct Deferred {
    Task task;
    Instant since{};
    Instant lacks_since = kNever;  // what its client has seen
    Instant fetch_at = kNever;
    bool has_fetched = false;
    Instant look_at{};             // for its client
    bool is_long = false;          // it has what it needs, and goes on in every turn
    std::set<std::string> keys{};  // that it holds meanwhile
  };
  enum class Wait : std::uint8_t {
    kNo,
    kForTurn,
    kForKey,
    kForPrimary,
    kForWrites,
    kForCopy,
    kForRoom,
    kForMemory,
    kForFormat
  };

  struct Unconfirmed {
    Task task;  // without its arguments
    RedisReply reply;
    Quorum quorum;
    std::vector<std::pair<NodeIndex, Clock>>
        lacking;  // the dots that each replica may not have yet
    Instant deadline;
    bool relies = false;  // on earlier writes: it has made none
  };
  using UnconfirmedKey = std::pair<Partition, std::uint64_t>;
  using UnconfirmedIterator = DeadlineMap<UnconfirmedKey, Unconfirmed>::Iterator;

  // Where a command goes (dispatch.cc).
  void try_in_empty(Step& step, const ClientCommand& command);
  bool may_read_here(Partition partition) const;
  bool may_write_here(const Step& step, Partition partition) const;
  bool may_run_here(const Step& step, const Task& task) const;
  std::string why_not_here(const Step& step, Partition partition) const;
  bool is_full(const Task& task) const;
  bool dispatch(Step& step, Task& task, const Way& way);
  bool go_to_primary(Step& step, Task& task, const Way& way);
  bool go_to(Step& step, Task& task, NodeIndex node, const Way& way);
  void forward(Step& step, Task task, NodeIndex target, std::uint64_t follows);
  void on_result(Step& step, NodeIndex from, Task task, CommandReply reply);
  Router::Retry retry_after_rejection(const Task& task) const;
  bool put_together(Step& step, NodeIndex from, Partition partition, CommandRequest& request);
  void advance_lanes(Step& step);
  void notice_pause(Step& step);

  // Which region executes a command (regions.cc).
  const Pin* pin_of(std::string_view database) const;  // null: it has a primary in each region
  bool is_pinned_elsewhere(std::string_view database) const;
  void route_by_pin(Task& task) const;
  std::optional<NodeIndex> primary_for(Step& step, Partition partition, std::string_view database,
                                       bool may_be_far);
  bool may_find_primary_soon(Now now, const Task& task) const;
  RedisReply pin_unreachable(const Task& task) const;
  bool lacks_earlier_decisions(const Step& step, const Replica& here, const std::string& database);
  bool lacks_writes_before_pin(const Step& step, const Replica& here, const std::string& database);
  void finish_before_pin(Step& step, Task& task);
  void on_far_query_reply(Step& step, ClientReadReply reply);

  // Reads at a replica that is not the primary (replica_reads.cc).
  bool may_join_group(const Step& step, const Task& task, NodeIndex primary) const;
  void join_group(Task task);
  void ask_for_clocks(Step& step);
  bool on_clock(Step& step, NodeIndex from, CommandReply& reply);
  void tell_clock(Step& step, Task& task);
  bool serve(Step& step, ReadGroup& group);
  void give_up(Step& step, ReadGroup& group);

  // Waiting for other replicas (acknowledgements.cc).
  Quorum own_quorum(const ClientCommand& command) const;
  void await_quorum(Step& step, Task task, RedisReply reply, bool relies);
  void acknowledge(Step& step, UnconfirmedKey first, NodeIndex node, const Clock& dots,
                   Durability reached);
  void answer_if_confirmed(Step& step, UnconfirmedIterator it);
  void shorten_unreachable(Instant now);
  void expire_unconfirmed(Step& step);

  // Execution at this node (executor.cc).
  void resume(Step& step, bool is_new_turn);
  bool advance(Step& step, Deferred& deferred, bool is_new, bool is_new_turn);
  bool stays(Step& step, Task& task, bool is_new);
  void reject(Step& step, Task& task, const std::string& why);
  void reject_deferred(Step& step, std::optional<NodeIndex> sender, const std::string& why);
  bool awaits_format(const ClientCommand& command, Instant now);
  Wait why_wait(Step& step, const Deferred& deferred);
  bool is_held_up(const Deferred& deferred) const;
  bool ends_waiting(Step& step, Deferred& deferred, Wait wait);
  bool wait_on(Step& step, Deferred& deferred, Wait wait);
  RedisReply too_late(const Deferred& deferred, Wait wait) const;
  void note_deferred(const Deferred& deferred);
  void note_all_deferred();
  void fetch(Step& step, Partition partition, bool asks_far);
  RedisReply refuse(const Step& step, const Task& task) const;
  void tell_longer(Step& step, Task& task);
  bool run_turn(Step& step, Task& task, bool at_once);
  void push(Step& step, Task& task, bool is_enough);
  void finish(Step& step, Task& task, RedisReply reply, bool is_enough);
  RedisReply count_on_disk(Step& step, const ClientCommand& command);
  void answer(Step& step, Task& task, RedisReply reply, std::uint32_t acks = 0, Clock has = {});
  static void send(Step& step, NodeIndex to, Partition partition, CommandReply reply);

  // Size limits (eviction.cc).
  void route_by_limit(Task& task);
  redis::Room room_for(const Step& step, const Task& task);
  bool waits_for_room(const Step& step, const Deferred& deferred);
  RedisReply count_bytes(Step& step, const ClientCommand& command);
  bool enforces_here(const redis::DatabaseSizes::Database& database, Partition partition) const;
  bool leaves_eviction(Instant now, redis::DatabaseSizes::Database& database, Partition partition);
  bool may_evict_here(const Step& step, Partition partition, const std::string& database);
  bool is_held(Partition partition, const std::string& database, const std::string& key) const;
  bool evict(Step& step, Partition partition, const storage::Bucket& database,
             const std::string& key);
  void look_at_sizes(Step& step);
  std::int64_t enforce_limit(Step& step, redis::DatabaseSizes::Database& database,
                             Partition partition, bool is_due, std::size_t& budget);
  void enforce_limits(Step& step);
  void plan_sizes(Step& step);

  // What is not a command (control.cc).
  void await(Step& step, const ClientControl& control);
  void expire_waits(Step& step);
  void hand_over_when_ready(Step& step);
  void answer_hand_over(Step& step);
  bool has_handed_over() const;
  bool has_any_begun() const;
  bool is_copied(const Replica& here, const Clock& dots, bool is_leaving) const;
  void publish_events(Step& step, Partition partition);

  const Neighbours& neighbours_;
  Replicas& replicas_;
  const std::size_t max_pending_;
  Router& router_;
  TimeDebts& debts_;
  Instant resumed_at_{};
  Election election_;
  CommandRunner runner_;
  ReplyPacing pacing_;
  Instant format_awaited_until_ = kNever;  // set by the first command that waits

  std::uint64_t last_number_ = 0;
  CommandLanes lanes_;
  std::map<std::uint64_t, std::pair<CommandLanes::Key, std::uint64_t>> queries_;  // by id
  // Those for commands of other regions: who has sent each, and its request.
  std::map<std::uint64_t, std::pair<NodeIndex, std::uint64_t>> far_queries_;
  // The pins under which this node has begun as the primary, by their versions.
  std::map<std::pair<Partition, std::string>, std::uint64_t> begun_pins_;

  std::map<Partition, ReadGroup> gathering_;
  std::map<std::uint64_t, ReadGroup> asked_;  // by request
  std::size_t grouped_ = 0;                   // reads in both
  std::size_t with_clock_ = 0;                // groups in asked_
  std::map<Partition, Instant> lags_until_;   // till then reads go to the primary at once

  // Commands that come in pieces, by the request of the latest.
  struct Incomplete {
    redis::Args args;
    Instant until;
  };
  std::map<std::pair<NodeIndex, std::uint64_t>, Incomplete> incomplete_;
  PeerCommands peer_commands_;
  std::list<Deferred> deferred_;          // in the order in which they came
  std::vector<const Deferred*> holders_;  // those that are long
  // Databases in which a command about any keys waits. Others do no parts there, or it would wait
  // for ever.
  std::set<std::pair<Partition, std::string>> groups_;
  Instant deferred_wake_ = kNever;

  DeadlineMap<UnconfirmedKey, Unconfirmed> unconfirmed_;
  std::uint64_t next_unconfirmed_ = 0;

  std::vector<ClientControl> leaving_;  // each a HandOver, not answered yet
  std::vector<Partition> handed_over_;
  LeafWatch& leaves_;
  Waits waits_;

  redis::DatabaseSizes sizes_{leaves_, neighbours_.ring};
  Instant next_sizes_ = kNever;  // the next turn of counting and evicting
  Instant next_look_at_sizes_ = kNever;
  Instant full_until_{};  // eviction pauses until then, because even deletes cannot be stored
  Instant next_report_ = kNever;  // of the keys that were used here
  std::size_t first_size_ = 0;    // among the counts: where the next turn begins
};

}  // namespace kv
