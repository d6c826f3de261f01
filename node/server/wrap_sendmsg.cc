// The linker sends gRPC's calls of sendmsg() here (node/api/grpc/multiplex/window_updates.h).
#include <sys/socket.h>

#include "node/api/grpc/multiplex/window_updates.h"

extern "C" {

ssize_t real_sendmsg(int socket, const msghdr* message, int flags) __asm__("__real_sendmsg");
ssize_t wrapped_sendmsg(int socket, const msghdr* message, int flags) __asm__("__wrap_sendmsg");

ssize_t wrapped_sendmsg(int socket, const msghdr* message, int flags) {
  return real_sendmsg(socket, message, kv::send_flags_for(*message, flags));
}
}
