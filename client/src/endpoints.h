// The addresses of an OrderedCluster, which of them are in its region, and which is tried first.
//
// The region is named by the caller, or by the first node that answers. Only then is a node asked
// for the members, so a cluster without regions gets no further requests. Thread-safe.
#pragma once

#include <absl/status/status.h>

#include <atomic>
#include <cstddef>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "client/src/node.h"

namespace kv::client {

class Endpoints {
 public:
  // Nodes keep their indexes from one list to the next.
  struct List {
    std::vector<std::shared_ptr<Node>> nodes{};
    std::vector<std::size_t> near{};  // indexes, ascending; empty: no region is known

    bool is_near(std::size_t index) const;
    // The next other one of the region, or else simply the next.
    std::size_t after(std::size_t index) const;
  };

  // `region`: may be empty. The members of a named one are added to `addresses`.
  Endpoints(const std::vector<std::string>& addresses, const std::shared_ptr<Identity>& identity,
            bool are_guesses, std::string region);

  std::shared_ptr<const List> list() const;
  std::string region() const;  // empty: not known

  std::size_t preferred() const { return preferred_; }
  void prefer(std::size_t index) { preferred_ = index; }
  void leave(std::size_t index);  // unless another one is preferred by now

  // Before a request, in a part of its time: finds the region's nodes, or returns to one that is
  // well again. kInvalidArgument: there is no such region.
  absl::Status prepare(Clock::time_point deadline);

  // Whether the preferred node is as good a choice without prepare().
  bool is_settled() const;

  // After a call that the node has answered, naming this region or none.
  void note_answer(std::size_t index, const std::string& region);

 private:
  bool is_time_to_look();
  absl::Status locate(Clock::time_point until);
  void learn(const v1::LayoutResponse& layout, std::size_t from);
  void come_back(Clock::time_point deadline);

  const bool is_named_;
  std::atomic<std::size_t> preferred_{0};
  std::atomic<bool> has_region_;
  std::atomic<bool> is_located_{false};

  mutable std::mutex mutex_;  // of what follows
  std::shared_ptr<const List> list_;
  std::string region_;
  Clock::time_point next_look_{};
};

}  // namespace kv::client
