// What one seed makes: a cluster's shape, and everything that will be done to it.
//
// A plan is data. It is made whole before anything runs, so that a failing one can be shortened by leaving actions out, and
// what is left still does the same at the same times.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/core/testing/cluster.h"

namespace kv::sim {

enum class Kind : std::uint8_t {
  // What clients do.
  kPut,
  kDelete,
  kGet,
  kScan,
  // Network.
  kCut,
  kIsolate,
  kHalves,
  kOneWay,
  kClog,
  kUnclog,
  kSlowLink,
  kLossy,
  kReplay,
  kFlap,
  kSwizzle,
  kHeal,
  // Processes.
  kCrash,
  kCrashAll,
  kStop,
  kPause,
  kStart,
  kStartDies,
  kStartAll,
  // Disks.
  kPowerLoss,
  kPowerLossAll,
  kWipe,
  kBackup,
  kRestore,
  kRollBack,
  kSwap,
  kCopy,
  kSlowDisk,
  kReadErrors,
  kCommitErrors,
  kSyncErrors,
  kDiskFull,
  kDiskWell,
  kRot,
  // Clocks.
  kClockJump,
  kClockDrift,
  // Members.
  kReform,
  kUpgrade,
  // Regions: those of `node` and `other`.
  kCutRegions,
  kSilenceRegions,
  kNarrow,
  kKillRelay,
  // Only bank plans have these.
  kGiveUp,         // The peers drop the node, which notices that only after `amount` ms.
  kCrashInCommit,  // The node dies after `amount` more commits of objects, before it sends anything.
  kLowDisk,        // The node's disk runs low, and has no space at all for `amount` ms.
  kPin,            // The Redis database is pinned to the node's region.
  kCount
};
constexpr std::size_t kKinds = static_cast<std::size_t>(Kind::kCount);
constexpr std::size_t kFirstFault = static_cast<std::size_t>(Kind::kCut);

std::string_view to_string(Kind kind);

// Which token a write sends.
enum class TokenUse : std::uint8_t { kNone, kLastRead, kOfOtherKey };

struct Action {
  std::int64_t at_ms = 0;
  Kind kind = Kind::kPut;
  std::uint32_t node = 0;
  std::uint32_t other = 0;  // a second node, or a bit per node
  std::uint32_t client = 0;
  std::uint32_t key = 0;
  std::uint64_t value = 0;    // a put's, unique in the plan but for attempts of one request
  std::uint64_t request = 0;  // attempts of one request have the same; 0: a write without an id
  Level level = Level::kQuorum;
  Durability durability = Durability::kOs;
  TokenUse token = TokenUse::kNone;
  std::int64_t amount = 0;  // a timeout, a duration, an offset in ms; permille; bytes
  bool is_strict = false;   // of a client of strict keys
  bool at_primary = false;  // a fault that hits the primary of the Redis database, and not `node`
  bool is_bank = false;     // a command of bank/bank_clients.h
  bool is_touch = false;    // Only a put of the workload "lifetimes" has this and the next.
  std::int64_t ttl_ms = 0;
};

std::string to_string(const Action& action);

// What a client of a bank plan sends. The journal's requests and claims are in workloads/invariants.h.
enum class BankUse : std::uint8_t {
  kTransfer,
  kLargeTransfer,  // It does not fit into one group of writes.
  kAudit,
  kJournalTransfer,
  kJournalAudit,
  kClaim,
  kRotation,
  kLimiter
};

// The settings of a *bank plan*, which tests that Redis commands arrive whole and in order.
struct BankPlan {
  enum class Drill : std::uint8_t { kNone, kCatchUp, kFullDisks };  // See bank/drills.h.

  std::vector<Level> write_levels{};  // A level that is listed twice is twice as frequent.
  Durability durability = Durability::kOs;
  bool is_pinned = false;
  // Some plans do without these audits, because their extra turns could hide a missing wake-up.
  bool audits_every_commit = false;
  Drill drill = Drill::kNone;
};

constexpr char kLowDiskError[] = "the disk is nearly full";

// The part of a run that tracer.h prints.
struct TraceOptions {
  std::int64_t from_ms = 0;
  std::int64_t to_ms = 0;
  std::string protos{};  // The directory of peer.proto.
};

struct Plan {
  std::uint64_t seed = 0;
  ClusterOptions cluster;
  std::uint32_t clients = 4;
  std::uint32_t keys = 12;
  std::int64_t max_ttl_ms = 0;  // a share of the puts expires within this time; 0: none does
  bool custom_expires = false;  // also of those to keys of policy custom
  std::vector<std::string> policies{""};  // what the names of keys begin with, in turn; "" is lww
  bool watchers = false;                  // whether somebody watches each node
  bool sessions = false;                  // whether the clients' gets, puts and deletes carry one
  bool history = false;                   // whether the run is judged by what its clients saw, too
  bool redis = false;                     // whether its clients speak the commands of Redis
  bool one_server = false;           // whether Redis clients are judged against a single server
  bool regions_redis = false;        // or against the merge table, in several regions
  bool sequential = false;           // whether one key-value client is judged against one server
  std::int64_t clocks_apart_ms = 0;  // at most, in such a plan
  bool uses_format_4 = false;        // whether that client also sends what needs this format
  bool lifetimes = false;            // whether clients touch keys and write numbers that expire
  bool reforms = false;              // whether nodes join and leave
  bool upgrades = false;             // whether the cluster votes on the disk format meanwhile
  bool regions = false;              // whether these clients work in several regions, also at LOCAL
  bool only_link_fails = false;      // between those regions
  std::int64_t outage_ms = 0;        // a long cut between them
  std::uint32_t strict_keys = 0;     // beside the others
  std::optional<std::uint32_t> wrong_clock;  // If set, no other node's clock is ever wrong.
  std::optional<BankPlan> bank;
  std::optional<TraceOptions> trace;  // The command line sets it, not the seed.
  std::int64_t chaos_ms = 20'000;
  std::vector<Action> actions;  // ascending in time
};

// So long after a partition has healed, a Redis database must be like one server again.
constexpr std::int64_t kReunitedMs = 500;

// Which kinds a plan may contain, each with a weight; 0 switches it off.
using Weights = std::array<std::uint32_t, kKinds>;

// A swarm (Groce et al., "Swarm Testing", ISSTA 2012): each seed switches kinds of fault and operation off at random and
// draws every limit and timeout anew, so that rare branches become common in some seeds.
Plan make_plan(std::uint64_t seed);
Plan make_one_server_plan(std::uint64_t seed);     // what make_plan gives for some seeds
Plan make_regions_redis_plan(std::uint64_t seed);  // and for some others
Plan make_bank_plan(std::uint64_t seed);           // likewise
Plan make_lifetimes_plan(std::uint64_t seed);      // likewise

// Returns the name of the seed's workload, which is one of kWorkloads.
std::string_view workload_of(std::uint64_t seed);
constexpr std::array<std::string_view, 10> kWorkloads{
    "bank",         "one-server", "merge-table", "purposes",    "sequential",
    "sequential-4", "lifetimes",  "redis",       "wrong-clock", "key-value"};

// Returns the layout of the database of a seed whose workload uses Redis commands.
BucketLayout redis_layout_of(std::uint64_t seed);

// Returns the newest disk format with which the seed's cluster may begin. In a quarter of the seeds
// that is the one before kOrderFormat, under which Redis data is replicated key by key. In another
// quarter it is the one before the latest, from which a released cluster upgrades.
std::uint32_t newest_format_of(std::uint64_t seed);

// Steps of make_plan for the seeds with regions: the first before there are actions, the second after all others.
void shape_regions(Plan& plan);
void add_region_actions(Plan& plan);

// The same two steps for the seeds with one wrong clock.
void shape_wrong_clock(Plan& plan);
void add_wrong_clock_actions(Plan& plan);

std::string describe(const Plan& plan);  // its shape, without the actions

}  // namespace kv::sim
