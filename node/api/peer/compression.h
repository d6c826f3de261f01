// Messages to another region, compressed: one LZ4 stream for each connection, so that a small write
// refers to the 64 KiB that went before it.
//
// The stream holds frames (node/messages/frames.h). It travels in blocks, each in a control frame of
// its own; between two messages other frames may come. Not thread-safe.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"

struct LZ4F_cctx_s;
struct LZ4F_dctx_s;

namespace kv {

// What a block holds at most, decompressed.
constexpr std::size_t kCompressedBlockBytes = 64 << 10;

class Compressor {
 public:
  // Control frames from which all of `frames` can be read at once. Every result must be sent, in order.
  std::string compress(std::string_view frames);

 private:
  struct Free {
    void operator()(LZ4F_cctx_s* context) const;
  };
  std::unique_ptr<LZ4F_cctx_s, Free> context_;  // made when it is needed
};

class Decompressor {
 public:
  // Calls `receive` for each message that is whole now. INVALID_ARGUMENT: the block is corrupt, or
  // it or a message is too large; nothing more can be read then.
  absl::Status take(std::string_view block, absl::FunctionRef<void(std::string_view)> receive);

 private:
  struct Free {
    void operator()(LZ4F_dctx_s* context) const;
  };
  std::unique_ptr<LZ4F_dctx_s, Free> context_;  // made when it is needed
  std::string block_;
  std::string frames_;  // the beginning of a message
};

}  // namespace kv
