// What has become of the commands that other nodes have sent here.
//
// A node sends the commands of one connection without waiting for answers, and each names the one
// that it follows. A command is executed only after that one. If that was rejected, or has not
// arrived, it is rejected too, and their node sends both again. Forgetting is safe: it only makes a
// command be sent again.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "node/base/types.h"

namespace kv {

class PeerCommands {
 public:
  enum class Turn : std::uint8_t { kNow, kLater, kMissed };
  // Returns whether a command that follows `request` may run. 0 stands for no request.
  Turn turn_after(NodeIndex from, std::uint64_t request) const;

  void open(NodeIndex from, std::uint64_t request) { open_.emplace(Id{from, request}, false); }
  bool is_open(NodeIndex from, std::uint64_t request) const {  // its answer is still to be sent
    return open_.contains({from, request});
  }
  // `answer_bytes`: after a row of large answers the rest is rejected, so that a pipeline does not
  // overrun the link between the nodes.
  void executed(NodeIndex from, std::uint64_t request, std::uint64_t follows,
                std::size_t answer_bytes);
  void close(NodeIndex from, std::uint64_t request) { open_.erase({from, request}); }

 private:
  using Id = std::pair<NodeIndex, std::uint64_t>;
  struct Executed {
    Id id{};
    std::size_t bytes = 0;  // of its answer, and of those to the commands that it follows
  };
  static std::size_t place_of(const Id& id);
  const Executed* find(const Id& id) const;

  std::map<Id, bool> open_;         // whether it has been executed
  std::vector<Executed> executed_;  // the latest, by place_of
};

}  // namespace kv
