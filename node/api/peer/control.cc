#include "node/api/peer/control.h"

#include <algorithm>
#include <climits>
#include <utility>

#include "kv/v1/peer.pb.h"
#include "node/messages/frames.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/foreground_load.h"

namespace kv {
namespace {

std::string frame_of(const v1::PeerFrame& control) {
  std::string frame;
  append_frame(frame, control.SerializeAsString(), kControlFrame);
  return frame;
}

void set_hello(const PeerIdentity& self, v1::Hello& hello) {
  hello.set_cluster(self.cluster);
  hello.set_node(self.node);
  hello.set_incarnation(self.incarnation);
  hello.set_ring(self.ring_digest);
  hello.set_protocol(self.protocol);
  hello.set_version(self.version);
  hello.set_topology(self.topology);
  hello.set_client_address(self.client_address);
  hello.set_peer_address(self.peer_address);
  hello.set_redis_address(self.redis_address);
  hello.set_tls(self.has_tls);
  hello.set_format(self.format);
}

PeerIdentity identity_of(const v1::Hello& hello) {
  return {.cluster = hello.cluster(),
          .node = hello.node(),
          .incarnation = hello.incarnation(),
          .ring_digest = hello.ring(),
          .version = std::max<std::uint64_t>(hello.version(), 1),
          .topology = hello.topology(),
          .client_address = hello.client_address(),
          .peer_address = hello.peer_address(),
          .protocol = hello.protocol(),
          .has_tls = hello.tls(),
          .format = std::max(hello.format(), 1U),
          .redis_address = hello.redis_address()};
}

}  // namespace

std::string hello_frame(const PeerIdentity& self) {
  v1::PeerFrame control;
  set_hello(self, *control.mutable_hello());
  return frame_of(control);
}

std::string heartbeat_frame(std::uint64_t sent_us) {
  v1::PeerFrame control;
  control.mutable_heartbeat()->set_sent_us(sent_us);
  const Now now = corrected_now().now;
  control.mutable_heartbeat()->set_wall_ms(now.machine.ms);
  control.mutable_heartbeat()->set_correction_ms(now.wall.ms - now.machine.ms);
  control.mutable_heartbeat()->set_busy(ForegroundLoad::of_process().is_node_busy(now.mono));
  return frame_of(control);
}

std::string refusal_frame(std::string_view reason, const PeerIdentity& self) {
  v1::PeerFrame control;
  set_hello(self, *control.mutable_hello());
  control.set_refused(reason.data(), reason.size());
  return frame_of(control);
}

std::string refusal_frame(std::string_view reason) {
  v1::PeerFrame control;
  control.set_refused(reason.data(), reason.size());
  return frame_of(control);
}

std::string compressed_frame(std::string block) {
  v1::PeerFrame control;
  control.set_compressed(std::move(block));
  return frame_of(control);
}

std::optional<PeerControl> decode_control(std::string_view bytes) {
  v1::PeerFrame frame;
  if (bytes.size() > INT_MAX || !frame.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
    return std::nullopt;
  PeerControl control;
  if (frame.has_hello()) control.hello = identity_of(frame.hello());
  if (frame.has_heartbeat())
    control.heartbeat = {frame.heartbeat().sent_us(), WallMs{frame.heartbeat().wall_ms()},
                         frame.heartbeat().correction_ms(), frame.heartbeat().busy()};
  control.refused = frame.refused();
  if (!frame.compressed().empty()) control.compressed = std::move(*frame.mutable_compressed());
  return control;
}

}  // namespace kv
