// Recognises the append-only directory of Redis 7 or Valkey (appendonlydir). Its manifest lists a
// base file, which is usually a snapshot, and logs with the commands that were executed afterwards.
//
// The logs are never replayed. Redis lets no key expire while it loads them, whereas Dunlin would, so
// a key whose TTL was renewed by a later command could be lost.
#pragma once

#include <absl/status/statusor.h>

#include <optional>
#include <string>

namespace kv::cli {

// How to get a snapshot that has all writes, for error messages.
extern const char kAppendOnlyAdvice[];

// If `path` is such a directory, its manifest or one of its files, returns the path of its base
// snapshot. Returns nothing for any other path. It is an error if the base is not a snapshot, or if
// the logs hold writes and `base_only` is false.
absl::StatusOr<std::optional<std::string>> append_only_base(const std::string& path,
                                                            bool base_only);

}  // namespace kv::cli
