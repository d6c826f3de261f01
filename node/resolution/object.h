// What a replica stores under one key, and how two replicas' views of it become one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "node/base/hlc.h"
#include "node/base/time.h"
#include "node/causality/clock.h"
#include "node/resolution/lineage.h"

namespace kv {

// How a register's version competes with earlier concurrent ones: it replaces them, or does so only
// if its number is greater, or less.
enum class Preference : std::uint8_t { kLatest, kGreater, kLess };

// As a Version::ttl_origin, this stands for the version's own timestamp.
constexpr Hlc kOwnTtl{1};

// A touch makes a *renewal*: a copy of a version with a new dot and a new expiry. It keeps the
// original's timestamp, so whatever beats the original beats the renewal too.
struct Renewal {
  Dot original{};  // The put that stored the value. Its counter is 0 in any other version.
  Hlc at{};        // Orders the renewals of one original.
  bool operator==(const Renewal&) const = default;
};

// The outcome of one write.
struct Version {
  Dot dot;
  Hlc hlc;
  // None: a marker, which a delete leaves in buckets of an ordered policy.
  std::optional<std::string> value;
  // From this time of the wall clock on it is not shown, but still contends: nothing older comes back. 0: never.
  WallMs expires{};
  SharedLineage lineage{};  // of a strict key
  // Of a Redis string: the time that it was set with. Other leaves may override that, so it drops
  // nothing by itself (node/keyspace/layout/key_layout.h).
  WallMs until{};
  // Of a Redis string, from format 3 on: the timestamp of the SET that chose `until`, even if it chose
  // no TTL. It is 0 if the version carries no such choice (node/keyspace/expiry/lifetime.h).
  Hlc ttl_origin{};
  Preference preference{};
  Renewal renewal{};
  bool operator==(const Version&) const = default;
};

inline bool is_renewal(const Version& version) { return version.renewal.original.counter != 0; }
// Returns the dot of the write that stored the version's value.
inline Dot origin_of(const Version& version) {
  return is_renewal(version) ? version.renewal.original : version.dot;
}

// The time of a version that says what was deleted, and is no value: see node/resolution/sums.h. Nodes of earlier versions take it for a
// value that has expired, and show it to nobody.
constexpr WallMs kResetTime{1};
inline bool is_reset(const Version& version) { return version.expires == kResetTime; }
inline bool is_value(const Version& version) {
  return version.value.has_value() && !is_reset(version);
}

// An expired version that a replica still lacks is *emptied*: it contends as before, without its bytes.
// It gets a time that is over by every clock, so that no node ever shows the empty value.
constexpr WallMs kEmptiedTime{2};
inline bool is_emptied(const Version& version) { return version.expires == kEmptiedTime; }
inline bool may_be_emptied(const Version& version) {
  return version.expires > kEmptiedTime && !version.lineage && version.value.has_value() &&
         !version.value->empty();
}

// Of a strict version that is a value; else 0.
inline Hlc fence_of(const Version& version) {
  return version.lineage && version.value.has_value() ? version.lineage->fence : Hlc{};
}

struct Object {
  std::vector<Version> versions;  // by dot, ascending
  // Dots known to be superseded for this key (and those of `versions`). At rest it is *stripped*:
  // what the replica clock covers is left out, because absence plus that clock says the same.
  Clock context;
  // Of a strict key: the time of the last version that this replica has voted for. It is stored, and never sent with the object.
  Hlc voted{};
  bool operator==(const Object&) const = default;

  bool empty() const { return versions.empty() && context.empty(); }
};

// A key as several replicas know it together, which a write's coordinator has found out by asking them.
struct ObservedKey {
  Object object;     // values that only other replicas hold are empty, unless they are numbers
  Clock superseded;  // what the write supersedes besides what its policy says
};

// The order of time: by HLC, and at the same HLC by dot. Renewals directly follow their original. Total.
bool is_earlier(const Version& a, const Version& b);
// Returns the latest version by that order, or null if there is none.
const Version* latest_of(const std::vector<Version>& versions);

void sort_by_dot(std::vector<Version>& versions);

bool has_value(
    const Object& object);  // some version is not a marker; a reset counts, as in earlier versions
Hlc greatest_hlc(const Object& object);  // 0 for no versions
Clock dots_of(const Object& object);     // of its versions
Clock markers_of(const Object& object);  // dots of its markers

bool is_expired(const Version& version, WallMs now);
std::vector<Version> without_expired(std::vector<Version> versions, WallMs now);

// Returns when the last of the values expires: 0 if one never does, and nullopt if there is no value.
std::optional<WallMs> end_of_window(const std::vector<Version>& versions);

// When a version is to be dropped, if it is causally stable by then: markers, and what expires. None for all others.
std::optional<WallMs> drop_time(const Version& version);
Clock perishables_of(const Object& object);  // dots of the versions that have one

// Joins `theirs` into `mine`:
// a version of mine stays unless they know its dot and no longer hold it; one of theirs comes in
// unless I know its dot and no longer hold it. `my_clock` and `their_clock` extend the two
// contexts: the replica clocks, where every dot either side has processed is known to be reflected;
// `their_clock` is empty for a delta, which speaks of itself only. Commutative, associative and
// idempotent in the sets of versions; resolving by policy comes afterwards. `mine.context` becomes
// the union of both contexts and `their_clock`; stripping it is the caller's business.
void join(Object& mine, const Clock& my_clock, const Object& theirs, const Clock& their_clock);

// Removes the versions that `context` covers and adds it to the object's context.
void discard(Object& object, const Clock& context);

// Drops from the context what the clock covers; or leaves it as it is, where the rest would be in more pieces.
void strip(Object& object, const Clock& clock);

}  // namespace kv
