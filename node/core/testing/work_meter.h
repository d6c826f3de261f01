// Counts what each node of a simulated cluster receives by anti-entropy, and what it commits.
// Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <variant>

#include "node/core/testing/cluster.h"
#include "node/core/testing/journal_sections.h"
#include "node/storage/journal.h"
#include "node/storage/keys.h"
#include "node/storage/log_codec.h"

namespace kv::sim {

class WorkMeter : public Observer {
 public:
  struct Work {
    std::uint64_t objects_received = 0;
    std::uint64_t objects_stored = 0;
    std::uint64_t log_entries = 0;
    std::uint64_t bytes_written = 0;  // Of all keys and values in commits.
    std::uint64_t largest_commit_bytes = 0;
    std::uint64_t most_objects_erased = 0;  // By one commit.
  };

  // Returns the node's work since the last call.
  Work take(std::size_t node) { return std::exchange(work_[node], {}); }

  void on_event(std::size_t node, std::size_t /*shard*/, const Event& event) override {
    if (const auto* heard = std::get_if<FromPeer>(&event))
      if (const auto* page = std::get_if<SyncPage>(&heard->message.body))
        work_[node].objects_received += page->items.size();
  }

  void on_commit(std::size_t node, const storage::WriteBatch& batch) override {
    Work& work = work_[node];
    std::uint64_t bytes = 0;
    std::uint64_t erased = 0;
    for_each_journal_section(batch, [&](const storage::JournalSection& section) {
      section.for_each_run([&](const storage::LogRun& run) {
        journaled_[node].add_run(run.dots);
        work.log_entries += run.dots.last - run.dots.first + 1;
      });
    });
    for (const auto& [key, change] : batch.changes()) {
      bytes += key.second.size() + change.value.value_or("").size();
      if (key.first == storage::Family::kObjects)
        ++(change.value.has_value() ? work.objects_stored : erased);
      if (key.first == storage::Family::kLog && change.value.has_value() &&
          !storage::is_journal_key(key.first, key.second))
        work.log_entries += count_unjournaled(node, key.second, *change.value);
    }
    work.bytes_written += bytes;
    work.largest_commit_bytes = std::max(work.largest_commit_bytes, bytes);
    work.most_objects_erased = std::max(work.most_objects_erased, erased);
  }

 private:
  // An entry that moves from the journal into the log counts once.
  std::uint64_t count_unjournaled(std::size_t node, std::string_view key, std::string_view value) {
    Clock dots;
    dots.add_run(storage::dots_in_log_value(storage::dot_of_log_key(key), value));
    const std::uint64_t count = dots.minus(journaled_[node]).count();
    journaled_[node] = journaled_[node].minus(dots);
    return count;
  }

  std::map<std::size_t, Clock> journaled_;
  std::map<std::size_t, Work> work_;
};

}  // namespace kv::sim
