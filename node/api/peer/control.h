// What the transport between nodes has to say for itself (proto/kv/v1/peer.proto: PeerFrame), as frames. Thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "node/api/peer/link.h"

namespace kv {

struct PeerControl {
  std::optional<PeerIdentity> hello{};
  struct Heartbeat {
    std::uint64_t sent_us = 0;
    WallMs wall;
    std::int64_t correction_ms = 0;
    bool is_busy = false;  // See ForegroundLoad.
  };
  std::optional<Heartbeat> heartbeat{};
  std::string refused{};     // the reason; empty: it is not
  std::string compressed{};  // compression.h
};

std::string hello_frame(const PeerIdentity& self);
std::string heartbeat_frame(std::uint64_t sent_us);  // with the wall clock of now
std::string refusal_frame(std::string_view reason, const PeerIdentity& self);
std::string refusal_frame(std::string_view reason);  // tells nothing of this node
std::string compressed_frame(std::string block);

// None: the bytes are no such frame.
std::optional<PeerControl> decode_control(std::string_view bytes);

}  // namespace kv
