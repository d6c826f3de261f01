#include "node/storage/database.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <string>

#include "node/base/hash.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/storage/field_times.h"
#include "node/storage/record_codec.h"

namespace kv::storage {
namespace {

constexpr std::string_view kFlushes = "flushed databases";

// What follows the user key: a path of one field, and the policy of the leaf.
bool is_register(std::string_view storage_key, char field) {
  const std::array<char, 4> leaf = {field, '\0', '\0', static_cast<char>(PolicyKind::kRegister)};
  const std::string_view end(leaf.data(), leaf.size());
  return PolicyKind{storage_key.front()} == PolicyKind::kRedis && storage_key.ends_with(end) &&
         collection_prefix(storage_key).size() + end.size() == storage_key.size();
}

// What was written just before the version, if that is here.
const Version* before(const Version& version, const Object& object) {
  const Dot dot{version.dot.actor, version.dot.counter - 1};
  const auto found = std::find_if(object.versions.begin(), object.versions.end(),
                                  [&](const Version& each) { return each.dot == dot; });
  return found == object.versions.end() ? nullptr : &*found;
}

bool begins_with(const Version& time, char first) {
  return time.value.has_value() && time.value->starts_with(first);
}

// Of two times for one string.
bool yields_to(const Version& time, const Version& other) {
  const auto rank = [](const Version& each) {
    if (each.until.ms != 0) return 0;
    return begins_with(each, '-') ? 1 : 2;
  };
  if (KV_PLANTED(kSetTimeNotOverridden) && rank(time) * rank(other) == 0) return rank(other) == 0;
  return rank(time) != rank(other) ? rank(time) < rank(other) : is_earlier(time, other);
}

}  // namespace

std::string ordered_prefix(std::string_view key, char kind) {
  std::string prefix(key);
  const bool is_part = kind == kStreamEntries || kind == kStreamGroups;
  prefix.push_back(is_part ? kStreamField : kind);
  prefix.push_back('\0');
  return is_part ? prefix.append({'\1', kind}) : prefix;
}

bool is_expiry(std::string_view storage_key) { return is_register(storage_key, kExpiryField); }
bool is_timed(std::string_view storage_key) { return is_register(storage_key, kTimedField); }
bool is_string(std::string_view storage_key) { return is_register(storage_key, kStringField); }
bool is_end(std::string_view storage_key) { return is_register(storage_key, kEndField); }

bool is_of_spread(std::string_view storage_key) {
  return storage_key.front() == static_cast<char>(PolicyKind::kRedis) &&
         !user_key_of(storage_key).starts_with(kWhole);
}

std::string end_key(const Bucket& database, std::string_view user_key) {
  return leaf_key(database, user_key, {{std::string(1, kEndField)}, PolicyKind::kRegister, ""});
}

std::string flush_key(const Bucket& database, std::uint32_t number) {
  return end_key({PolicyKind::kRedis, std::string(kFlushes)},
                 database.name + " " + std::to_string(number));
}

bool is_flush(std::string_view storage_key) {
  return is_end(storage_key) && bucket_of(storage_key) == kFlushes;
}

std::string flushed_prefix(std::string_view flush_key) {
  const std::string name = collection_of(flush_key);
  return keys_with_prefix({PolicyKind::kRedis, name.substr(0, name.rfind(' '))}, "").from;
}

std::int64_t expiry_ms(std::string_view value) {
  std::int64_t ms = 0;
  const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), ms);
  const bool is_number = error == std::errc() && end == value.data() + value.size();
  return is_number && ms > 0 && ms <= kMaxExpiresMs ? ms : 0;
}

std::int64_t due_ms(std::string_view value) {
  return expiry_ms(value.substr(value.starts_with('-') ? 1 : 0));
}

WallMs due_time(std::string_view storage_key, std::string_view value, WallMs until) {
  if (is_field_time(storage_key)) return WallMs{field_expiry_ms(value)};
  return until.ms == 0 && is_expiry(storage_key) ? WallMs{due_ms(value)} : until;
}

std::string beside(std::string_view storage_key, char field) {
  return std::string(collection_prefix(storage_key)) +
         std::string{field, '\0', '\0', static_cast<char>(PolicyKind::kRegister)};
}

Object times_of(Object expiry, const Object& strings) {
  for (const Version& set : strings.versions)
    if (set.until.ms != 0)
      expiry.versions.push_back({.dot = set.dot,
                                 .hlc = set.hlc,
                                 .value = std::to_string(set.until.ms),
                                 .until = set.until});
  sort_by_dot(expiry.versions);
  return expiry;
}

const Version* time_of(const Object& times, const Object& strings,
                       absl::FunctionRef<Object()> timed) {
  const Version* shown = latest_of(strings.versions);
  const bool has_string = shown != nullptr;
  std::optional<Object> names;
  const auto is_for_shown = [&](const Version& time) {
    if (time.until.ms != 0) return has_string && time.dot == shown->dot;
    if (begins_with(time, '0')) return !has_string;
    if (const Version* set = before(time, strings); set != nullptr) return set == &*shown;
    if (!names.has_value()) names = timed();
    const Version* named = before(time, *names);
    return named == nullptr || (has_string && named->value == to_string(shown->dot));
  };
  const Version* counts = nullptr;
  for (const Version& time : times.versions)
    if ((counts == nullptr || yields_to(*counts, time)) && is_for_shown(time)) counts = &time;
  return counts;
}

std::uint64_t digest_of_version(Dot dot) { return stable_hash(to_string(dot)); }

std::uint64_t digest_of_leaf(std::string_view name, std::string_view record) {
  const auto has_it = [&](const auto& range) {
    return name >= range.first && (range.second.empty() || name < range.second);
  };
  if (record.empty() || std::none_of(kWatchedLeaves.begin(), kWatchedLeaves.end(), has_it))
    return 0;
  const Object object = decode_object(record).value_or(Object{});
  std::uint64_t digest = 0;
  for (const Version& version : object.versions)
    if (is_value(version)) digest += digest_of_version(version.dot);
  return digest;
}

KeyRange siblings_of(std::string_view storage_key) {
  const std::string_view place = collection_prefix(storage_key);
  return {std::string(place), prefix_end(place)};
}

}  // namespace kv::storage
