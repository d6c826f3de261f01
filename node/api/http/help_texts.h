// What a field of StatusResponse means, from its comment in proto/kv/v1/admin.proto. Thread-safe.
#pragma once

#include <google/protobuf/descriptor.h>

#include <string>

namespace kv {

// In one line; empty if it has no comment.
std::string help_of(const google::protobuf::FieldDescriptor& field);

}  // namespace kv
