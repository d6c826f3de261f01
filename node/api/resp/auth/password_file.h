// The password of Redis clients, as an operator saves it on any system.
#pragma once

#include <string>

#include "absl/status/statusor.h"

namespace kv {

// The file's first line without its end, and without a byte order mark. INVALID_ARGUMENT says what is wrong with the file.
absl::StatusOr<std::string> read_password(const std::string& path);

}  // namespace kv
