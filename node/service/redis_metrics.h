// What Redis clients have asked of this node since it started, as plain data.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "node/service/admission/request_meter.h"

namespace kv {

struct RedisMetrics {
  struct Command {
    std::string name;         // in lower case
    std::uint64_t calls = 0;  // with those that failed
    std::uint64_t errors = 0;
    RequestMeter::Latencies latencies{};
  };
  std::vector<Command> commands{};
  std::map<std::string, std::uint64_t> errors{};  // by their first word
};

}  // namespace kv
