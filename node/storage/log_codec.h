// The values of the dot log. Each is stored under the dot of its last entry (keys.h: log_key).
//
//   one entry   flags (1), name of its request (8; if it has one), storage key
//   a group     0x80, how many entries (varint), and each as above behind its length (varint). Their dots
//               follow each other. From format 2 on
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "node/causality/clock.h"

namespace kv::storage {

// What a log entry says of its dot: the key that it was a write to; whether its version is to be dropped some day
// (drop_time): the marker of a delete, or a version that expires; and which request made it, if that had an id.
struct LogEntry {
  bool perishable = false;
  std::string_view storage_key;
  std::optional<std::uint64_t> request{};  // RequestId::name
};

constexpr std::uint64_t kMaxLogGroup = 256;  // entries

std::string log_value(const LogEntry& entry);

using LogVisitor = absl::FunctionRef<bool(Dot, const LogEntry&)>;

// A view of the entries of consecutive dots, each behind its length as in a group.
struct LogRun {
  Clock::Run dots;
  std::string_view entries;
};
// Visits the entries until `visit` returns false, and returns false in that case.
bool visit_log_run(const LogRun& run, LogVisitor visit);

// Entries of dots that follow each other, which become one value.
class LogGroup {
 public:
  bool empty() const { return count_ == 0; }
  Dot last() const { return last_; }
  bool has_room_for(Dot dot) const;  // it is the next one, too
  void add(Dot dot, const LogEntry& entry);
  std::string value() const;  // precondition: it is not empty
  // Returns all entries. Precondition: there are some. The view is valid until the next add().
  LogRun all() const {
    return {{last_.actor, last_.counter - count_ + 1, last_.counter}, entries_};
  }
  // Likewise returns the entries that were added since the last call, if any.
  std::optional<LogRun> take_new();

 private:
  std::string entries_;
  std::uint64_t count_ = 0;
  std::size_t taken_bytes_ = 0;
  std::uint64_t taken_count_ = 0;
  Dot last_{};
};

// Preconditions of both: the value was made above, and is stored under the dot `last`.
Clock::Run dots_in_log_value(Dot last, std::string_view value);
// Until `visit` returns false, which is then returned.
bool visit_log_value(Dot last, std::string_view value, LogVisitor visit);

}  // namespace kv::storage
