#include "node/storage/database.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <string>

#include "node/base/hash.h"
#include "node/base/limits.h"
#include "node/storage/record_codec.h"

namespace kv::storage {
namespace {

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

std::int64_t expiry_ms(std::string_view value) {
  std::int64_t ms = 0;
  const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), ms);
  const bool is_number = error == std::errc() && end == value.data() + value.size();
  return is_number && ms > 0 && ms <= kMaxExpiresMs ? ms : 0;
}

std::string beside(std::string_view storage_key, char field) {
  return std::string(collection_prefix(storage_key)) +
         std::string{field, '\0', '\0', static_cast<char>(PolicyKind::kRegister)};
}

const Version* time_of(const Object& times, const std::function<Object(char field)>& read) {
  if (times.versions.empty()) return nullptr;
  const Object strings = read(kStringField);
  const auto shown = std::max_element(strings.versions.begin(), strings.versions.end(), is_earlier);
  std::optional<Object> timed;
  const auto is_for_shown = [&](const Version& time) {
    const bool has_string = shown != strings.versions.end();
    if (time.value.has_value() && time.value->starts_with('0')) return !has_string;
    if (const Version* set = before(time, strings); set != nullptr) return set == &*shown;
    if (!timed.has_value()) timed = read(kTimedField);
    const Version* named = before(time, *timed);
    return named == nullptr || (has_string && named->value == to_string(shown->dot));
  };
  const Version* latest = nullptr;
  for (const Version& time : times.versions)
    if ((latest == nullptr || is_earlier(*latest, time)) && is_for_shown(time)) latest = &time;
  return latest;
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
