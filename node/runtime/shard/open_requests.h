// The requests that a shard has handed to its core and that have no answer yet.
//
// It numbers them and routes the core's replies to their callbacks. After a failed commit it gives each
// the answer that is true, or returns it to be started again. Not thread-safe, but for the counter of
// held bytes.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <variant>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "node/runtime/shard/shard.h"

namespace kv {

using OnAnswer = std::variant<Shard::OnWrite, Shard::OnRead, Shard::OnCommand, Shard::OnChange>;

// A request with its callback.
struct Asked {
  std::variant<ClientWrite, ClientGet, ClientScan, ClientCommand, ClientControl, ClientChange>
      request;
  OnAnswer answer;
  std::size_t bytes = 0;
  int restarts = 0;
  Shard::OnTime took{};
};

class OpenRequests {
 public:
  // A request's bytes are subtracted from `held_bytes` just before it is answered.
  OpenRequests(NodeIndex self, std::atomic<std::size_t>& held_bytes)
      : self_(self), held_bytes_(held_bytes) {}

  // The requests that are added from now on belong to the next commit.
  void begin_group() { group_first_id_ = next_id_; }
  void set_low_disk(bool is_low) { is_disk_low_ = is_low; }

  // Takes the request's callback, and returns the id that the core is to know it by.
  std::uint64_t add(Asked& asked);
  void answer(ClientReply& reply);

  // Rejects a write while a read is on its last attempts, since another failed commit would interrupt
  // that read again. Returns true if it did.
  bool reject_for_reads(Asked& asked);
  // Handles a commit that failed because of `why`. Returns the reads that can begin again, in their
  // order, and answers all other requests.
  std::vector<Asked> fail_group(const std::string& why);

 private:
  struct Open {
    OnAnswer answer;
    std::size_t bytes = 0;
    // A copy of a read, to begin it again.
    std::variant<std::monostate, ClientGet, ClientScan, ClientCommand> read;
    int restarts = 0;
    std::uint64_t connection = 0;  // As in ClientCommand.
  };
  using Table = std::map<std::uint64_t, Open>;
  // The Redis reads that one connection has under way.
  struct ConnectionReads {
    std::size_t count = 0;
    // The id of its latest command that has been answered or may have taken effect. An earlier read
    // cannot begin again, because it would then run after that command.
    std::uint64_t overtaken_by = 0;
  };

  Open& insert(std::uint64_t id);
  std::vector<Asked> take_repeatable_reads();

  const NodeIndex self_;
  std::atomic<std::size_t>& held_bytes_;
  bool is_disk_low_ = false;
  std::uint64_t next_id_ = 1;
  std::uint64_t group_first_id_ = 1;
  Table open_;
  // Entries of answered requests. Their strings have room for the next copy of a read.
  std::vector<Table::node_type> spare_;
  absl::flat_hash_map<std::uint64_t, ConnectionReads> connection_reads_;  // By connection.
};

}  // namespace kv
