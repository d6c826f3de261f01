// Keys without their values: walked through in a bucket, and as lines that one command prints and another reads.
#pragma once

#include <absl/status/statusor.h>

#include <functional>
#include <istream>
#include <string>
#include <vector>

#include "client/cli/commands/exit_code.h"
#include "client/cli/commands/io/console.h"
#include "client/cli/commands/options.h"
#include "kv/client.h"

namespace kv::cli {

// At QUORUM, or as the node's region knows them while that is cut off.
client::Result<client::BucketList> known_buckets(const Options& options, client::Client& client);

// Empty: there is no such bucket.
client::Result<std::string> policy_of(const std::string& bucket, const Options& options,
                                      client::Client& client);

// What a bucket stores under a key: one value, or a set or map, of which each piece is an entry of a scan.
enum class Holds { kValues, kCollections };
Holds holds(const client::Bucket& bucket);
client::Result<Holds> holds(const std::string& bucket, const Options& options,
                            client::Client& client);

// Calls `visit` with each key in `range`, in its order and once, until it returns false. Returns how many were visited.
client::Result<std::uint64_t> visit_keys(client::ScanOptions range, Holds holds,
                                         client::Client& client,
                                         const std::function<bool(const std::string& key)>& visit);

// A line for a key, without its end: escaped as in kv scan, or base64. read_keys() reads it back, whatever the bytes.
std::string key_line(const std::string& key, bool base64);

// For kv scan --keys.
ExitCode print_keys(const client::ScanOptions& range, const Options& options,
                    client::Client& client, Console& console);

// A key a line, as above or as {"key":...}. kInvalidArgument names the first line that holds none.
absl::StatusOr<std::vector<std::string>> read_keys(std::istream& in, bool base64);

}  // namespace kv::cli
