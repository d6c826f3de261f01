// Encoded messages one after another, as they travel between nodes: each behind its length, 4
// bytes, the least significant first. Lengths with the highest bit set are for what the transport
// itself has to say.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kv {

constexpr std::size_t kFrameHead = 4;
constexpr std::uint32_t kControlFrame = 1U << 31U;

inline void append_frame(std::string& frames, std::string_view bytes, std::uint32_t kind = 0) {
  const std::uint32_t head = static_cast<std::uint32_t>(bytes.size()) | kind;
  for (std::size_t i = 0; i < kFrameHead; ++i)
    frames.push_back(static_cast<char>(head >> (8U * i) & 0xffU));
  frames.append(bytes);
}

struct Frame {
  std::string_view bytes;
  bool is_control = false;
};

inline std::uint32_t frame_head(std::string_view frames) {
  std::uint32_t head = 0;
  for (std::size_t i = 0; i < kFrameHead; ++i)
    head |= std::uint32_t{static_cast<unsigned char>(frames[i])} << (8U * i);
  return head;
}

// Takes the first frame off the front, or none when it is not there as a whole.
inline std::optional<Frame> take_frame(std::string_view& frames) {
  if (frames.size() < kFrameHead) return std::nullopt;
  const std::uint32_t head = frame_head(frames);
  const std::size_t length = head & ~kControlFrame;
  if (frames.size() - kFrameHead < length) return std::nullopt;
  const Frame frame{frames.substr(kFrameHead, length), (head & kControlFrame) != 0};
  frames.remove_prefix(kFrameHead + length);
  return frame;
}

}  // namespace kv
