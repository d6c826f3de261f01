// The requests of a sequential client and their answers, in the terms of the public API.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace kv::sequential {

using Values = std::vector<std::string>;

struct Bucket {
  std::string name;
  std::string policy;
  std::int64_t ttl_ms = 0;
  std::string separator{};  // of key groups
  bool is_private = false;  // One client creates it, changes its TTL and deletes it.

  bool holds_numbers() const { return policy == "counter" || policy == "max" || policy == "min"; }
  bool has_windows() const { return holds_numbers() && ttl_ms > 0; }
  bool holds_collections() const { return policy == "set" || policy == "map"; }
};

// The name of something that has a value: a key, an element of a set, or a field of a map.
struct Address {
  std::string key;
  std::vector<std::string> path{};  // only in a map
  std::string type{};               // only in a map: the policy of the field
  std::string element{};
  std::strong_ordering operator<=>(const Address&) const = default;
};

// A token, and what the client knows about it. Operations are numbered from 1. The token of a get
// has seen all earlier writes. That of a write has seen the write, and what its own token had seen.
struct Token {
  std::string bytes{};  // opaque
  std::uint64_t read_at = 0;
  std::set<std::uint64_t> writes{};
  std::optional<Values> values{};  // that the key had, sorted; a put does not tell them

  bool has_seen(std::uint64_t write) const { return write <= read_at || writes.contains(write); }
};

enum class Verb : std::uint8_t {
  kGet,
  kPut,     // also adds an element to a set
  kDelete,  // also removes an element or a field
  kAdd,
  kList,   // reads all that a set or map holds at or below the path
  kClear,  // removes the same
  kScan,
  kTouch,
  kHas,   // asks whether a set has an element
  kSize,  // counts the elements of a set
  kCreateBucket,
  kSetBucketTtl,  // to that of the operation's bucket
  kDeleteBucket,
};

struct Operation {
  std::uint64_t number = 0;
  Verb verb = Verb::kGet;
  Bucket bucket{};
  Address address{};    // a scan starts at this key
  std::string value{};  // to put, or the amount to add
  std::optional<Token> token{};
  std::string condition{};  // empty, "if_absent", "if_current" or "if_exists"
  std::int64_t ttl_ms = 0;
  bool is_ttl_absolute = false;  // It is sent as the time at which it ends, by the client's clock.
  // Of the put of a `modify`: the expiry time that its get has returned, which the value keeps.
  std::int64_t kept_expiry_ms = 0;
  std::string prefix{};     // of a scan
  std::uint32_t limit = 0;  // of a scan; 0 means no limit
  bool is_reverse = false;

  // These say how the operation is sent. The model does not look at them.
  std::size_t node = 0;
  std::string level = "quorum";
  bool in_session = false;
  std::int64_t pause_ms = 0;  // before it is sent
  std::string request_id{};
  bool is_first_attempt = false;

  const std::string& policy() const { return address.type.empty() ? bucket.policy : address.type; }
  bool is_read() const {
    return verb == Verb::kGet || verb == Verb::kList || verb == Verb::kScan || verb == Verb::kHas ||
           verb == Verb::kSize;
  }
  bool changes_bucket() const { return verb >= Verb::kCreateBucket; }
  bool scans_group() const {
    return !bucket.separator.empty() && prefix.ends_with(bucket.separator);
  }
  bool removes() const {
    return verb == Verb::kDelete || verb == Verb::kClear ||
           (policy() == "flag" && value == "false");
  }
};

struct Row {
  Address address;
  Values values;
};

struct Answer {
  std::string code =
      "OK";  // the name of a gRPC status; NOT_FOUND if a write needs a value and finds none
  bool is_unknown = false;  // the write has failed, but may take effect
  std::string message{};
  // Of a get; the sum after an addition to a strict key; a size; or "" if a set has the element.
  Values values{};
  std::vector<Row> rows{};  // of a list or a scan
  std::string token{};
  std::int64_t sent_ms = 0;
  std::int64_t received_ms = 0;
  std::vector<std::int64_t> expires_ms{};  // of a get: when each stored value expires, or 0

  // Whether the request failed for a reason that says nothing about the data.
  bool is_unserved() const {
    return code == "UNAVAILABLE" || code == "DEADLINE_EXCEEDED" || code == "RESOURCE_EXHAUSTED";
  }
};

// What counts as close to an expiry.
struct Tolerance {
  std::int64_t clocks_ms = 0;  // how far the clocks of the nodes are apart
  // A strict key expires only when a node is sure of the others' clocks, which it knows to within a round trip.
  std::int64_t strict_delay_ms = 0;
};

std::string to_string(const Values& values);
std::string to_string(const Address& address);
std::string to_string(const Operation& operation, const Answer& answer);

}  // namespace kv::sequential
