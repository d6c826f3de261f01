// Chooses the operations of a sequential client: all that each policy offers, with fresh and stale
// tokens, conditions and TTLs, at changing nodes. A `modify` is sent as the client libraries send it:
// a get, and then a conditional write with its token that keeps the key's expiry time.
#pragma once

#include <map>

#include "jepsen-style-tests/checkers/sequential/operation.h"
#include "node/base/rng.h"

namespace kv::sequential {

struct Settings {
  std::size_t nodes = 3;
  bool in_session = false;  // at ONE in a session, instead of at QUORUM and ALL
  std::string prefix{};     // of all keys; nobody else may write such keys
  Tolerance tolerance{};
  bool has_absolute_expiry = false;  // The transport can read and send expiry times.
  // Adds what needs disk format 4: key groups, reverse scans, touches, deletes if the key exists,
  // windows, and the size and membership test of sets.
  bool uses_format_4 = false;
  bool has_private_buckets = false;  // This needs format 4 too.
};

// The client's buckets. All but the private ones must exist. Redis databases have their own model, in
// checkers/redis.
std::vector<Bucket> buckets_for(const Settings& settings);

// What is decided about an operation before the run. The rest depends on earlier answers.
struct Step {
  std::uint32_t key = 0;  // the number of a key, which also determines the bucket
  std::uint64_t seed = 0;
};

// In each round the client visits every bucket. It stays with a key for several operations, so that
// they meet replicas that lack the previous write.
std::vector<Step> make_steps(std::uint64_t seed, std::size_t rounds, const Settings& settings = {});

class Generator {
 public:
  explicit Generator(Settings settings)
      : settings_(std::move(settings)), buckets_(buckets_for(settings_)) {}

  Operation next(const Step& step);
  void on_answer(const Step& step, const Operation& operation, const Answer& answer);

 private:
  struct Key {
    std::uint32_t generation = 0;  // the client takes a new key after an unknown outcome
    std::vector<Token> tokens;     // the latest few
    bool expires_soon = false;
    // Set if the latest token is that of a `modify`: the expiry time to keep, or 0.
    std::optional<std::int64_t> modifies{};
  };

  // Returns false if the operation is to be about keys instead.
  bool choose_bucket_change(Rng& rng, Operation& operation) const;
  void on_bucket_changed(std::size_t bucket, const Operation& operation, const Answer& answer);
  void choose_route(Rng& rng, Operation& operation) const;

  Settings settings_;
  std::vector<Bucket> buckets_;
  std::set<std::string> created_;  // the private buckets that exist
  std::uint64_t operations_ = 0;
  std::map<std::uint32_t, Key> keys_;
};

}  // namespace kv::sequential
