// How many requests clients have made, how they ended, and how long they took.
//
// To count a request costs three additions to memory that few other threads write to, and no lock. Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "node/base/types.h"

namespace kv {

enum class RequestKind : std::uint8_t { kGet, kPut, kDelete, kUpdate, kLeaves, kBatch, kScan };
constexpr std::array<const char*, 7> kRequestKinds = {"get",    "put",   "delete", "update",
                                                      "leaves", "batch", "scan"};

class RequestMeter {
 public:
  // Upper bounds of the classes that requests are counted in by their time; one more has the rest.
  static constexpr std::array<std::int64_t, 16> kBoundsUs = {
      100,    250,     500,     1000,    2500,      5000,      10'000,     25'000,
      50'000, 100'000, 250'000, 500'000, 1'000'000, 2'500'000, 10'000'000, 60'000'000};

  static std::size_t class_of(std::int64_t took_us);

  static constexpr std::int32_t kCodes = 17;  // of gRPC, from 0, which is OK

  void count(RequestKind kind, Level level, std::int32_t code, std::int64_t took_us);

  // Totals since the start of the process.
  struct Latencies {
    std::array<std::uint64_t, kBoundsUs.size() + 1> requests{};  // by class
    std::uint64_t sum_us = 0;
  };
  Latencies latencies(RequestKind kind, Level level) const;
  Latencies latencies(RequestKind kind) const;  // at any level
  std::uint64_t ended(RequestKind kind, std::int32_t code) const;

  // The shared streams of gRPC clients. Their operations are also counted as requests.
  struct Streams {
    std::uint64_t open = 0;
    std::uint64_t messages = 0;  // with operations, since the start of the process
    std::uint64_t operations = 0;
  };
  void set_open_streams(std::size_t count) { open_streams_ = count; }
  void count_stream_message(std::size_t operations) {
    ++stream_messages_;
    stream_operations_ += operations;
  }
  Streams streams() const { return {open_streams_, stream_messages_, stream_operations_}; }

 private:
  using Counter = std::atomic<std::uint64_t>;
  struct Times {
    std::array<Counter, kBoundsUs.size() + 1> requests{};
    Counter sum_us{};
  };
  // Threads take turns at these, so that two rarely share one.
  struct alignas(64) Stripe {
    std::array<std::array<Times, 4>, kRequestKinds.size()> times{};  // by kind and level
    std::array<std::array<Counter, kCodes>, kRequestKinds.size()> ended{};
  };

  std::array<Stripe, 8> stripes_;
  Counter open_streams_{};
  Counter stream_messages_{};
  Counter stream_operations_{};
};

}  // namespace kv
