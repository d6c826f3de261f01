// Chooses the operations of a sequential client: all that each policy offers, with fresh and stale
// tokens, conditions and TTLs, at changing nodes. A `modify` is sent as the client libraries send it:
// a get, and then a conditional write with its token that keeps the key's expiry time.
#pragma once

#include <map>

#include "jepsen-style-tests/checkers/sequential/operation.h"
#include "node/base/rng.h"

namespace kv::sequential {

// The buckets that must exist. Redis databases have their own model, in checkers/redis.
const std::vector<Bucket>& all_buckets();

// What is decided about an operation before the run. The rest depends on earlier answers.
struct Step {
  std::uint32_t key = 0;  // the number of a key, which also determines the bucket
  std::uint64_t seed = 0;
};

// In each round the client visits every bucket. It stays with a key for several operations, so that
// they meet replicas that lack the previous write.
std::vector<Step> make_steps(std::uint64_t seed, std::size_t rounds);

struct Settings {
  std::size_t nodes = 3;
  bool in_session = false;  // at ONE in a session, instead of at QUORUM and ALL
  std::string prefix{};     // of all keys; nobody else may write such keys
  Tolerance tolerance{};
  bool has_absolute_expiry = false;  // The transport can read and send expiry times.
};

class Generator {
 public:
  explicit Generator(Settings settings) : settings_(std::move(settings)) {}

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

  void choose_route(Rng& rng, Operation& operation) const;

  Settings settings_;
  std::uint64_t operations_ = 0;
  std::map<std::uint32_t, Key> keys_;
};

}  // namespace kv::sequential
