// A data directory that cannot be used any more, and the one that takes its place.
//
// The new one begins empty and is filled by the other nodes. But if these have lost their data as well, nobody may take the cluster
// for a new one. So the directory remembers, in the file PUT_ASIDE, where the data is that it replaces.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace kv::storage {

// Remembers in the directory (file DAMAGED) that RocksDB could not go on, because it came upon damage while tidying up: it will
// do so again after every start. Failing is no worse than not having tried.
void mark_damaged(const std::string& data_dir, const std::string& why);

// What is known to be damaged in a directory that nobody has open, before RocksDB looks: what was remembered, or that RocksDB would
// take it for a new one and remove what is there. Empty: nothing.
std::string known_damage(const std::string& data_dir);

// Whether a database has been made there.
bool has_data(const std::string& data_dir);

// Renames the directory to the first of DIR.damaged, DIR.damaged-2, ... that does not exist, and returns that name. Where that is
// impossible, as for a mount point, moves what is in it to DIR/damaged, DIR/damaged-2, ... FAILED_PRECONDITION: the directory is in
// use.
absl::StatusOr<std::string> move_aside(const std::string& data_dir);

// The folders to which move_aside() has moved earlier data, as far as they are still there: "DIR.damaged, DIR.damaged-2".
std::string moved_aside(const std::string& data_dir);

// PUT_ASIDE: names the folders in a directory that begins empty, if there are any; then what it says, or nothing.
absl::Status remember_put_aside(const std::string& data_dir);
std::string put_aside(const std::string& data_dir);

}  // namespace kv::storage
