// Encodes the messages that every put and get causes as one frame for each peer and commit, a *bundle*.
// A PeerMessage for each partition would cost more to encode and decode than the requests themselves.
// Only a cluster that has voted for kBundlesFormat sends bundles.
//
//   bundle         0, which starts no Protobuf message; the version of the topology; entries
//   entry          kind (1), partition, timeline, and one of:
//   group          flags (1), the writes behind their length, and the predecessors if it has any
//   ack            flags (1), the promised epoch, and the dots
//   read request   flags (1), request (8), key behind its length, withhold_above, and the state (8), if any
//   same reply     request (8) and floor (8)
//   clock          the number of runs, and of each: actor (8), first counter, and last minus first
//
// Numbers without a size are varints. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "node/messages/message.h"

namespace kv {

// Replaces `entry` by the message as an entry of a bundle. Returns false if no entry can hold it.
bool encode_bundle_entry(const Message& message, std::string& entry);

// Builds the frames (frames.h) for one peer. Messages keep their order.
class FrameBuilder {
 public:
  void add_message(std::string_view encoded);
  // Adds the entry to the last frame if that is a small bundle of the same version, or starts a bundle.
  void add_entry(std::string_view entry, std::uint64_t version);

  const std::string& frames() const { return frames_; }
  void clear();

 private:
  std::string frames_;
  std::size_t bundle_at_ = std::string::npos;  // Where the last frame begins, if it is a bundle.
  std::uint64_t version_ = 0;
};

// Passes on each message of a frame, which is a bundle or a PeerMessage, with its encoded size. Stops
// with INVALID_ARGUMENT at the first invalid one, by the same rules as decode_message().
absl::Status decode_frame(std::string_view bytes,
                          absl::FunctionRef<void(Message&&, std::size_t bytes)> receive);

}  // namespace kv
