// Saves the packet that gRPC would send for each read of a stream.
//
// Whenever a stream starts a read, gRPC announces its flow-control window at once, in a packet of its
// own. On a shared stream that doubles the packets of a node, although its results follow a moment
// later. gRPC has no option for this, so `kvnode` is linked with `--wrap=sendmsg`. Where gRPC is a
// shared library, that has no effect.
#pragma once

#include <sys/socket.h>

namespace kv {

// While one lives, the kernel holds back what this thread sends if that is only window updates. They
// leave with the connection's next data, or after 200 ms.
class DeferWindowUpdates {
 public:
  DeferWindowUpdates();
  ~DeferWindowUpdates();
  DeferWindowUpdates(const DeferWindowUpdates&) = delete;
  DeferWindowUpdates& operator=(const DeferWindowUpdates&) = delete;
};

// Returns the flags with which this thread is to send the message.
int send_flags_for(const msghdr& message, int flags);

}  // namespace kv
