#include "node/core/topology/voting.h"

#include <algorithm>
#include <utility>

#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/storage/keys.h"
#include "node/storage/record_codec.h"

namespace kv {
namespace {

constexpr std::int64_t kFirstPatienceMs = 200;
constexpr std::int64_t kMaxPatienceMs = 5'000;

// The two questions of a proposal have ballots of their own, which follow each other.
Ballot promise_ballot(std::uint64_t round, std::uint64_t by) { return {round, by & ~1ULL}; }
Ballot vote_ballot(Ballot promised) { return {promised.round, promised.by | 1}; }

// Of a voter that has not lost its disk. Nodes of earlier versions tell none.
constexpr Ballot kFirstLife{0, 1};

Ballot life_at(const std::vector<Ballot>& lives, std::size_t place) {
  return place < lives.size() ? lives[place] : Ballot{};
}

}  // namespace

absl::Status Voting::recover(const storage::Engine& engine, bool may_forget) {
  const auto bytes = engine.get(storage::Family::kMeta, storage::vote_key());
  if (!bytes.ok()) return bytes.status();
  if (bytes->has_value()) {
    const auto state = storage::decode_vote(**bytes);
    if (!state.ok()) return state.status();
    said_ = {state->version, state->promised, state->accepted,      state->document,
             state->is_new,  state->lives,    state->is_new_to_next};
  }
  if (KV_PLANTED(kVoteForgotten)) may_forget = false;
  said_.is_new |= may_forget;
  greatest_ = said_.promised;
  for (const Ballot& life : said_.lives) greatest_ = std::max(greatest_, life);
  return absl::OkStatus();
}

void Voting::begin(std::uint64_t version, NodeIndex self, const std::vector<NodeIndex>& voters) {
  version_ = version;
  self_ = self;
  voters_ = voters;
  round_.reset();
  is_contested_ = false;
  askers_.clear();
  recovering_.clear();
  if (said_.version >= version) return;
  said_ = {version, {}, {}, "", said_.is_new || said_.is_new_to_next};
  is_changed_ = true;
}

void Voting::put_record(storage::WriteBatch& batch) {
  is_changed_ = false;
  batch.put(storage::Family::kMeta, storage::vote_key(),
            storage::encode_vote({said_.version, said_.promised, said_.accepted, said_.document,
                                  said_.is_new, said_.lives, said_.is_new_to_next}));
}

void Voting::propose(std::string document, Now now) {
  if (is_proposing()) return;
  start(false, std::move(document), now);
}

void Voting::force(std::string document, std::vector<NodeIndex> survivors, Now now) {
  round_.reset();
  start(false, std::move(document), now, std::move(survivors));
}

void Voting::start(bool is_recovery, std::string document, Now now,
                   std::vector<NodeIndex> survivors) {
  const std::int64_t patience_ms =
      round_.has_value() ? std::min(2 * round_->patience_ms, kMaxPatienceMs) : kFirstPatienceMs;
  Round round;
  round.is_recovery = is_recovery;
  round.survivors = std::move(survivors);
  if (!is_recovery || votes() || is_contested_)
    round.ballot = greatest_ = promise_ballot(greatest_.round + 1, rng_.next());
  // On the disk: if this process dies before it is answered, the next one asks with a greater ballot.
  if (is_recovery) begin_life(place_of(self_), round.ballot);
  round.own_document = document;
  round.document = std::move(document);
  round.patience_ms = patience_ms;
  round.backoff_ms = patience_ms;
  // A recovery may have waited long for absent voters, which says nothing about its rivals.
  if (is_recovery && round_.has_value())
    round.backoff_ms =
        round_->is_outbid ? std::min(2 * round_->backoff_ms, kMaxPatienceMs) : kFirstPatienceMs;
  round.retry_at = after_ms(now.mono, rng_.between(patience_ms / 2, patience_ms * 3 / 2));
  round_ = std::move(round);
  ask();
}

void Voting::ask() {
  for (const NodeIndex voter : is_forcing() ? round_->survivors : voters_)
    if (!round_->is_recovery || voter != self_) ask(voter);
}

void Voting::ask(NodeIndex voter) {
  const bool shows_document = round_->is_accepting || is_forcing();
  requests_.push_back(
      {voter, VoteRequest{version_, round_->ballot, shows_document ? round_->document : "",
                          round_->is_recovery}});
}

// Each direction has its own connection, so an answer may have been lost although its question came.
void Voting::on_peer_up(NodeIndex peer, Now now) {
  if (const auto asker = askers_.find(peer); asker != askers_.end()) {
    answer(peer, asker->second);
    if (!said_.is_new) askers_.erase(asker);
  }
  if (!said_.is_new || is_forcing() || place_of(peer) == voters_.size()) return;
  if (round_.has_value())
    ask(peer);
  else
    tick(now);
}

std::set<NodeIndex> Voting::recovering() const {
  std::set<NodeIndex> all = recovering_;
  if (said_.is_new) all.insert(self_);
  return all;
}

std::size_t Voting::place_of(NodeIndex voter) const {
  return static_cast<std::size_t>(std::find(voters_.begin(), voters_.end(), voter) -
                                  voters_.begin());
}

void Voting::begin_life(std::size_t place, Ballot ballot) {
  if (place == voters_.size() || ballot <= life_at(said_.lives, place)) return;
  said_.lives.resize(std::max(said_.lives.size(), place + 1));
  said_.lives[place] = ballot;
  is_changed_ = true;
}

void Voting::on_request(NodeIndex from, const VoteRequest& request, Forced forced) {
  if (request.is_recovery && request.version == version_) askers_[from] = request;
  answer(from, request, forced);
}

// One who does not know what it has said promises, which binds it from now on, and grants nothing.
void Voting::answer(NodeIndex from, const VoteRequest& request, Forced forced) {
  const bool is_vote = forced == Forced::kNo ? !request.document.empty()
                                             : request.ballot == vote_ballot(request.ballot);
  greatest_ = std::max(greatest_, request.ballot);
  VoteReply reply{version_,       request.ballot, false, said_.is_new,
                  said_.promised, said_.accepted, ""};
  if (request.version == version_ && request.ballot >= said_.promised) {
    is_changed_ |= said_.promised != request.ballot || is_vote;
    said_.promised = request.ballot;
    reply.promised = request.ballot;
    reply.is_granted = forced == Forced::kNo ? !said_.is_new : is_vote || forced == Forced::kAgreed;
    if (is_vote && reply.is_granted) {
      said_.accepted = request.ballot;
      said_.document = request.document;
    }
    if (request.is_recovery) begin_life(place_of(from), request.ballot);
  }
  reply.lives = said_.lives;
  if (const std::size_t place = place_of(self_); place < voters_.size()) {
    reply.lives.resize(std::max(reply.lives.size(), place + 1));
    reply.lives[place] = std::max(reply.lives[place], kFirstLife);
  }
  if (!is_vote) reply.document = said_.document;
  replies_.push_back({from, std::move(reply)});
}

// Its voter has lost its disk since then, as another one knows.
bool Voting::is_void(NodeIndex from, const VoteReply& reply) const {
  const std::size_t place = place_of(from);
  const Ballot life = life_at(reply.lives, place);
  return life != Ballot{} &&
         std::any_of(round_->granted.begin(), round_->granted.end(),
                     [&](const auto& other) { return life_at(other.second.lives, place) > life; });
}

bool Voting::is_enough() const {
  if (KV_PLANTED(kForcedByMost) && is_forcing())
    return 2 * round_->granted.size() > round_->survivors.size();
  if (is_forcing()) return round_->granted.size() == round_->survivors.size();
  const std::size_t majority = voters_.size() / 2 + 1;
  std::size_t knowing = 0;
  for (const auto& [node, reply] : round_->granted)
    knowing += reply.is_new || is_void(node, reply) ? 0U : 1U;
  if (!round_->is_recovery) return knowing >= majority;
  const std::size_t others = voters_.size() - (votes() ? 1 : 0);
  return knowing + majority > voters_.size() || round_->granted.size() == others;
}

// No ballot below this one can win any more, and whatever may have won is among the answers.
void Voting::end_recovery() {
  KV_MARK(kVoterRemembers);
  for (const auto& [node, reply] : round_->granted) {
    for (std::size_t place = 0; place < std::min(reply.lives.size(), voters_.size()); ++place)
      begin_life(place, reply.lives[place]);
    said_.is_new_to_next |= !reply.document.empty();
    if (reply.document.empty() || reply.accepted < said_.accepted) continue;
    said_.accepted = reply.accepted;
    said_.document = reply.document;
  }
  said_.promised = std::max(said_.promised, round_->ballot);
  said_.is_new = false;
  is_changed_ = true;
  round_.reset();
  for (const auto& [node, request] : askers_) answer(node, request);
}

// All survivors have promised.
bool Voting::ends_by_objection() {
  const auto& replies = round_->granted;
  const auto objects =
      std::ranges::find_if(replies, [](const auto& r) { return !r.second.is_granted; });
  const auto has_accepted = [](const auto& r) { return !r.second.document.empty(); };
  if (objects == replies.end() || std::ranges::any_of(replies, has_accepted)) return false;
  objector_ = objects->first;
  round_.reset();
  return true;
}

std::optional<std::string> Voting::on_reply(NodeIndex from, const VoteReply& reply, Now now) {
  greatest_ = std::max(greatest_, reply.promised);
  if (!round_.has_value() || reply.version != version_) return std::nullopt;
  Ballot asked = reply.ballot;
  if (KV_PLANTED(kLatePromiseIsVote) && round_->is_accepting) asked = vote_ballot(asked);
  if (asked != round_->ballot) return std::nullopt;
  if (reply.is_new && !round_->is_recovery)
    recovering_.insert(from);
  else
    recovering_.erase(from);
  // Somebody else is at it: later, with a greater one.
  if (reply.promised > round_->ballot && !only_asks()) {
    round_->is_outbid = true;
    round_->retry_at =
        std::min(round_->retry_at, after_ms(now.mono, rng_.between(5, round_->backoff_ms)));
    return std::nullopt;
  }
  if (!round_->is_recovery && !is_forcing() && !reply.is_granted) return std::nullopt;
  round_->granted[from] = reply;
  if (!is_enough()) return std::nullopt;
  if (round_->is_recovery) {
    is_contested_ |= std::any_of(round_->granted.begin(), round_->granted.end(),
                                 [](const auto& said) { return !said.second.document.empty(); });
    if (only_asks() && is_contested_)
      round_->retry_at = now.mono;
    else
      end_recovery();
    return std::nullopt;
  }
  if (round_->is_accepting) {
    std::string decided = std::move(round_->document);
    round_.reset();
    return decided;
  }
  if (is_forcing() && ends_by_objection()) return std::nullopt;
  Ballot latest;
  for (const auto& [node, granted] : round_->granted) {
    if (granted.document.empty() || granted.accepted < latest) continue;
    if (KV_PLANTED(kVoteIgnoresAccepted)) continue;
    latest = granted.accepted;
    round_->document = granted.document;
    KV_MARK(kVoteContinued);
  }
  round_->is_accepting = true;
  round_->ballot = vote_ballot(round_->ballot);
  greatest_ = std::max(greatest_, round_->ballot);
  round_->granted.clear();
  ask();
  return std::nullopt;
}

void Voting::tick(Now now) {
  if (!round_.has_value() && !said_.is_new) return;
  if (round_.has_value() && round_->retry_at > now.mono) return;
  if (round_.has_value())
    start(round_->is_recovery, std::exchange(round_->own_document, ""), now, round_->survivors);
  else
    start(true, "", now);
  if (round_->is_recovery && is_enough()) end_recovery();  // there are no others
}

}  // namespace kv
