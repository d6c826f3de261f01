#include "node/api/peer/names.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>

#include "absl/synchronization/notification.h"

namespace kv::names_test {
namespace {

using testing::HasSubstr;

Names::Endpoints at(const std::string& address) {
  return {{boost::asio::ip::make_address(address), 1}};
}

constexpr std::chrono::hours kLong{1};

absl::StatusOr<Names::Endpoints> found(Names& names, const std::string& host,
                                       std::chrono::milliseconds patience = kLong) {
  boost::asio::io_context io;
  absl::StatusOr<Names::Endpoints> result = absl::UnknownError("not called");
  names.find(
      io, {host, "1"}, [&](const auto& answer) { result = answer; }, patience);
  io.run();
  return result;
}

TEST(Names, OneThatNobodyAnswersForHoldsUpNoOther) {
  const auto released = std::make_shared<absl::Notification>();
  Names names([released](const HostPort& name) {
    if (name.host == "silent") released->WaitForNotification();
    return at("10.0.0.1");
  });
  boost::asio::io_context io;
  std::string order;
  names.find(
      io, {"silent", "1"}, [&](const auto&) { order += "silent "; }, kLong);
  names.find(
      io, {"n2", "1"},
      [&](const auto& answer) {
        EXPECT_EQ(answer.value(), at("10.0.0.1"));
        order += "n2 ";
        released->Notify();
      },
      kLong);
  io.run();
  EXPECT_EQ(order, "n2 silent ");
}

TEST(Names, WhileNobodyAnswersForItANameLeadsWhereItLedLast) {
  const auto released = std::make_shared<absl::Notification>();
  const auto asked = std::make_shared<std::atomic<int>>(0);
  Names names([=](const HostPort&) -> absl::StatusOr<Names::Endpoints> {
    switch (++*asked) {
      case 2:
        return at("10.0.0.1");
      case 4:
        return at("10.0.0.2");
      case 5:
        released->WaitForNotification();
        return at("10.0.0.3");
      default:
        return absl::UnavailableError("no such host");
    }
  });
  EXPECT_EQ(found(names, "n2").status().message(), "no such host");
  EXPECT_EQ(found(names, "n2").value(), at("10.0.0.1"));
  EXPECT_EQ(found(names, "n2").value(), at("10.0.0.1"));
  EXPECT_EQ(found(names, "n2").value(), at("10.0.0.2")) << "it has moved";
  EXPECT_EQ(found(names, "n2", std::chrono::milliseconds{1}).value(), at("10.0.0.2"));
  released->Notify();
}

TEST(Names, AtFirstOneThatNobodyAnswersForLeadsNowhere) {
  const auto released = std::make_shared<absl::Notification>();
  Names names([released](const HostPort&) {
    released->WaitForNotification();
    return at("10.0.0.1");
  });
  EXPECT_THAT(std::string(found(names, "n2", std::chrono::milliseconds{1}).status().message()),
              HasSubstr("the name n2 cannot be resolved"));
  released->Notify();
}

TEST(Names, AnAddressIsNotLookedUp) {
  Names names([](const HostPort&) { return absl::UnavailableError("asked"); });
  EXPECT_EQ(found(names, "10.0.0.7").value(), at("10.0.0.7"));
  EXPECT_EQ(found(names, "::1").value(), at("::1"));
}

}  // namespace
}  // namespace kv::names_test
