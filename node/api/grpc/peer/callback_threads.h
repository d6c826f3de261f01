// gRPC's channels and servers share the threads that run callbacks, and the last of them frees their
// queue. If that is a channel that ends inside a callback, its thread goes on with the freed queue.
#pragma once

namespace kv {

// Keeps those threads until the process ends. To be called before a call with a callback.
void keep_callback_threads();

}  // namespace kv
