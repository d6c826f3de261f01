// What users may do, as it is typed and printed. Pure.
#pragma once

#include <absl/status/statusor.h>

#include <string>

#include "client/cli/commands/io/output.h"
#include "kv/users.h"

namespace kv::cli {

// BUCKET or BUCKET/PREFIX, with the escapes of kv scan.
absl::StatusOr<client::Right> parse_right(const std::string& text, bool write);

// "write carts, read profiles/eu:, 100 requests/s"
std::string permissions_text(const client::Permissions& permissions);
// With pub/sub: the patterns, "all", "all, subscribe only" or "none".
std::string channels_text(const client::Permissions& permissions);
Json permissions_json(const client::Permissions& permissions);

// For a sentence of its own.
std::string login_text(bool is_required);

}  // namespace kv::cli
