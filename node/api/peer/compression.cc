#include "node/api/peer/compression.h"

#include <lz4frame.h>

#include <utility>

#include "node/api/peer/control.h"
#include "node/api/peer/limits.h"
#include "node/base/check.h"
#include "node/messages/frames.h"

namespace kv {
namespace {

std::size_t lz4_result(std::size_t result) {
  KV_CHECK(LZ4F_isError(result) == 0, "LZ4 has the memory and the room that it needs");
  return result;
}

}  // namespace

void Compressor::Free::operator()(LZ4F_cctx_s* context) const {
  LZ4F_freeCompressionContext(context);
}

void Decompressor::Free::operator()(LZ4F_dctx_s* context) const {
  LZ4F_freeDecompressionContext(context);
}

std::string Compressor::compress(std::string_view frames) {
  LZ4F_preferences_t preferences{};  // linked blocks of 64 KiB
  preferences.autoFlush = 1;
  std::string out;
  while (!frames.empty()) {
    const std::string_view some = frames.substr(0, kCompressedBlockBytes);
    frames.remove_prefix(some.size());
    std::string block(LZ4F_HEADER_SIZE_MAX + LZ4F_compressBound(some.size(), &preferences), '\0');
    std::size_t size = 0;
    if (context_ == nullptr) {
      LZ4F_cctx* made = nullptr;
      lz4_result(LZ4F_createCompressionContext(&made, LZ4F_VERSION));
      context_.reset(made);
      size = lz4_result(LZ4F_compressBegin(made, block.data(), block.size(), &preferences));
    }
    size += lz4_result(LZ4F_compressUpdate(context_.get(), block.data() + size, block.size() - size,
                                           some.data(), some.size(), nullptr));
    block.resize(size);
    out += compressed_frame(std::move(block));
  }
  return out;
}

absl::Status Decompressor::take(std::string_view block,
                                absl::FunctionRef<void(std::string_view)> receive) {
  if (context_ == nullptr) {
    LZ4F_dctx* made = nullptr;
    lz4_result(LZ4F_createDecompressionContext(&made, LZ4F_VERSION));
    context_.reset(made);
    block_.resize(kCompressedBlockBytes + 1);
  }
  std::size_t read = block.size();
  std::size_t size = block_.size();
  const std::size_t result =
      LZ4F_decompress(context_.get(), block_.data(), &size, block.data(), &read, nullptr);
  if (LZ4F_isError(result) != 0) return absl::InvalidArgumentError("a compressed block is corrupt");
  if (read < block.size() || size > kCompressedBlockBytes)
    return absl::InvalidArgumentError("a compressed block holds more than 64 KiB");
  frames_.append(block_, 0, size);
  std::string_view left(frames_);
  while (left.size() >= kFrameHead) {
    if (frame_head(left) > kMaxFrameBytes)  // as that of a control frame is
      return absl::InvalidArgumentError("a compressed message is larger than 64 MiB");
    const std::optional<Frame> frame = take_frame(left);
    if (!frame.has_value()) break;
    receive(frame->bytes);
  }
  if (left.size() == frames_.size()) return absl::OkStatus();
  frames_.erase(0, frames_.size() - left.size());
  if (frames_.capacity() > 4 * kCompressedBlockBytes) frames_.shrink_to_fit();
  return absl::OkStatus();
}

}  // namespace kv
