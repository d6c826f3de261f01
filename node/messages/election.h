// The messages with which replicas elect the primary of a partition (node/coordinator/election.h).
#pragma once

#include <cstdint>
#include <string>
#include <variant>

#include "node/causality/clock.h"

namespace kv {
namespace election {

// The sender is the primary.
struct Announcement {
  std::int64_t term = 0;
  bool operator==(const Announcement&) const = default;
};

// The sender wants to be the only primary.
struct Candidacy {
  std::uint64_t round = 0;  // comes back with the answer
  std::int64_t term = 0;
  bool is_primary = false;  // already
  bool operator==(const Candidacy&) const = default;
};

struct Consent {
  std::uint64_t round = 0;   // 0: unasked, the sender has left another primary for the receiver
  bool is_eligible = false;  // the sender could be the primary itself
  bool operator==(const Consent&) const = default;
};

// The sender reaches another primary.
struct Objection {
  std::uint64_t round = 0;
  std::int64_t term = 0;
  std::string primary;  // its node id
  bool operator==(const Objection&) const = default;
};

// The sender is not the primary, or no longer.
struct Resignation {
  enum class Reason : std::uint8_t { kNone = 0, kStopping = 1, kLowDisk = 2 };
  Reason reason = Reason::kNone;
  std::string successor{};  // a node id, or empty
  bool operator==(const Resignation&) const = default;
};

// Asks for an Announcement or a Resignation: what a node has only heard of a primary may be wrong.
struct Check {
  bool operator==(const Check&) const = default;
};

using Body = std::variant<Announcement, Candidacy, Consent, Objection, Resignation, Check>;

}  // namespace election

struct ElectionMessage {
  std::uint64_t request = 0;  // a node that knows no elections rejects it with a CommandReply
  election::Body body;
  Clock has{};  // the sender's replica clock
  bool operator==(const ElectionMessage&) const = default;
};

}  // namespace kv
