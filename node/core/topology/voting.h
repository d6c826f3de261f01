// The vote about the next version of the topology, which no two nodes can make in two ways: Paxos for a single decision, among the
// voters of the version before it. There is no leader and no log.
//
// A proposal asks two questions: for a promise, and for a vote. The ballot of the second is the next one after that of the first, so
// an answer, which repeats the ballot, names its question. Nobody can come between the two.
//
// A voter keeps on its disk what it has promised and accepted, and speaks only once it is there. One that begins with an empty disk
// may have voted before, so it first asks others what it may have said (`is_new`); until then it does not vote. It needs to hear as
// many of them as would be missing from a majority without it, or all. While it asks, the voters take up no older proposal. Of a node that
// does not vote now, they only tell: as long as none of them has accepted anything, no later version exists for which it could have
// voted. So all nodes of a large cluster can ask at once.
//
// What it promised before it lost its disk is void. The voters whom it asks remember that (`lives`) and say so in their answers, so a
// proposal that counts on such a promise gets no majority. Where some voter has accepted something, the next version may exist, and the
// node may have voted about that, too: then it asks again when it gets there.
//
// A recovery does not wait for its timer when there is news. The question is repeated to a voter
// that connects. The answer is repeated to an asker that connects, and when the voter that gave it
// has recovered itself. To Paxos these are duplicates of messages.
//
// A *forced* proposal gives up nodes without which there is no majority. It needs every survivor
// instead, whether or not it is a voter or remembers its votes. Its question for a promise has the
// document too, so that a survivor can object. An objection ends the proposal, unless some survivor
// has accepted a forced document already: that one may have been decided, and is completed.
//
// The document is opaque here. Not thread-safe: one shard owns it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "node/base/rng.h"
#include "node/base/time.h"
#include "node/messages/effects.h"
#include "node/storage/engine.h"

namespace kv {

class Voting {
 public:
  explicit Voting(Rng rng) : rng_(rng) {}

  // What it last said, as the engine has it. `may_forget`: this disk is not the one that it had, or an older state of it.
  absl::Status recover(const storage::Engine& engine, bool may_forget);

  // Whose vote is next: `voters` decide about `version`. What concerned an earlier one is over.
  void begin(std::uint64_t version, NodeIndex self, const std::vector<NodeIndex>& voters);

  std::uint64_t version() const { return version_; }
  bool is_new() const { return said_.is_new; }

  // Proposes a document for that version, unless something is proposed here already.
  void propose(std::string document, Now now);
  bool is_proposing() const { return round_.has_value() && !round_->is_recovery; }

  // The same for a forced proposal, which replaces whatever is under way here. The caller removes
  // documents that are not forced from the replies.
  void force(std::string document, std::vector<NodeIndex> survivors, Now now);
  bool is_forcing() const { return round_.has_value() && !round_->survivors.empty(); }
  void withdraw() { round_.reset(); }
  std::optional<NodeIndex> take_objector() { return std::exchange(objector_, std::nullopt); }

  const std::string& accepted() const { return said_.document; }  // empty: nothing

  // Voters that are in recovery, by their last answer to a proposal; and this node, if it is.
  std::set<NodeIndex> recovering() const;

  void on_peer_up(NodeIndex peer, Now now);
  enum class Forced : std::uint8_t { kNo, kAgreed, kObjected };  // the request's document
  void on_request(NodeIndex from, const VoteRequest& request, Forced forced = Forced::kNo);
  // The document that has been decided, now that the last vote for it has come: not always the one that was proposed.
  std::optional<std::string> on_reply(NodeIndex from, const VoteReply& reply, Now now);

  void tick(Now now);  // tries again what got no majority
  Instant next_wake() const { return round_.has_value() ? round_->retry_at : kNever; }

  // What is to be sent, and put on the disk before. `synced`: what was taken before is there.
  bool has_record() const { return is_changed_; }
  void put_record(storage::WriteBatch& batch);
  struct Outgoing {
    NodeIndex to;
    MessageBody body;
  };
  std::vector<Outgoing> take_requests() { return std::exchange(requests_, {}); }
  std::vector<Outgoing> take_replies() { return std::exchange(replies_, {}); }

 private:
  // On the disk.
  struct Said {
    std::uint64_t version = 0;
    Ballot promised;
    Ballot accepted;
    std::string document;
    bool is_new = false;
    std::vector<Ballot> lives{};  // as in VoteReply
    bool is_new_to_next = false;
  };
  // A proposal of this node, or its question what it may have said.
  struct Round {
    bool is_recovery = false;
    Ballot ballot;
    std::string document;      // that is to be decided
    std::string own_document;  // that was proposed here
    bool is_accepting = false;
    std::map<NodeIndex, VoteReply> granted;
    Instant retry_at;
    std::int64_t patience_ms = 0;
    std::int64_t backoff_ms = 0;  // longest wait after being outbid
    bool is_outbid = false;
    std::vector<NodeIndex> survivors;  // who must all agree; none: it is not forced
  };

  bool votes() const { return std::find(voters_.begin(), voters_.end(), self_) != voters_.end(); }
  void start(bool is_recovery, std::string document, Now now,
             std::vector<NodeIndex> survivors = {});
  void ask();
  void ask(NodeIndex voter);
  void answer(NodeIndex from, const VoteRequest& request, Forced forced = Forced::kNo);
  bool ends_by_objection();
  bool is_enough() const;
  std::size_t place_of(NodeIndex voter) const;  // among the voters; their number: it is none
  void begin_life(std::size_t place, Ballot ballot);
  bool is_void(NodeIndex from, const VoteReply& reply) const;
  bool only_asks() const { return round_->ballot == Ballot{}; }
  void end_recovery();

  Rng rng_;
  std::uint64_t version_ = 0;
  NodeIndex self_;
  std::vector<NodeIndex> voters_;
  Said said_;
  bool is_changed_ = false;
  Ballot greatest_;            // that has been heard of
  bool is_contested_ = false;  // some voter has accepted something
  std::optional<Round> round_;
  std::map<NodeIndex, VoteRequest> askers_;  // the last question of each node in recovery
  std::set<NodeIndex> recovering_;
  std::optional<NodeIndex> objector_;  // who has ended the last forced proposal
  std::vector<Outgoing> requests_;
  std::vector<Outgoing> replies_;
};

}  // namespace kv
