// Where a cluster-wide watch is in one partition, and the messages that move it on
// (docs/design/watches.md).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/base/time.h"
#include "node/base/types.h"
#include "node/causality/clock.h"
#include "node/feed/watch_token_codec.h"
#include "node/resolution/object.h"
#include "node/storage/collections.h"

namespace kv {

struct Cursor {
  Partition partition{};

  // The *source*, which is the replica that is followed, and the place in its change log.
  std::uint32_t node = 0;  // a hash of its id, to ask it first
  Actor actor{};           // none: the watch has not begun
  FeedPosition next{};
  Clock unverified{};  // Dots expected later in the source's log. If one is absent, it has a gap.

  // What any other replica needs to take over.
  Clock delivered{};        // Dots whose effects the watcher has received.
  Clock maybe_delivered{};  // Dots whose effects the watcher may already have received.
  WallMs expired{};         // The watcher has been told of every expiry up to this time.

  std::size_t bytes() const {
    return sizeof(Cursor) +
           sizeof(Clock::Run) *
               (unverified.runs().size() + delivered.runs().size() + maybe_delivered.runs().size());
  }
};

// The numbers travel between nodes.
enum class CursorRefusal : std::uint8_t {
  kNone = 0,
  kUnavailable = 1,  // no answer, no such replica, or a read error
  kTooOld = 2,       // its log does not have all that the watcher lacks
  kBehind = 3,       // it lacks writes that the watcher has seen
  kImpaired = 4,     // it is catching up, or its disk is full
};

struct ChangesRequest {
  struct Part {
    Cursor cursor;
    bool is_last_resort = false;  // serve it although behind or impaired
  };
  storage::KeyRange range{};
  std::vector<Part> parts{};
  bool only_attach = false;          // answer at once, without states
  std::size_t max_bytes = SIZE_MAX;  // of the states; one that has no room waits
};

struct KeyState {
  std::string key;               // storage key
  std::vector<Version> shown{};  // with values
  bool is_written = false;       // else only a time has passed, perhaps without effect

  std::size_t bytes() const {
    std::size_t sum = key.size();
    for (const Version& version : shown) sum += version.value->size();
    return sum;
  }
};

struct ChangesReply {
  struct Part {
    Cursor cursor;  // if refused, only its partition counts
    CursorRefusal refusal = CursorRefusal::kNone;
  };
  std::vector<Part> parts{};
  std::vector<KeyState> states{};
};

}  // namespace kv
