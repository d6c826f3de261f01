// The bytes of the live keys that one replica holds of a database with a size limit, and which keys
// it gives up when they are too many.
//
// It reads all leaves once, in turns. From then on writes report their sizes, and a range
// (size_ranges.h) is read again only to split it, to evict from it, or when keys in it have expired.
// Nothing is stored. Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/redis/database/key_listing.h"
#include "node/redis/eviction/size_limit.h"
#include "node/redis/eviction/size_ranges.h"
#include "node/redis/eviction/use_times.h"

namespace kv::redis {

// For a command that adds data.
enum class Room : std::uint8_t {
  kEnough,
  kSoon,  // the command is to wait until more has been counted or evicted
  kNone,
};

class SizeCount {
 public:
  // `max_bytes`: this partition's share of the limit. `uses` outlives it.
  SizeCount(const SizeLimit& limit, std::uint64_t max_bytes, const UseTimes& uses);

  std::size_t bytes() const { return ranges_->live(); }
  bool is_over() const { return bytes() > max_bytes_; }
  std::size_t memory() const { return ranges_->memory(); }
  void set_max_bytes(std::uint64_t max_bytes) { max_bytes_ = max_bytes; }

  // Comes before each of the next four.
  void catch_up(const Keyspace& keyspace, WallMs now);
  Room room_for(const Args& command) const;
  bool is_urgent() const;  // writers wait for work(), or soon will
  bool has_work() const { return ranges_->has_stale() || must_evict(); }

  struct Evictor {
    absl::FunctionRef<bool(const std::string& key)> is_held;  // by a command
    absl::FunctionRef<bool(const std::string& key)> evict;    // false: nothing was deleted
  };
  // Counts and evicts, until it has spent `budget`, in leaves read. `evictor`: null to count only.
  absl::Status work(const DatabaseView& keys, std::size_t& budget, const Evictor* evictor);
  void fit_memory(std::size_t most_bytes);

  void on_resize(std::string_view storage_key, const LeafWatch::Resize& resize);
  void on_change_of_key(std::string_view prefix, bool is_gone);
  void start_over();

 private:
  struct Candidate {
    std::int64_t rank = 0;
    std::string key;
    auto operator<=>(const Candidate&) const = default;
  };
  // What was read of one range.
  struct Survey {
    storage::KeyRange range{};
    SizeRanges::Size size{};
    std::vector<Candidate> candidates{};
    std::vector<std::int64_t> expiries{};
    std::string last_key{};     // what its leaves begin with; empty: there is none
    bool ends_expired = false;  // that key has
  };

  bool must_evict() const;
  absl::StatusOr<Survey> survey(const DatabaseView& keys, storage::KeyRange range) const;
  absl::Status add_key(const DatabaseView& keys, std::span<const Item> leaves,
                       Survey& survey) const;
  void record(const Survey& survey, std::size_t& budget);
  absl::Status recount(const DatabaseView& keys, std::size_t& budget);
  absl::Status evict_some(const DatabaseView& keys, std::size_t& budget, const Evictor& evictor);

  const storage::Bucket database_;
  const Eviction eviction_;
  const UseTimes& uses_;
  std::uint64_t max_bytes_;
  std::optional<SizeRanges> ranges_;  // always there
  std::uint64_t generation_ = 0;      // see Flushes::generation()
  WallMs now_{};                      // as of catch_up()
  std::size_t first_leaves_ = 0;      // to be read before it admits a command
  std::size_t debt_ = 0;              // net growth since it went over the limit
  bool is_evicting_ = false;          // and the last turn was too short for it
  std::size_t widened_at_ = 0;        // memory of the ranges, after that
};

}  // namespace kv::redis
