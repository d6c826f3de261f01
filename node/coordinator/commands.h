// Commands of Redis clients under way: which replica carries each out, what it has to have before, and who has to have its writes
// before the client is answered.
//
// A read goes to this node's own replica, if it has one that may serve, or to the next. What decides something, and in a whole database
// every write, goes to the home of the partition (homes.h). If that does not answer in kAloneMs, a write that may be made twice is made here.
// A replica that lacks a write which the client has seen gets it first: so a client sees its own writes, whoever made them. At QUORUM and
// ALL the client's side asks first what as many replicas know (query_before), and the command comes after all of that.
//
// Every command gets exactly one reply, at its deadline at the latest. Not thread-safe: one shard owns it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/coordinator/command_runner.h"
#include "node/coordinator/confirmations.h"
#include "node/coordinator/homes.h"
#include "node/coordinator/peer_requests.h"
#include "node/coordinator/waits.h"

namespace kv {

// A command that only nodes send: the key args[1] is about to be waited for. The answer is 1 once it has something, at once if it has, and
// 0 at the deadline; or null, if this node cannot know. With another argument it is a stream, and the answer comes with its next change.
constexpr char kAwait[] = "await";

// Another: a message, args[2], for the clients of all other nodes that have subscribed to the channel args[1]. It is not stored, and the
// answer says nothing.
constexpr char kPublish[] = "publish";

// Another: the name of the node that is the home of the key args[1]; "" if there is none.
constexpr char kHomeOf[] = "home of";

// Another: this node is about to stop, and hands over what it is the home of.
constexpr char kLeave[] = "leave";

// How long a write waits for its home, if it comes to the same when it is carried out twice.
constexpr std::int64_t kAloneMs = 100;

// To be asked first for a command at a level above ONE: it comes after the session of the answer.
ClientGet query_before(const ClientCommand& command);
// What the client is told if there was no answer in time.
RedisReply too_few_know(const ClientReadReply& reply);

class Commands {
 public:
  // `leaves`: of the replicas.
  Commands(const Neighbours& neighbours, Replicas& replicas, HlcClock& hlc, LeafWatch& leaves,
           PeerRequests& peer_requests, std::size_t max_pending, Rng rng,
           redis::RunScript run_script = nullptr, const redis::Orders::Limits& orders = {},
           redis::WantsKeyEvents wants_key_events = nullptr);

  void start(Step& step, ClientCommand command);

  void on_request(Step& step, NodeIndex from, Partition partition, CommandRequest request);
  void on_reply(Step& step, NodeIndex from, CommandReply reply);
  void on_confirmed(Step& step, NodeIndex node, Partition partition, const Clock& dots);
  void on_peer_up(Step& step, NodeIndex peer);
  void on_peer_down(Step& step, NodeIndex peer);
  // The ring shows a later version.
  void on_new_ring(Step& step);
  void expire(Step& step);  // carries out what had to wait, and answers what is past its deadline
  Instant next_deadline() const;
  std::size_t pending() const { return forwarded_.size() + late_.size() + confirmations_.size(); }
  void wake(Step& step);        // those who wait for what has changed
  bool has_listeners() const {  // to keyspace events
    return runner_.wants_key_events() != redis::key_events::Wanted::kNothing;
  }
  void tell_expired(Step& step, const std::vector<ReplicaNews::Expired>& keys);

  std::size_t homes() const { return homes_.count_here(); }
  void set_shortage(std::string why) { runner_.set_shortage(std::move(why)); }

  // To the clients of all nodes.
  void tell_all(Step& step, Partition partition, std::vector<Effects::Publication> messages);

 private:
  // The command's id is its client's here, or the request of the node that has sent it on.
  struct Task {
    ClientCommand command;
    std::optional<NodeIndex> from{};
    // If it goes on in several turns:
    CommandRunner::Progress progress{};
    Clock dots{};           // of what it has written
    Dot wrote{};            // the latest
    bool is_tried = false;  // in time
    bool has_told = false;  // the node that has sent it on that it takes longer
    bool is_answered = false;
    bool is_alone = false;      // carried out here although this is not its home
    bool was_sent = false;      // to that, which may have carried it out, too
    Instant alone_at = kNever;  // until then it waits for its home
    std::size_t refusals = 0;
    bool is_passed_on = false;  // by a node that was not its home: not once more
  };
  struct Forwarded {
    Task task;
    NodeIndex target;
    std::vector<NodeIndex> others;  // who may be asked when the target refuses, the best first
    std::uint64_t version = 0;      // of the topology by which they were chosen
    Instant until{};                // the answer is not waited for any longer
  };
  struct Late {
    Task task;
    Instant next_at;       // by then what it lacks would have come by itself
    bool is_long = false;  // it has what it needs, but its key is large: it goes on in every turn
    // Its home is another node, or none: it is looked for from then on, after what has begun here about its key.
    bool is_elsewhere = false;
    Instant until{};  // it does not wait any longer
    Instant look_at{};
  };
  struct Unconfirmed {
    Task task;  // without its arguments
    RedisReply reply;
    Dot wrote;
  };
  using Iterator = std::map<std::uint64_t, Forwarded>::iterator;

  bool may_run_here(const Step& step, const ClientCommand& command) const;
  std::vector<NodeIndex> candidates(const Step& step, const ClientCommand& command);
  std::string why_not_here(const Step& step, const ClientCommand& command);
  void go_home(Step& step, Task task);
  void look_whether_alone(const Step& step, Task& task) const;
  void wait_for_home(Step& step, Task task, std::int64_t us);
  void start_at(Step& step, Task task, std::vector<NodeIndex> nodes);
  void take(Step& step, Task task);
  void go_on(Step& step, bool is_new_turn);
  bool must_wait(const Step& step, const Task& task);
  Forwarded end(Iterator it);
  void take_alone(Step& step);
  void look_whether_awake(Step& step);
  void answer_confirmed(Step& step, const std::vector<std::uint64_t>& numbers);
  bool is_over(Step& step, Late& late);
  static bool is_held_up(const std::vector<Late>& earlier, const ClientCommand& command);
  void note_groups();
  void confirm_parts(Step& step, Partition partition);
  void fetch(Step& step, Partition partition);
  RedisReply too_late(const Step& step, const Late& late);
  static RedisReply not_here(const Task& task, const std::string& why);
  RedisReply refuse(const Step& step, const Task& task) const;
  static Instant patience(const Task& task, bool takes_long);
  void tell_longer(Step& step, Task& task);
  bool carry_out(Step& step, Task& task);
  void await(Step& step, const ClientCommand& command);
  void publish(Step& step, const ClientCommand& command);
  std::size_t tell_others(Step& step, Partition partition, const redis::Args& args);
  void tell_all(Step& step, Partition partition);
  void answer(Step& step, const Task& task, RedisReply reply, Dot wrote = {});
  void fail(Step& step, Iterator it, const std::string& why);
  static void send(Step& step, const Task& task, RedisReply reply, Dot wrote = {});

  const Neighbours& neighbours_;
  Replicas& replicas_;
  const std::size_t max_pending_;
  PeerRequests& peer_requests_;
  Instant woke_at_{};
  Homes homes_;
  CommandRunner runner_;
  std::map<std::uint64_t, Forwarded> forwarded_;
  std::set<std::pair<Instant, std::uint64_t>> deadlines_;  // of those
  std::set<std::pair<Instant, std::uint64_t>> patience_;   // until they are carried out here
  std::vector<Late> late_;                                 // in the order in which they came
  // Databases in which a command about many keys waits.
  std::set<std::pair<Partition, std::string>> groups_;
  // How many wait for something else than their turn.
  std::size_t wait_for_news_ = 0;
  std::map<std::uint64_t, Unconfirmed> unconfirmed_;
  Confirmations confirmations_;  // of those
  std::uint64_t next_unconfirmed_ = 0;
  LeafWatch& leaves_;
  Waits waits_;
};

}  // namespace kv
