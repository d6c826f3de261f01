// Lifts the size limits of the Redis databases that a restore fills, and puts them back afterwards.
//
// A full database holds slightly more than its limit, and so does its backup. Under the same limit,
// the last records would be rejected, or would evict the first ones. Not thread-safe.
#pragma once

#include <vector>

#include "client/cli/commands/exit_code.h"
#include "client/cli/commands/io/console.h"
#include "client/cli/commands/options.h"
#include "kv/client.h"

namespace kv::cli {

class LiftedLimits {
 public:
  // All arguments outlive this object.
  LiftedLimits(const Options& options, client::Client& client, Console& console)
      : options_(options), client_(client), console_(console) {}

  // Decides about one bucket of the backup, which is restored into the bucket `target`. The
  // target's limit will be lifted only if the saved data is known to fit. If the target must not
  // get the backup's limit, this removes it from `saved`. `has_same_partitions` is true if
  // both clusters are known to have the same number of partitions.
  void plan(client::Bucket& saved, const client::Bucket& target, bool has_same_partitions);
  // A limit that cannot be lifted only causes a warning, because the data may still fit.
  void lift();
  // Call this however the restore has ended. It reports its failures.
  ExitCode put_back();

 private:
  const Options& options_;
  client::Client& client_;
  Console& console_;
  std::vector<client::Bucket> planned_;
  std::vector<client::Bucket> lifted_;  // Includes those for which the outcome is unknown.
};

}  // namespace kv::cli
