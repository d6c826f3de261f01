#include "node/api/grpc/multiplex/window_updates.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace kv::window_updates_test {
namespace {

int flags_for(std::vector<std::string> parts) {
  std::vector<iovec> pieces;
  pieces.reserve(parts.size());
  for (std::string& part : parts) pieces.push_back({part.data(), part.size()});
  msghdr message{};
  message.msg_iov = pieces.data();
  message.msg_iovlen = pieces.size();
  return send_flags_for(message, MSG_NOSIGNAL);
}

TEST(WindowUpdates, OnlyTheyAreDeferredAndOnlyOnRequest) {
  const std::string update("\0\0\4\x08\0\0\0\0\1\0\0\0\x40", 13);
  const std::string data("\0\0\4\0\0\0\0\0\1data", 13);
  EXPECT_EQ(flags_for({update}), MSG_NOSIGNAL);
  const DeferWindowUpdates defer;
  EXPECT_EQ(flags_for({update}), MSG_NOSIGNAL | MSG_MORE);
  EXPECT_EQ(flags_for({update.substr(0, 5), update.substr(5), update}), MSG_NOSIGNAL | MSG_MORE);
  EXPECT_EQ(flags_for({data}), MSG_NOSIGNAL);
  EXPECT_EQ(flags_for({update, data}), MSG_NOSIGNAL);
  EXPECT_EQ(flags_for({update, update, data}), MSG_NOSIGNAL);
}

}  // namespace
}  // namespace kv::window_updates_test
