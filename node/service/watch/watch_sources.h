// This node as a source of cluster-wide watches: holds each request for changes until there are
// some, or its time is over.
//
// Not thread-safe; it belongs to the thread of the WatchHub.
#pragma once

#include <functional>
#include <list>

#include "node/feed/change_read.h"

namespace kv {

using ChangesDone = std::function<void(ChangesReply)>;

class WatchSources {
 public:
  // `feed` outlives it. A request beyond `max_reads` gets an empty reply.
  WatchSources(Feed& feed, std::size_t max_reads)
      : feed_(feed), max_reads_(max_reads), checkpoints_(feed.engine()) {}

  void add(ChangesRequest request, ChangesDone done);
  struct Pass {
    bool has_more = false;  // of the log to read
    bool is_held = false;   // some request waits for memory
  };
  // `max_bytes`: of the next reply. While memory is short, only overdue requests read.
  Pass serve(bool is_memory_short, absl::FunctionRef<std::size_t()> max_bytes);
  void take_checkpoint();
  void fail_all();
  std::size_t bytes() const;
  std::size_t size() const { return reads_.size(); }

  // Also between the requests of a watch.
  bool is_in_use() const;

 private:
  struct Read {
    ChangeRead read;
    ChangesDone done;
    Instant until;
  };

  Feed& feed_;
  const std::size_t max_reads_;
  Checkpoints checkpoints_;
  std::list<Read> reads_;
  Instant in_use_until_{};
};

}  // namespace kv
