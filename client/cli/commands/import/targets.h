// The buckets that an import writes to. Not thread-safe.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/cli/commands/migrate/size_guard.h"
#include "client/cli/commands/options.h"
#include "client/cli/records/record.h"
#include "kv/client.h"

namespace kv::cli {

class Targets {
 public:
  // Both outlive it.
  Targets(const Options& options, std::chrono::milliseconds patience, client::Client& client)
      : options_(options), patience_(patience), client_(client) {}

  // Makes the buckets of a backup that are not there. If one of them cannot be made, or is there with another
  // definition, nothing is made, and the failures say why. One with another number of replicas, separator or TTL will do:
  // its keys have the same values.
  std::vector<client::Failure> make(const std::vector<client::Bucket>& wanted);

  // Gives them the size limits of the backup. That comes after the records, or some of those could
  // be evicted or rejected.
  std::vector<client::Failure> set_limits();
  // Leaves out of set_limits() each limit that could evict imported keys, because the database had
  // other keys or one of its partitions may exceed its share. Returns a warning for each.
  std::vector<std::string> withhold_evicting_limits(const migrate::SizeGuard& imported);
  bool has_limits() const { return !limited_.empty(); }  // that are yet to be set

  // "": of the bucket that the command names. kNotFound: there is no such bucket.
  client::Result<std::string> policy_of(const std::string& bucket);

  // Does nothing to a bucket that is not strict.
  std::optional<client::Failure> raise(const FenceFloor& floor);

 private:
  // Asks once which buckets there are, again and again for at most `patience`. Returns why that cannot be known.
  std::optional<client::Failure> load();
  std::optional<client::Failure> obstacle(const client::Bucket& wanted);
  // Whether records keep their expiry in it, although the backup's bucket has another TTL.
  bool keeps_expiries(const client::Bucket& target);
  bool may_have_keys(const std::string& bucket);
  bool could_evict(const client::Bucket& saved, const migrate::SizeGuard& imported);

  const Options& options_;
  const std::chrono::milliseconds patience_;
  client::Client& client_;
  bool loaded_ = false;
  std::map<std::string, client::Bucket> buckets_;
  std::vector<client::Bucket> limited_;
  std::set<std::string> had_keys_;  // those of them that were not empty before the import
};

}  // namespace kv::cli
