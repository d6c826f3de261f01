#include "node/replication/sessions.h"

#include "node/base/check.h"
#include "node/base/simulation.h"

namespace kv {

void Sessions::reset() {
  wanted_.clear();
  active_.clear();
}

std::vector<Partition> Sessions::start_wanted(Instant now) {
  std::vector<Partition> started;
  std::size_t most = max_active_;
  if (KV_PLANTED(kExchangesUnbounded)) most = SIZE_MAX;
  while (active_.size() < most && !wanted_.empty()) {
    auto next = wanted_.upper_bound(last_started_);
    if (next == wanted_.end()) next = wanted_.begin();
    last_started_ = *next;
    start(last_started_, now);
    started.push_back(last_started_);
  }
  return started;
}

bool Sessions::start(Partition partition, Instant now) {
  if (wanted_.erase(partition) == 0) return false;
  Active& session = active_[partition];
  session.request = ++last_request_;
  note_asked(session, now);
  return true;
}

void Sessions::note_asked(Active& session, Instant now) const {
  session.asked_at = now;
  session.deadline = after_ms(now, page_timeout_ms_);
}

SyncRequest Sessions::request_for(Partition partition, const Clock& applied,
                                  const Clock& durable) const {
  const Active& session = active_.at(partition);
  return {applied, durable, session.full, session.after, session.request};
}

std::uint64_t Sessions::request_under_way(Partition partition) const {
  const auto it = active_.find(partition);
  return it == active_.end() ? 0 : it->second.request;
}

bool Sessions::expects(Partition partition, const SyncPage& page) const {
  const auto it = active_.find(partition);
  return it != active_.end() && it->second.request == page.request &&
         it->second.full == page.full && it->second.after == page.after;
}

Sessions::Progress Sessions::advance(Partition partition, const SyncPage& page,
                                     const Clock& applied, Instant now) {
  KV_CHECK(expects(partition, page), "only an expected page advances a session");
  Active& session = active_.at(partition);
  session.request = ++last_request_;
  if (!page.items.empty()) session.page_us = elapsed_us(session.asked_at, now);
  note_asked(session, now);
  session.offered = page.applied;
  if (!page.full) session.needed = page.unnamed.empty() ? page.applied : page.unnamed;
  if (!page.unnamed.empty()) {
    // What the log forgot while the request was on its way may have arrived by now, as a delta.
    session.full = !applied.covers(page.unnamed);
    if (session.full) KV_MARK(kFullTransferAsked);
    return {true, session.full, {}};
  }
  if (session.full) {
    if (session.target.has_value()) KV_MARK(kFullTransferPages);
    session.target =
        session.target.has_value() ? session.target->intersect(page.applied) : page.applied;
  }
  if (page.more) {
    session.after = page.last;
    return {true, false, {}};
  }
  Progress progress{false, false, std::move(session.target)};
  active_.erase(partition);
  return progress;
}

void Sessions::skip_to(Partition partition, const std::string& after, const Clock& target) {
  Active& session = active_.at(partition);
  session.after = after;
  session.target = target;
}

bool Sessions::resume(Partition partition, Instant now) {
  const auto it = active_.find(partition);
  if (it == active_.end() || !it->second.is_resting()) return false;
  note_asked(it->second, now);
  return true;
}

void Sessions::expire(Instant now) {
  for (auto it = active_.begin(); it != active_.end();) {
    const auto next = std::next(it);
    if (it->second.deadline <= now) {
      KV_MARK(kPageTimedOut);
      wanted_.insert(it->first);
      active_.erase(it);
    }
    it = next;
  }
}

Instant Sessions::next_deadline() const {
  Instant next = kNever;
  for (const auto& [partition, session] : active_) next = std::min(next, session.deadline);
  return next;
}

}  // namespace kv
