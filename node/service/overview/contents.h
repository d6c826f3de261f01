// How many keys the buckets have, and how large they are; and what was lost in them without any write having seen it. Counted only
// when somebody wants to know, on a thread of its own that mostly rests. Thread-safe.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "kv/v1/overview.pb.h"
#include "node/base/mutex.h"
#include "node/ring/ring.h"
#include "node/storage/engine.h"
#include "node/storage/journal.h"

namespace kv {

class BucketContents {
 public:
  // Visits the objects in [from, to) until the visitor has enough, and tells how many times as much there is, about.
  using Sample = std::function<double(const std::string& from, const std::string& to,
                                      const storage::Visitor& visit)>;
  // Of several nodes with a partition one counts: whether this one does.
  using Counts = std::function<bool(Partition)>;

  // `engine` and `ring` outlive it. `begin`: called before each count.
  BucketContents(const storage::Engine& engine, const Ring& ring, Sample sample,
                 std::function<Counts()> begin)
      : engine_(engine), ring_(ring), sample_(std::move(sample)), begin_(std::move(begin)) {}
  ~BucketContents();

  // As counted last; counts anew if that was a while ago.
  void fill(v1::NodeOverview* out);

 private:
  using Key = std::pair<std::string, char>;  // name and policy
  struct All {
    std::map<Key, v1::Contents> contents;
    std::vector<v1::Lost> lost;
  };

  void count();
  void count_objects(Partition partition, const storage::StoredJournal& journal, std::size_t most,
                     All& all) const;
  void list_lost(Partition partition, std::vector<v1::Lost>& lost) const;
  bool rest(std::int64_t us);

  const storage::Engine& engine_;
  const Ring& ring_;
  const Sample sample_;
  const std::function<Counts()> begin_;
  Mutex mutex_;
  std::condition_variable ends_;
  bool is_ending_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_counting_ ABSL_GUARDED_BY(mutex_) = false;
  std::int64_t next_at_us_ ABSL_GUARDED_BY(mutex_) = 0;
  All latest_ ABSL_GUARDED_BY(mutex_);
  std::thread thread_;
};

}  // namespace kv
