// While one lives, the process has so long to end. A stop waits for a disk, for clients, for a name server; none of them is to keep a node
// that has been told to go.
#pragma once

#include <chrono>
#include <thread>

namespace kv {

class StopLimit {
 public:
  explicit StopLimit(std::chrono::milliseconds limit);

 private:
  std::jthread thread_;
};

}  // namespace kv
