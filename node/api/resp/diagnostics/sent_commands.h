// Commands as SLOWLOG and MONITOR show them.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "node/redis/table/arguments.h"

namespace kv {

// Without passwords, and with a note in place of what exceeds the limits.
redis::Args excerpt_of(const redis::Args& args, std::size_t most_args, std::size_t most_bytes);

// One group of commands of a connection. Their arguments move on to the shards, so it keeps the
// bytes in which they came, and parses a command again if it turns out slow. Not thread-safe.
class SentCommands {
 public:
  void clear();
  // For each command in turn. It ends at this offset of the input.
  // `is_split`: its beginning was in earlier input; only the first can be.
  void add(const redis::Args& args, std::size_t end, bool is_split);
  // After the last add(): removes so many bytes from the front of the input.
  void take(std::string& input, std::size_t parsed);

  redis::Args excerpt(std::size_t command) const;
  std::size_t bytes() const { return input_.capacity(); }

 private:
  std::string input_;
  std::size_t skipped_ = 0;  // bytes before `input_`
  std::vector<std::size_t> ends_;
  redis::Args split_;  // the excerpt of the first command, if it was split
};

}  // namespace kv
