// A node's certificates, as gRPC wants them.
#pragma once

#include <grpcpp/grpcpp.h>

#include <memory>

#include "node/runtime/tls/setup.h"

namespace kv {

// Each connection gets what `setup` has at that moment; gRPC's own watcher of files would take them unchecked. `setup` has certificates,
// and is there while connections are handed over.
std::shared_ptr<grpc::ServerCredentials> credentials_of_server(const tls::Setup& setup);

// To call a node, which is known by its common name, at whatever address. Without a certificate in `files` none is shown; null: plain.
std::shared_ptr<grpc::ChannelCredentials> credentials_to_call_node(const tls::Files* files);

// To the node at `address`, with those credentials. Its connection ends with it.
std::shared_ptr<grpc::Channel> channel_to_node(const std::string& address, const tls::Files* files);

}  // namespace kv
