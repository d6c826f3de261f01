// Prints what happens inside the nodes during a part of a run: the messages that they receive, their
// commits and warnings, and the marks that they reach. It does not influence the run.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/wire_text_codec.h"
#include "node/base/simulation.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class Tracer {
 public:
  // `cluster` outlives the tracer.
  Tracer(const Cluster& cluster, const TraceOptions& options);

  // Prints the line if the time is within the window. It does so at once, so that a failed assertion
  // loses nothing.
  void print(const std::string& line);
  void on_event(std::size_t node, const Event& event);
  void on_commit(std::size_t node, const storage::WriteBatch& batch);

 private:
  bool is_in_window() const;
  void write(const std::string& line) const;
  // Prints the marks and warnings since the last call. They belong to the node of the last event.
  void catch_up();

  const Cluster& cluster_;
  const TraceOptions options_;
  WireText wire_;
  std::size_t last_node_ = 0;
  std::size_t warnings_ = 0;
  std::array<std::uint64_t, simulation::kMarks> marks_{};
};

}  // namespace kv::sim
