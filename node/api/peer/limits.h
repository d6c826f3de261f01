// Sizes and times of the connections between nodes, which both ends must agree on.
#pragma once

#include <cstddef>

namespace kv {

// A frame is closed at this size; one message may exceed it.
constexpr std::size_t kFrameBytes = 1 << 20;
constexpr int kMaxFrameBytes = 64 << 20;            // A key travels with all its siblings.
constexpr std::size_t kMaxWaitingBytes = 64 << 20;  // for a connection that shares no SendQueues
constexpr std::size_t kMaxEarlyBytes = 1 << 20;     // for a peer that was not reached yet
constexpr int kEarlyMs = 2000;                      // and so long they wait for it
constexpr int kSignOfLifeMs = 100;                  // between two, from whoever is reading
constexpr int kConnectTimeoutMs = 500;              // of one attempt
constexpr int kReconnectMs = 200;  // pause between attempts, plus as much at random

}  // namespace kv
