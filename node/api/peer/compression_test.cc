#include "node/api/peer/compression.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <lz4frame.h>

#include <vector>

#include "absl/strings/str_cat.h"
#include "node/api/peer/control.h"
#include "node/api/peer/limits.h"
#include "node/base/rng.h"
#include "node/messages/frames.h"

namespace kv::compression_test {
namespace {

class Compression : public testing::Test {
 protected:
  // Returns the bytes that travelled.
  std::size_t carry_frames(const std::string& frames) {
    const std::string sent = compressor_.compress(frames);
    for (std::string_view left(sent); !left.empty() && status_.ok();)
      take(decode_control(take_frame(left).value().bytes).value().compressed);
    return sent.size();
  }
  std::size_t carry(const std::string& message) {
    std::string frames;
    append_frame(frames, message);
    return carry_frames(frames);
  }
  void take(const std::string& block) {
    status_ =
        decompressor_.take(block, [&](std::string_view message) { heard_.emplace_back(message); });
  }

  Compressor compressor_;
  Decompressor decompressor_;
  absl::Status status_;
  std::vector<std::string> heard_;
};

TEST_F(Compression, EachMessageCanBeReadAsSoonAsItIsSent) {
  Rng rng(1);
  for (const std::size_t size : {0U, 1U, 65'532U, 65'533U, 10U, 1'000'000U, 65'532U, 3U}) {
    for (const std::uint64_t letters : {2U, 256U}) {
      std::string message(size, ' ');
      for (char& byte : message) byte = static_cast<char>(rng.below(letters));
      heard_.clear();
      EXPECT_LE(carry(message), size + size / 100 + 32);
      ASSERT_EQ(status_, absl::OkStatus());
      ASSERT_TRUE(heard_ == std::vector{message}) << size;
    }
  }
}

TEST_F(Compression, SmallMessagesGainFromThoseBefore) {
  std::size_t plain = 0;
  std::size_t sent = 0;
  for (int i = 0; i < 1000; ++i) {
    const std::string message = absl::StrCat(
        "session:", i, R"({"user":)", i * 7,
        R"(,"country":"Portugal","theme":"dark","cart":[],"language":"pt","flags":["beta","mobile"]})");
    plain += message.size();
    sent += carry(message);
  }
  EXPECT_EQ(heard_.size(), 1000U);
  EXPECT_LT(sent, plain / 2);
}

TEST_F(Compression, ABlockThatGrowsTooMuchIsRejected) {
  const std::string zeros(10 << 20, '\0');
  std::string block(LZ4F_compressFrameBound(zeros.size(), nullptr), '\0');
  block.resize(LZ4F_compressFrame(block.data(), block.size(), zeros.data(), zeros.size(), nullptr));
  take(block);
  EXPECT_EQ(status_.message(), "a compressed block holds more than 64 KiB");
  EXPECT_THAT(heard_, testing::IsEmpty());
}

TEST_F(Compression, AMessageThatIsTooLargeIsRejectedAtItsHead) {
  static_assert(kMaxFrameBytes == 0x04000000);
  carry_frames(std::string("\x01\x00\x00\x04", kFrameHead));
  EXPECT_EQ(status_.message(), "a compressed message is larger than 64 MiB");
}

}  // namespace
}  // namespace kv::compression_test
