// The asking side of anti-entropy towards one peer in another region: what it has stated that is not
// here yet, and which of those dots have been asked for.
//
// Each request names its own dots, about a page of them. So many can be under way for one partition,
// as many as the link takes (pace.h), and each page stays small. Pure bookkeeping.
// Not thread-safe: one shard owns it.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "node/base/pace.h"
#include "node/base/time.h"
#include "node/messages/message.h"
#include "node/replica/anti_entropy.h"

namespace kv {

class Fetches {
 public:
  // `first_request`: as for Sessions.
  Fetches(std::size_t max_bytes, PageLimits page, std::uint64_t first_request);

  struct Stated {
    Clock applied;
    Instant at;
    bool is_in_sync = true;
    bool lost_data = false;
    bool is_urgent = false;
  };
  // Keeps the oldest and the latest few.
  void note(Partition partition, Stated stated);
  const std::deque<Stated>& stated(Partition partition) const;  // oldest first
  std::vector<Stated> take_covered(Partition partition, const Clock& here);
  void forget_stated(Partition partition) { stated_.erase(partition); }
  void forget(Partition partition);  // the requests, too

  // Those of which something is stated. They take turns: the one that was asked for last is last.
  std::vector<Partition> partitions() const;

  bool has_room() const;
  std::size_t window() const { return pace_.window(); }
  // Asks for the first of these dots.
  SyncRequest ask(Partition partition, const Clock& dots, Instant now);
  // The number of a request for one page of whatever is lacking.
  std::uint64_t ask_any(Partition partition, Instant now);
  const Clock& asked(Partition partition) const;

  // The dots that the page answers for; empty after ask_any(). None: it was not asked for here.
  std::optional<Clock> take(Partition partition, const SyncPage& page, Instant now);
  // A page of a full transfer has come; it shares the window.
  void note_walked(const SyncPage& page, Instant asked_at, Instant now);

  Instant oldest_asked() const { return requests_.empty() ? kNever : requests_.begin()->second.at; }
  void give_up_until(Instant asked_at);

 private:
  struct Request {
    Partition partition;
    Clock dots;
    std::size_t bytes;  // expected
    Instant at;
  };
  using Requests = std::map<std::uint64_t, Request>;

  std::uint64_t add(Request request);
  Requests::iterator remove(Requests::iterator it);

  PageLimits page_;
  Pace pace_;
  std::uint64_t last_request_;
  std::map<Partition, std::deque<Stated>> stated_;  // none is empty
  Requests requests_;                               // oldest first
  std::map<Partition, Clock> asked_;                // their dots
  std::size_t asked_bytes_ = 0;
  std::size_t bytes_per_dot_ = 256;  // in recent pages
  Partition last_asked_{UINT16_MAX};
};

}  // namespace kv
