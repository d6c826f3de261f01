#include "jepsen-style-tests/simulation/judges/field_uses.h"

#include "absl/strings/str_cat.h"

namespace kv::sim {
namespace {

constexpr char kTimedHash[] = "timed";

Request read_timed_field(const std::string& field) {
  return {
      {"HGET", kTimedHash, field}, {}, [field](const RedisReply& reply, MergeTable::Command& read) {
        MergeTable::Reading& reading = read.reading.emplace(MergeTable::Reading{.key = field});
        if (!reply.is_null()) reading.shown[""] = reply.text;
      }};
}

}  // namespace

Request read_timed_hash(const std::string& judged_field) {
  return {{"HGETALL", kTimedHash},
          {},
          [judged_field](const RedisReply& reply, MergeTable::Command& read) {
            MergeTable::Reading& reading =
                read.reading.emplace(MergeTable::Reading{.key = judged_field});
            for (std::size_t i = 0; i + 1 < reply.items.size(); i += 2)
              if (reply.items[i].text == judged_field) reading.shown[""] = reply.items[i + 1].text;
          }};
}

Request use_timed_field(const Turn& turn) {
  using Does = MergeTable::Effect;
  // The first has many writes in flight, and the others rest until they are deleted.
  const std::string field = absl::StrCat("f", turn.rng.below(2) == 0 ? 0 : turn.rng.below(8));
  const std::string value = absl::StrCat("v", turn.number);
  const std::int64_t ttl_ms = turn.rng.between(20, turn.rng.below(8) == 0 ? 3'000 : 400);
  const std::string ttl = absl::StrCat(ttl_ms);
  const Does renewal{Does::kRenew, field, "", {}, ttl_ms};
  switch (turn.rng.below(10)) {
    case 0:
      return {{"HSET", kTimedHash, field, value},
              {{.key = field, .value = value, .is_field = true}}};
    case 1:
    case 2:
      return {{"HSETEX", kTimedHash, "PX", ttl, "FIELDS", "1", field, value},
              {{.key = field, .value = value, .ttl_ms = ttl_ms, .is_field = true}}};
    case 3:
    case 4:
      return {{"HPEXPIRE", kTimedHash, ttl, "FIELDS", "1", field}, {renewal}};
    case 5:
      return {{"HGETEX", kTimedHash, "PX", ttl, "FIELDS", "1", field}, {renewal}};
    case 6:
      if (turn.rng.below(2) == 0) return read_timed_hash(field);
      return {{"HGETDEL", kTimedHash, "FIELDS", "1", field}, {{Does::kRemove, field}}};
    default:
      return read_timed_field(field);
  }
}

}  // namespace kv::sim
