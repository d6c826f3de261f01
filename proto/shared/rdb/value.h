// The contents of one Redis key, whichever way a version of Redis or Valkey has encoded them.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace kv::rdb {

using Texts = std::vector<std::string>;

// Times are milliseconds since 1970. Redis keeps those of hash fields in 48 bits.
constexpr std::int64_t kLatestMs = std::int64_t{1} << 48;

struct StreamId {
  std::uint64_t ms = 0;
  std::uint64_t number = 0;
  auto operator<=>(const StreamId&) const = default;
};

struct StreamEntry {
  StreamId id{};
  Texts fields{};  // and values
  bool operator==(const StreamEntry&) const = default;
};

struct StreamGroup {
  struct Consumer {
    std::string name{};
    std::int64_t seen_ms = 0;
  };
  struct Pending {
    StreamId id{};
    std::string consumer{};
    std::int64_t given_ms = 0;
    std::int64_t count = 0;
  };
  std::string name{};
  StreamId last{};
  std::optional<std::int64_t> entries_read{};
  std::vector<Consumer> consumers{};
  std::vector<Pending> pending{};
};

struct Stream {
  std::vector<StreamEntry> entries{};  // ascending
  StreamId last{};
  StreamId deleted{};
  std::int64_t added = 0;
  std::vector<StreamGroup> groups{};
};

enum class Type { kUnsupported, kString, kHash, kList, kSet, kSortedSet, kStream };

struct Value {
  Type type = Type::kUnsupported;
  Texts items{};                           // a string; elements; members; or fields and values
  std::vector<double> scores{};            // of each member
  std::vector<std::int64_t> expires_ms{};  // of each field, 0 for never; or empty
  Stream stream{};
  std::string unsupported{};  // of kUnsupported: "arrays", "values of the module type ..."
};

}  // namespace kv::rdb
