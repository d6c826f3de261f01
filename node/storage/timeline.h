// What a replica stores about timelines, which decide whether a former primary rolls back its
// unacknowledged commands. node/primary/failover/replica_timeline.h has the protocol.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "node/causality/clock.h"

namespace kv {
namespace v1 {
class TimelineStateRecord;
}

// Timelines exist only in partitions with three replicas. A replica's *seat* is its index when
// these are sorted by node id. A set of seats is a bit mask.
constexpr unsigned kSeats = 3;
constexpr unsigned seat_bit(unsigned seat) { return 1U << seat; }

// A counter, followed by the seats of the timeline's owner and partner in two bits each. So no two
// replicas propose the same timeline. All replicas start in timeline 0, which nobody owns.
using Timeline = std::uint64_t;
constexpr unsigned owner_seat(Timeline timeline) { return (timeline >> 2U) & 3U; }
constexpr unsigned partner_seat(Timeline timeline) { return timeline & 3U; }
constexpr Timeline timeline_after(Timeline highest, unsigned owner, unsigned partner) {
  return (((highest >> 4U) + 1) << 4U) | (owner << 2U) | partner;
}

namespace storage {

constexpr std::size_t kMaxRememberedRollbacks = 8;

// The part that a replica also reports to the other two.
struct TimelineState {
  Timeline current = 0;   // The replica accepts commands only from peers in this timeline.
  Timeline opened = 0;    // The last timeline that it opened, as the owner or the partner.
  Timeline proposed = 0;  // Its highest proposal. It opens no lower timeline.
  // A replica in a lower timeline must merge its tail, because an acknowledged copy may be lost.
  Timeline merge_below = 0;
  // The seats that the replica has not caught up with since it may have lost data.
  unsigned unheard = 0;
  // The seats that may have forgotten a later timeline, including its own after a restore of its
  // disk. While there is one, the tail merges.
  unsigned doubted = 0;
  // Ranges of dots that enclose the latest rollbacks, by the timeline that their author was in.
  std::map<Timeline, Clock> rollbacks{};
  bool operator==(const TimelineState&) const = default;
};

struct TimelineRecord {
  TimelineState state{};
  std::uint64_t members = 0;  // A digest of the three replicas to which the seats refer.
  Actor actor{};              // If the replica's actor is another, it may have lost data since.
  // Set while the replica may have a tail. Only writes outside this clock may be rolled back.
  std::optional<Clock> before_tail{};
  bool operator==(const TimelineRecord&) const = default;
};

// The stored form. Decoding accepts any bytes, and returns DATA_LOSS for invalid ones.
std::string encode_timeline(const TimelineRecord& record);
absl::StatusOr<TimelineRecord> decode_timeline(std::string_view bytes);

// The form that messages embed. Decoding returns INVALID_ARGUMENT for values that are out of range.
void timeline_to_record(const TimelineState& state, v1::TimelineStateRecord* out);
absl::StatusOr<TimelineState> timeline_from_record(const v1::TimelineStateRecord& record);

}  // namespace storage
}  // namespace kv
