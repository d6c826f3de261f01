#include "jepsen-style-tests/checkers/sequential/generator.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace kv::sequential {
namespace {

constexpr std::int64_t kShortTtlMs = 150;
constexpr std::int64_t kLongTtlMs = 3'600'000;
constexpr std::size_t kKeysPerBucket = 3;
constexpr std::size_t kKeptTokens = 4;

bool one_in(Rng& rng, std::uint64_t count) { return rng.below(count) == 0; }

template <typename T>
T one_of(Rng& rng, const std::vector<T>& choices) {
  return choices[rng.below(choices.size())];
}

void choose_for_key(Rng& rng, const std::vector<Token>& tokens, Operation& operation) {
  const std::string& policy = operation.policy();
  operation.verb =
      one_of<Verb>(rng, {Verb::kGet, Verb::kGet, Verb::kPut, Verb::kPut, Verb::kDelete});
  if (operation.verb == Verb::kPut &&
      (policy == "counter" || (policy == "strict" && one_in(rng, 2))))
    operation.verb = Verb::kAdd;
  if (operation.verb == Verb::kGet || operation.verb == Verb::kAdd) return;
  if (!tokens.empty() && one_in(rng, 2)) {
    operation.token = one_in(rng, 2) ? tokens.back() : one_of(rng, tokens);
    if (one_in(rng, 2)) operation.condition = "if_current";
  } else if (operation.verb == Verb::kPut && one_in(rng, 4)) {
    operation.condition = "if_absent";
  }
}

void choose_for_collection(Rng& rng, Operation& operation) {
  Address& address = operation.address;
  const bool is_map = operation.bucket.policy == "map";
  operation.verb = one_in(rng, 12)
                       ? Verb::kClear
                       : one_of<Verb>(rng, {Verb::kList, Verb::kPut, Verb::kPut, Verb::kDelete});
  if (operation.verb == Verb::kList || operation.verb == Verb::kClear) {
    if (is_map && one_in(rng, 3)) address.path = {"a"};
    return;
  }
  if (is_map) {
    address.type = one_of<std::string>(rng, {"register", "counter", "flag", "set"});
    address.path = {one_in(rng, 6) ? "b" : "a"};
    if (one_in(rng, 6)) address.path.emplace_back("inner");
  }
  if (operation.policy() == "set") address.element = one_in(rng, 3) ? "y" : "x";
  if (operation.policy() == "counter" && operation.verb == Verb::kPut) operation.verb = Verb::kAdd;
}

// Turns some operations into their relatives that need format 4.
void vary_for_format_4(Rng& rng, Operation& operation) {
  const std::string& policy = operation.bucket.policy;
  if (operation.token.has_value() || !operation.condition.empty()) return;
  if (operation.verb == Verb::kScan) {
    operation.is_reverse = one_in(rng, 2);
  } else if (operation.bucket.holds_collections()) {
    if (policy != "set" || operation.verb != Verb::kList) return;
    operation.verb = one_of<Verb>(rng, {Verb::kList, Verb::kHas, Verb::kSize});
    if (operation.verb == Verb::kHas) operation.address.element = one_in(rng, 3) ? "y" : "x";
  } else if ((policy == "lww" || policy == "strict") && one_in(rng, 3)) {
    operation.verb = Verb::kTouch;
  } else if (operation.verb == Verb::kDelete && one_in(rng, 2)) {
    operation.condition = "if_exists";
  }
}

std::string choose_value(Rng& rng, const Operation& operation) {
  const std::string& policy = operation.policy();
  if (operation.verb == Verb::kAdd) return absl::StrCat(rng.between(-20, 100));
  if (operation.verb != Verb::kPut || policy == "set") return "";
  if (policy == "flag") return one_in(rng, 3) ? "false" : "true";
  if (policy == "custom") return std::string(1, static_cast<char>('a' + rng.below(26)));
  if (policy == "max" || policy == "min") return absl::StrCat(rng.between(-200, 200), ".5");
  return absl::StrCat(operation.number);
}

void choose_modifying_write(Rng& rng, const Token& read, Operation& operation) {
  const bool has_value = !read.values.value().empty();
  operation.verb = has_value && one_in(rng, 5) ? Verb::kDelete : Verb::kPut;
  operation.token = read;
  operation.condition = has_value ? "if_current" : "if_absent";
}

// A key keeps its latest expiry time, unless one of its values has none or its bucket has a TTL.
std::int64_t expiry_to_keep(const Operation& get, const Answer& answer) {
  if (answer.expires_ms.empty() || get.bucket.ttl_ms > 0) return 0;
  const auto [first, last] = std::ranges::minmax(answer.expires_ms);
  return first == 0 ? 0 : last;
}

bool takes_ttl(const Operation& operation) {
  if (operation.bucket.holds_numbers())
    return operation.bucket.has_windows() &&
           (operation.verb == Verb::kPut || operation.verb == Verb::kAdd);
  return operation.verb == Verb::kTouch || (operation.verb == Verb::kPut && !operation.removes());
}

}  // namespace

std::vector<Bucket> buckets_for(const Settings& settings) {
  std::vector<Bucket> buckets{{"lww", "lww"},
                              {"siblings", "siblings"},
                              {"custom", "custom"},
                              {"fww", "fww"},
                              {"max", "max"},
                              {"min", "min"},
                              {"counter", "counter"},
                              {"register", "register"},
                              {"flag", "flag"},
                              {"set", "set"},
                              {"map", "map"},
                              {"strict", "strict"},
                              {"expiring", "lww", kShortTtlMs}};
  if (settings.uses_format_4) {
    for (const char* policy : {"lww", "set", "strict"})
      buckets.push_back({absl::StrCat("grouped-", policy), policy, 0, ":"});
    for (const char* policy : {"counter", "max", "min"})
      buckets.push_back({absl::StrCat("expiring-", policy), policy, kShortTtlMs});
  }
  if (settings.has_private_buckets)
    for (const char* policy : {"lww", "counter"})
      buckets.push_back({.name = settings.prefix + policy, .policy = policy, .is_private = true});
  return buckets;
}

std::vector<Step> make_steps(std::uint64_t seed, std::size_t rounds, const Settings& settings) {
  Rng rng(seed);
  std::vector<Step> steps;
  const std::vector<Bucket> all = buckets_for(settings);
  const std::size_t buckets = all.size();
  for (std::size_t visit = 0; visit < rounds * buckets; ++visit) {
    const std::size_t bucket = visit % buckets;
    const auto key = static_cast<std::uint32_t>(bucket + buckets * rng.below(kKeysPerBucket));
    const std::string& name = all[bucket].name;
    const std::int64_t most = name == "map" || name == "lww" || all[bucket].is_private ? 50 : 20;
    for (std::int64_t left = rng.between(6, most); left > 0; --left)
      steps.push_back({key, rng.next()});
  }
  return steps;
}

Operation Generator::next(const Step& step) {
  Rng rng(step.seed);
  const Key& key = keys_[step.key];
  Operation operation{.number = ++operations_, .bucket = buckets_[step.key % buckets_.size()]};
  if (choose_bucket_change(rng, operation)) return operation;
  const bool has_groups = !operation.bucket.separator.empty();
  std::string group = settings_.prefix;
  if (has_groups)
    absl::StrAppend(&group, "g", step.key / buckets_.size() % 2, operation.bucket.separator);
  operation.address.key = absl::StrCat(group, "k", step.key, ".", key.generation);
  if (key.modifies.has_value()) {
    choose_modifying_write(rng, key.tokens.back(), operation);
  } else if (one_in(rng, has_groups ? 4 : 15)) {
    operation.verb = Verb::kScan;
    operation.prefix = has_groups && one_in(rng, 4) ? settings_.prefix : group;
    if (!one_in(rng, 3)) operation.address.key.clear();
    operation.limit = one_in(rng, 3) ? 2 : 0;
  } else if (operation.bucket.holds_collections()) {
    choose_for_collection(rng, operation);
  } else {
    choose_for_key(rng, key.tokens, operation);
  }
  if (settings_.uses_format_4) vary_for_format_4(rng, operation);
  operation.value = choose_value(rng, operation);
  const bool needs_ttl = operation.verb == Verb::kTouch && operation.bucket.ttl_ms == 0;
  if (needs_ttl || (takes_ttl(operation) && one_in(rng, 3)))
    operation.ttl_ms = one_in(rng, 3) ? kLongTtlMs : kShortTtlMs;
  operation.is_ttl_absolute =
      operation.ttl_ms > 0 && settings_.has_absolute_expiry && one_in(rng, 3);
  if (takes_ttl(operation) && operation.ttl_ms == 0)
    operation.kept_expiry_ms = key.modifies.value_or(0);
  choose_route(rng, operation);
  if (key.expires_soon && one_in(rng, 4))
    operation.pause_ms = kShortTtlMs + settings_.tolerance.clocks_ms + 2;
  return operation;
}

bool Generator::choose_bucket_change(Rng& rng, Operation& operation) const {
  Bucket& bucket = operation.bucket;
  if (!bucket.is_private) return false;
  if (!created_.contains(bucket.name)) {
    operation.verb = Verb::kCreateBucket;
    bucket.ttl_ms = one_in(rng, 3) ? kShortTtlMs : 0;
    bucket.separator = one_in(rng, 3) ? ":" : "";
  } else if (one_in(rng, 25)) {
    operation.verb = Verb::kDeleteBucket;
  } else if (one_in(rng, 12)) {
    operation.verb = Verb::kSetBucketTtl;
    // A bucket of numbers cannot lose its TTL.
    const std::int64_t lasting_ms = bucket.holds_numbers() ? kLongTtlMs : 0;
    bucket.ttl_ms = bucket.ttl_ms == kShortTtlMs ? lasting_ms : kShortTtlMs;
  } else {
    return false;
  }
  operation.node = rng.below(settings_.nodes);
  return true;
}

// After a failure nobody knows the state of the bucket, so the client takes another.
void Generator::on_bucket_changed(std::size_t bucket, const Operation& operation,
                                  const Answer& answer) {
  buckets_[bucket] = operation.bucket;
  if (answer.code != "OK") {
    buckets_[bucket].name = absl::StrCat(settings_.prefix, operation.number);
  } else if (operation.verb == Verb::kDeleteBucket) {
    created_.erase(operation.bucket.name);
  } else if (operation.verb == Verb::kCreateBucket) {
    created_.insert(operation.bucket.name);
    for (auto& [number, key] : keys_)
      if (number % buckets_.size() == bucket) key = Key{key.generation, {}, false};
  }
}

// What a session does not cover at ONE is sent at ALL, the only level that sees all writes at ONE.
void Generator::choose_route(Rng& rng, Operation& operation) const {
  operation.node = rng.below(settings_.nodes);
  if (!settings_.in_session) {
    operation.level = one_in(rng, 6) ? "all" : "quorum";
    return;
  }
  const Verb verb = operation.verb;
  operation.in_session = verb != Verb::kScan || operation.scans_group();
  const bool is_covered = operation.in_session && operation.condition.empty() &&
                          !(operation.policy() == "fww" && verb == Verb::kPut) &&
                          !(operation.policy() == "strict" && operation.is_read());
  operation.level = is_covered ? "one" : "all";
}

void Generator::on_answer(const Step& step, const Operation& operation, const Answer& answer) {
  if (operation.changes_bucket())
    return on_bucket_changed(step.key % buckets_.size(), operation, answer);
  Key& key = keys_[step.key];
  key.modifies.reset();
  if (answer.is_unknown) key = Key{key.generation + 1, {}, false};
  if (operation.pause_ms > 0) key.expires_soon = false;
  if (answer.code != "OK") return;
  if (takes_ttl(operation))
    key.expires_soon |= operation.ttl_ms == kShortTtlMs || operation.bucket.ttl_ms > 0;
  if (answer.token.empty() || operation.verb == Verb::kAdd || operation.verb == Verb::kHas) return;
  Token token = operation.token.value_or(Token{});
  token.bytes = answer.token;
  if (operation.verb == Verb::kGet) {
    token.read_at = operation.number;
    token.values = answer.values;
    std::sort(token.values->begin(), token.values->end());
    if (operation.policy() != "counter" && step.seed % 3 == 0)
      key.modifies = expiry_to_keep(operation, answer);
  } else {
    token.writes.insert(operation.number);
    token.values = operation.removes() ? std::optional(Values{}) : std::nullopt;
  }
  if (key.tokens.size() == kKeptTokens) key.tokens.erase(key.tokens.begin());
  key.tokens.push_back(std::move(token));
}

}  // namespace kv::sequential
