// Keeps other users of the machine from reading a node's data, which holds password hashes.
#pragma once

#include <string>

namespace kv {

// Sets the umask of the process, and restricts the files that are in `data_dir` or were put aside
// from it. The group keeps its access only if the directory exists and grants it. Logs a warning if
// a file stays readable. To be called before the directory is opened.
void keep_data_private(const std::string& data_dir);

}  // namespace kv
