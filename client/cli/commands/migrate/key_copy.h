// A whole key as one side had it: how to write it, and whether two are equal. Pure.
#pragma once

#include <functional>
#include <optional>
#include "client/cli/commands/migrate/resp.h"
#include "proto/shared/rdb/value.h"

namespace kv::cli::migrate {

constexpr std::uint64_t kDatabases = 16;
constexpr std::size_t kMostKeyMemory = std::size_t{32} << 30;

struct KeyId {
  std::uint64_t database = 0;
  std::string name{};
  auto operator<=>(const KeyId&) const = default;
};

std::string describe(const KeyId& key);  // db 0 "name"

struct KeyCopy {
  KeyId key{};
  std::optional<rdb::Value> value{};  // none: there is no such key
  std::int64_t expires_ms = 0;
  std::string error{};  // why it could not be read
};

// About the bytes that a node handles to store it.
std::size_t weight_of(const KeyCopy& copy);

// One RESTORE or DEL.
Words as_one_command(const KeyCopy& copy);
// The same in commands of bounded size, for a collection that is too large for one.
void as_many_commands(const KeyCopy& copy, const std::function<void(Words)>& add);

// Empty if clients see the same at `now_ms`. Leaves out what Redis does not tell its own replicas
// exactly: idle consumers, and the times and counts of deliveries.
std::string difference(KeyCopy source, KeyCopy target, std::int64_t now_ms,
                       std::int64_t tolerance_ms);

}  // namespace kv::cli::migrate
