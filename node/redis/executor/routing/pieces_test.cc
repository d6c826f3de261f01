#include "node/redis/executor/routing/pieces.h"

#include <gtest/gtest.h>

#include "node/messages/redis_failure.h"

namespace kv::pieces_test {
namespace {

class PiecesTest : public testing::Test {
 protected:
  // Passes the next piece of the task to the assembler, and returns the assembler's reply.
  std::optional<RedisReply> send_piece() {
    request_ = {{task_.last_piece + 1, 1000}, "redis0", {}};
    fill_next_piece(task_, request_);
    task_.last_piece = request_.request;
    return assembler_.add(Instant{}, NodeIndex{1}, request_);
  }

  CommandTask task_{
      ClientCommand{1,
                    Partition{0},
                    "redis0",
                    {"SADD", "k", std::string(5 << 20, 'a'), std::string(5 << 20, 'b')},
                    kNever}};
  CommandRequest request_{};
  PieceAssembler assembler_;
};

TEST_F(PiecesTest, TheLastPieceYieldsTheWholeCommand) {
  EXPECT_EQ(send_piece(), RedisReply::ok());
  EXPECT_EQ(task_.sent_args, 1U);
  EXPECT_EQ(send_piece(), RedisReply::ok());
  EXPECT_FALSE(send_piece().has_value());
  EXPECT_TRUE(request_.args == task_.args);
}

TEST_F(PiecesTest, APieceThatComesTooLateIsRejected) {
  EXPECT_EQ(send_piece(), RedisReply::ok());
  assembler_.expire(after_ms(Instant{}, Router::kMuteMs));
  EXPECT_EQ(failure_of(send_piece().value()), RedisFailure::kRefused);
}

}  // namespace
}  // namespace kv::pieces_test
