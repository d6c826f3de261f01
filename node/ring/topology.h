// The document that all nodes agree on: who is a member, and which of them hold each partition.
//
// Its versions follow each other, and each is decided by a vote among the members of the one before (node/core/topology/voting.h). A
// partition that goes to other nodes does so in steps, each of which is a version: see docs/design/membership.md. Plain data; the
// functions that make one version from another are in node/ring/plan.h.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace kv {

// The latest disk format that this release knows (docs/design/disk-format.md#format-versions).
constexpr std::uint32_t kLatestFormat = 4;
constexpr std::uint32_t kRegionsFormat = 2;  // the first that has regions
// The first format in which Redis commands are replicated whole and in order, under epochs.
constexpr std::uint32_t kOrderFormat = 3;
// The first format in which TTLs, fractions, scores and pushes merge as docs/redis/merging.md describes.
constexpr std::uint32_t kMergeFormat = 3;
// The first format that stores request ids in generations, including those of strict keys.
constexpr std::uint32_t kRequestsFormat = 3;
// The first format in which scrub compares values with a TTL.
constexpr std::uint32_t kScrubTtlsFormat = 4;
// The first format whose request records describe the attempt that made them (node/storage/attempt.h).
constexpr std::uint32_t kAttemptsFormat = 4;
// The first format in which a Redis key that is created again keeps the deadline of its earlier life.
constexpr std::uint32_t kEndedLivesFormat = 4;
// The first in which every page of a full transfer names the sender's stable dots.
constexpr std::uint32_t kStableDotsFormat = 4;
// The first format of a directory that may have a journal (node/storage/journal.h).
constexpr std::uint32_t kJournalFormat = 4;
// The first format under which nodes send each other bundles (node/messages/bundle_codec.h).
constexpr std::uint32_t kBundlesFormat = 4;
// The first with key groups, reverse scans, touches, expiring numbers and changes of buckets.
constexpr std::uint32_t kKeyGroupsFormat = 4;

// Versions of generation g lie above g times this. So what a lost region has decided meanwhile
// never looks later than the recovery that gave it up.
constexpr std::uint64_t kVersionsPerGeneration = 1'000'000'000;

// By the ids of members.
using RegionsById = std::map<std::string, std::string>;

struct Member {
  std::string id;
  std::string zone;
  // "host:port", as whoever added it knew them. Empty: as the configuration of each node says.
  std::string client_address{};
  std::string peer_address{};
  std::uint64_t since =
      1;                 // the version that it came with: tells it from an earlier one of its name
  bool votes = true;     // about the next version
  bool leaves = false;   // once others have its partitions
  bool is_lost = false;  // it will not return, somebody says: nobody waits for it
  std::string region{};  // of all members or of none
  bool operator==(const Member&) const = default;
};

// In Topology::members, by their place there; the preferred first.
using Places = std::vector<std::uint16_t>;

// How far a partition is on its way to other replicas. See docs/design/membership.md for what each step needs.
enum class Phase : std::uint8_t {
  kCopying = 1,  // the new ones are filled
  kJoining = 2,  // a write needs enough of the old and enough of the new ones
  kReading = 3,  // the same, and reads ask the new ones
};

struct Move {
  std::uint16_t partition = 0;
  Phase phase = Phase::kCopying;
  std::uint64_t since = 0;  // the version that began this phase
  Places to;
  bool operator==(const Move&) const = default;
};

// The last change that somebody planned.
struct Plan {
  enum class State : std::uint8_t {
    kNone = 0,
    kPlanned = 1,  // nothing moves yet
    kRunning = 2,
    kDone = 3,
    kAborted = 4,
  };
  State state = State::kNone;
  std::vector<Member> adds{};
  std::vector<std::string> removes{};
  std::uint32_t replicas = 0;  // wished for from then on; 0: as before
  std::uint32_t replicas_before = 0;
  std::set<std::uint32_t> bucket_n{};  // numbers of replicas that buckets may have besides
  std::uint64_t copies = 0;            // replicas that it brings to other nodes
  std::int64_t began_ms = 0;           // since 1970, like the next; 0: not yet
  std::int64_t ended_ms = 0;
  bool is_read = false;          // from some replica that it has made
  RegionsById regions{};         // that members have from the commit on
  RegionsById regions_before{};  // of the same members
  bool operator==(const Plan&) const = default;
};

// A Redis database whose only primary is in one region.
struct Pin {
  std::string region;
  std::uint64_t since = 0;     // the version that made or moved it
  std::uint32_t bucket_n = 0;  // replicas of the database's keys; 0: as the cluster's
  bool operator==(const Pin&) const = default;
};

// Regions were given up, which began a generation (node/ring/recovery.h).
struct Recovery {
  std::uint64_t id = 0;
  bool is_forced = false;  // all survivors decided it, because they were no majority
  bool operator==(const Recovery&) const = default;
};

struct Topology {
  std::uint64_t version = 1;
  std::uint32_t partitions = 1;  // of each key space
  std::uint32_t replicas_wished = 1;
  std::set<std::uint32_t>
      bucket_n{};  // other numbers of replicas, of which there is a key space each
  std::vector<Member> members;
  std::vector<Places> replicas;  // by partition; none: there is no such key space
  std::vector<Move> moves{};     // by partition, ascending
  std::vector<std::string> removed{};
  Plan plan{};
  std::uint32_t format = 1;  // the disk format that every member knows and writes; it never falls
  std::map<std::string, Pin, std::less<>> pins{};  // by the name of the bucket
  std::vector<Recovery> recoveries{};  // the oldest first; their number is the generation
  std::set<std::string> given_up{};    // ids of nodes that were lost with their region
  bool operator==(const Topology&) const = default;
};

}  // namespace kv
