// What holds for every TLS connection of a node, also for those that gRPC makes and has no settings
// for: which CAs count, and which key exchange group is used. Thread-safe.
#pragma once

namespace kv::tls {

// Starts OpenSSL. The policy applies to every context that the process makes from then on.
void start_openssl();

}  // namespace kv::tls
