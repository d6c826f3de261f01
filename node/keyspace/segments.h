// Segments (storage/segments.h) whose base has been superseded are *orphans*. They are never shown,
// and garbage collection deletes them.
//
// An index names the keys that may have some. A replica files a key when it changes a leaf v that
// has segments, and when it joins a segment. A write that it copies needs no check: the writer had
// the same leaves, and offers no copy of a write that leaves orphans.
//
// Orphans stay until every replica knows that their base is gone. Otherwise one could show the base
// without them. Plain data: part of one replica.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/base/time.h"
#include "node/causality/clock.h"

namespace kv {

struct Orphans {
  // Of keys that are to be checked in the next pass through the index.
  bool is_filed = true;
  bool is_own = false;            // a write of this replica has filed one
  std::optional<WallMs> since{};  // when garbage collection noticed them

  std::optional<std::string> cursor{};  // where the pass goes on; none: there is no pass

  struct Range {
    std::string from;
    std::string end;
  };
  std::vector<Range> found{};    // the storage keys of orphans
  std::optional<Clock> after{};  // the clock when all of those were found; none: more may follow
};

}  // namespace kv
