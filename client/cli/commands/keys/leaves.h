// What set and map have in common: they read and change what a key holds piece by piece.
#pragma once

#include <string>
#include <vector>

#include "client/cli/commands/exit_code.h"
#include "client/cli/commands/io/console.h"
#include "client/cli/commands/options.h"
#include "kv/client.h"

namespace kv::cli {

class Leaves {
 public:
  // All of them outlive this.
  Leaves(const std::string& key, const Options& options, client::Client& client, Console& console)
      : key_(key), options_(options), client_(client), console_(console) {}

  // Changes each leaf, and prints for each what became of it; there is no atomicity across them.
  ExitCode change(const std::vector<client::Leaf>& leaves, const client::LeafChange& what,
                  const WriteFlags& write);

  // Everything at or below `path`. Prints why it could not be read.
  ExitCode read(const std::vector<std::string>& path, std::vector<client::LeafEntry>& found,
                bool include_expired = false);

  // Removes what a read sees there.
  ExitCode remove_all(const std::vector<std::string>& path, const WriteFlags& write);

 private:
  const std::string& key_;
  const Options& options_;
  client::Client& client_;
  Console& console_;
};

}  // namespace kv::cli
