// What commands cost, in counts that are the same on every machine.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "node/storage/engine.h"

namespace kv::redis {

// Stays 0 unless the test program's operator new adds to it.
inline thread_local std::size_t bytes_allocated = 0;

struct Costs {
  std::size_t gets = 0;
  std::size_t scans = 0;
  std::size_t entries = 0;  // that scans have visited
  std::size_t bytes_read = 0;
  std::size_t bytes_written = 0;
  std::size_t bytes_allocated = 0;  // shows work on what is in memory
};

// Adds to `costs` what is read through it, and what is allocated while it lives.
class CountedReads : public storage::Readable {
 public:
  CountedReads(const storage::Readable& engine, Costs& costs) : engine_(engine), costs_(costs) {}
  CountedReads(const CountedReads&) = delete;
  CountedReads& operator=(const CountedReads&) = delete;
  ~CountedReads() override { costs_.bytes_allocated += bytes_allocated - allocated_before_; }

  absl::StatusOr<std::optional<std::string>> get(storage::Family family,
                                                 std::string_view key) const override {
    auto value = engine_.get(family, key);
    ++costs_.gets;
    if (value.ok() && value->has_value()) costs_.bytes_read += key.size() + (*value)->size();
    return value;
  }

  absl::Status scan(storage::Family family, std::string_view from, std::string_view to,
                    const storage::Visitor& visit) const override {
    ++costs_.scans;
    return engine_.scan(family, from, to, [&](std::string_view key, std::string_view value) {
      ++costs_.entries;
      costs_.bytes_read += key.size() + value.size();
      return visit(key, value);
    });
  }

 private:
  const storage::Readable& engine_;
  Costs& costs_;
  const std::size_t allocated_before_ = bytes_allocated;
};

}  // namespace kv::redis
