#include "node/keyspace/format2/stored_expiry.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "node/base/simulation.h"
#include "node/keyspace/layout/key_layout.h"

namespace kv::format2 {
namespace {

// Returns the version in `object` that has the dot before that of `version`, or null.
const Version* version_before(const Version& version, const Object& object) {
  const Dot dot{version.dot.actor, version.dot.counter - 1};
  const auto found = std::find_if(object.versions.begin(), object.versions.end(),
                                  [&](const Version& each) { return each.dot == dot; });
  return found == object.versions.end() ? nullptr : &*found;
}

bool begins_with(const Version& expiry, char first) {
  return expiry.value.has_value() && expiry.value->starts_with(first);
}

// True if `other` overrides `expiry`, when both apply to the same string.
bool yields_to(const Version& expiry, const Version& other) {
  const auto rank = [](const Version& each) {
    if (each.until.ms != 0) return 0;
    return begins_with(each, '-') ? 1 : 2;
  };
  return rank(expiry) != rank(other) ? rank(expiry) < rank(other) : is_earlier(expiry, other);
}

}  // namespace

Object all_expiries(Object expiry, const Object& strings) {
  for (const Version& set : strings.versions)
    if (has_expiry(set))
      expiry.versions.push_back({.dot = set.dot,
                                 .hlc = set.hlc,
                                 .value = std::to_string(set.until.ms),
                                 .until = set.until});
  sort_by_dot(expiry.versions);
  return expiry;
}

const Version* effective_expiry(const Object& expiries, const Object& strings,
                                absl::FunctionRef<Object()> read_bindings) {
  const Version* visible = latest_of(strings.versions);
  const bool has_string = visible != nullptr;
  std::optional<Object> bindings;
  const auto applies = [&](const Version& expiry) {
    if (expiry.until.ms != 0) return has_string && expiry.dot == visible->dot;
    if (begins_with(expiry, '0')) return !has_string;
    if (const Version* set = version_before(expiry, strings); set != nullptr)
      return set == &*visible;
    if (!bindings.has_value()) bindings = read_bindings();
    const Version* binding = version_before(expiry, *bindings);
    return binding == nullptr || (has_string && binding->value == to_string(visible->dot));
  };
  const Version* effective = nullptr;
  for (const Version& expiry : expiries.versions)
    if ((effective == nullptr || yields_to(*effective, expiry)) && applies(expiry))
      effective = &expiry;
  return effective;
}

TtlRecord StoredExpiry::to_record() const {
  return {.deadline_ms = ms,
          .leaf = is_in_string ? layout::kStringField : layout::kExpiryField,
          .dot = dot,
          .hlc = hlc,
          .origin = hlc};
}

StoredExpiry stored_expiry(Object expiry, const Object& strings,
                           absl::FunctionRef<Object()> read_bindings) {
  StoredExpiry stored{.leaf = dots_of(expiry)};
  for (const Version& string : strings.versions)
    if (has_expiry(string)) stored.strings.push_back(string.hlc);
  const Object all = all_expiries(std::move(expiry), strings);
  stored.has_any = !all.versions.empty();
  const Version* effective = effective_expiry(all, strings, read_bindings);
  if (KV_PLANTED(kTimeOfAnyValue) && stored.has_any) effective = &all.versions.back();
  if (effective == nullptr) return stored;
  stored.ms = layout::expiry_ms(effective->value.value_or(""));
  stored.dot = effective->dot;
  stored.hlc = effective->hlc;
  stored.is_in_string = effective->until.ms != 0;
  return stored;
}

StoredExpiry stored_expiry(const Version& string) {
  return {.ms = string.until.ms,
          .dot = string.dot,
          .hlc = string.hlc,
          .is_in_string = true,
          .has_any = true,
          .strings = {string.hlc}};
}

}  // namespace kv::format2
