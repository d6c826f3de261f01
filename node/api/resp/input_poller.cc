#include "node/api/resp/input_poller.h"

#include <utility>

namespace kv {

void InputPoller::check() {
  constexpr std::size_t kFewestToPoll = 4;  // For fewer sockets, poll() would save nothing.
  constexpr int kMostChecks = 3;
  checked_.swap(waits_);
  for (const Wait& each : checked_)
    descriptors_.push_back({each.socket->native_handle(), POLLIN, 0});
  const bool has_input =
      descriptors_.size() >= kFewestToPoll && poll(descriptors_.data(), descriptors_.size(), 0) > 0;
  for (std::size_t i = 0; i < checked_.size(); ++i) {
    Wait& each = checked_[i];
    if (has_input && descriptors_[i].revents != 0)
      each.reader->on_readable({});
    else if (has_input && ++each.checks < kMostChecks)
      waits_.push_back(std::move(each));
    else
      each.socket->async_wait(boost::asio::socket_base::wait_read,
                              [reader = each.reader](const boost::system::error_code& error) {
                                reader->on_readable(error);
                              });
  }
  checked_.clear();
  descriptors_.clear();
}

}  // namespace kv
