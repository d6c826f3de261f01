// What a run asks for: which operations, how often, of which records. Pure, but for a counter of the records.
#pragma once

#include <absl/strings/string_view.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "client/src/load/keys.h"

namespace kv::client::load {

enum class Kind : std::uint8_t { kGet, kPut, kInsert, kScan, kReadModifyWrite };
inline constexpr std::size_t kKinds = 5;

// "get", "put", "insert", "scan", "read_modify_write".
absl::string_view name_of(Kind kind);

// The shares of the kinds, in percent, and the keys that go with them.
struct Mix {
  std::array<int, kKinds> percent{};
  Keys keys = Keys::kUniform;
  // The records are in key groups, and a scan reads the last ten of its record's group.
  bool is_grouped = false;

  bool has(Kind kind) const { return percent[static_cast<std::size_t>(kind)] > 0; }
};

// put, get, mixed, group, and a to f as YCSB defines them. Nothing for another name.
std::optional<Mix> mix_of(absl::string_view workload);

struct Operation {
  Kind kind = Kind::kGet;
  std::uint64_t record = 0;
  std::uint32_t length = 0;  // of a scan: how many records
};

// Thread-safe.
class Workload {
 public:
  Workload(const Mix& mix, std::uint64_t records)
      : mix_(mix), keys_(mix.keys, records), next_(records) {}

  Operation next(Random& random);

  const Mix& mix() const { return mix_; }

  // How many there are, with those that were inserted.
  std::uint64_t records() const { return next_.load(std::memory_order_relaxed); }

 private:
  const Mix mix_;
  const KeyChooser keys_;
  std::atomic<std::uint64_t> next_;
};

// "user" and twelve digits: keys sort as their numbers do.
inline constexpr std::size_t kKeyBytes = 16;
void write_key(std::uint64_t record, std::string& key);

// Keys of the same length in groups of 100: "user000000012/34".
inline constexpr char kGroupSeparator[] = "/";
std::string group_prefix(std::uint64_t record);
void write_grouped_key(std::uint64_t record, std::string& key);

}  // namespace kv::client::load
