#include "node/replica/dot_log.h"

#include <gtest/gtest.h>

#include <map>

#include "absl/strings/str_cat.h"
#include "node/base/rng.h"
#include "node/replica/testing/replica_on_disk.h"

namespace kv::dot_log_test {
namespace {

std::size_t values_in_log(const storage::Engine& engine) {
  std::size_t values = 0;
  EXPECT_TRUE(
      engine.scan(storage::Family::kLog, "", "", [&](auto, auto) { return ++values; }).ok());
  return values;
}

void put_together(sim::ReplicaOnDisk& replica, int count) {
  replica.change([&](Transaction& tx) {
    for (int i = 0; i < count; ++i) EXPECT_TRUE(replica.write(tx, absl::StrCat(i), "v").ok());
  });
}

TEST(DotLog, TheWritesOfABatchShareAValueFromFormat2On) {
  sim::ReplicaOnDisk replica(0);
  replica.reopen(1);
  put_together(replica, 10);
  EXPECT_EQ(values_in_log(replica.engine()), 10U);
  replica.reopen(2);
  put_together(replica, 10);
  EXPECT_EQ(values_in_log(replica.engine()), 11U);
  put_together(replica, 300);
  EXPECT_EQ(values_in_log(replica.engine()), 13U) << "a value has a bound";
  sim::ReplicaOnDisk other(1);
  EXPECT_GT(other.repair_from(replica, {.dots = 7}), 1U) << "pages end within groups";
  EXPECT_EQ(other->clock(), replica->clock());
  EXPECT_EQ(other.log(), replica.log());
}

TEST(DotLog, NamesWhatWasAddedAndNotForgotten) {
  Rng rng(1);
  storage::MemoryEngine engine;
  storage::WriteBatch batch;
  const storage::View view(engine, batch);
  DirtyMark dirty(Partition{0}, nullptr);
  DotLog log(Partition{0}, dirty);
  log.allow_groups();
  using Entries = std::map<Dot, std::string>;
  Entries model;
  Clock added;
  for (int step = 0; step < 2'000; ++step) {
    const Actor actor{1 + rng.below(2)};
    const std::uint64_t first = 1 + rng.below(added.base(actor) + 30);
    const Clock::Run run{actor, first, first + rng.below(20)};
    Clock dots;
    dots.add_run(run);
    if (const std::uint64_t what = rng.below(8); what < 3) {
      for_each_dot(dots.minus(added), [&](Dot dot) {
        log.add(batch, dot, {false, model[dot] = to_string(dot), dot.counter});
      });
      added.join(dots);
    } else if (what == 3) {
      const Dot kept{actor, first + 3};
      log.forget(batch, log.read(batch, view, run).value(), dots, Clock{kept});
      for_each_dot(dots.minus(Clock{kept}), [&](Dot dot) { model.erase(dot); });
    } else if (what == 4) {
      log.flush(batch);
      ASSERT_TRUE(engine.commit(batch).ok());
      batch.clear();
    } else {
      Entries found;
      const auto add = [&](Dot dot, const storage::LogEntry& entry) {
        EXPECT_EQ(entry.request, dot.counter);
        EXPECT_TRUE(found.empty() || found.rbegin()->first < dot);
        return found.emplace(dot, entry.storage_key).second;
      };
      ASSERT_TRUE(
          (what == 5 ? log.visit_readable(view, run, add) : log.visit(view, run, add)).ok());
      ASSERT_EQ(found, Entries(model.lower_bound({actor, run.first}),
                               model.upper_bound({actor, run.last})));
    }
  }
}

}  // namespace
}  // namespace kv::dot_log_test
