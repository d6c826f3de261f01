// The messages with which replicas elect the primary of a partition (node/primary/election.h),
// and with which it gets an epoch (node/primary/epochs.h).
#pragma once

#include <cstdint>
#include <string>
#include <variant>

#include "node/causality/clock.h"

namespace kv {

// Numbers the tenures of a partition's primaries in one region. 0 stands for none.
using Epoch = std::uint64_t;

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

// Asks the receiver to promise an epoch to the sender. It is repeated to learn the receiver's clock.
struct Claim {
  Epoch epoch = 0;
  bool wants_durable = false;  // A second answer is to report the durable clock.
  bool operator==(const Claim&) const = default;
};

// Answers a Claim.
struct Promise {
  enum class Verdict : std::uint8_t {
    kUnable = 0,        // The sender's disk is full.
    kGranted = 1,       // The promise is on the sender's disk.
    kTooLow = 2,        // It has promised a higher epoch, or this one to another node.
    kOtherPrimary = 3,  // It reaches another primary.
  };
  Epoch claimed = 0;
  Epoch promised = 0;  // The highest epoch that the sender has promised to any node.
  Verdict verdict = Verdict::kUnable;
  bool is_in_sync = true;     // The sender's replica is neither corrupt nor being rebuilt.
  bool is_durable = false;    // ElectionMessage::has is the durable part of the replica clock.
  bool is_in_repair = false;  // It is fetching a snapshot in its region, or installing one.
  bool operator==(const Promise&) const = default;
};

// The primary asks whether the partition's owner could take over
// (node/primary/primary_balancer.h).
struct Offer {
  std::uint64_t round = 0;
  std::uint64_t reached = 0;  // A bit for each replica that the sender reaches.
  bool operator==(const Offer&) const = default;
};

// Answers an Offer. It commits neither node to anything.
struct Acceptance {
  std::uint64_t round = 0;
  bool operator==(const Acceptance&) const = default;
};

using Body = std::variant<Announcement, Candidacy, Consent, Objection, Resignation, Check, Claim,
                          Promise, Offer, Acceptance>;

}  // namespace election

struct ElectionMessage {
  std::uint64_t request = 0;  // a node that knows no elections rejects it with a CommandReply
  election::Body body;
  Clock has{};  // the sender's replica clock
  bool operator==(const ElectionMessage&) const = default;
};

}  // namespace kv
