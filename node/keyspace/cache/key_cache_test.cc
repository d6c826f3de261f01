#include "node/keyspace/cache/key_cache.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "node/base/rng.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/storage/memory_engine.h"
#include "node/storage/record_codec.h"

namespace kv::key_cache_test {
namespace {

class CountedEngine final : public storage::Readable {
 public:
  absl::StatusOr<std::optional<std::string>> get(storage::Family family,
                                                 std::string_view key) const override {
    ++reads;
    return engine.get(family, key);
  }
  absl::Status scan(storage::Family family, std::string_view from, std::string_view to,
                    const storage::Visitor& visit) const override {
    ++reads;
    return engine.scan(family, from, to, visit);
  }

  storage::MemoryEngine engine;
  mutable std::size_t reads = 0;
};

// Hashes, as an engine and its key cache hold them.
class Hashes {
 public:
  using Leaves = std::map<std::string, std::string>;

  explicit Hashes(std::size_t most_bytes) : cache(most_bytes) {}

  static std::string prefix(std::uint64_t key) {
    return storage::prefix_of({PolicyKind::kRedis, "db"}, absl::StrCat(key));
  }
  static std::string leaf(std::uint64_t field) {
    std::string name;
    storage::append_leaf(name, {"h", absl::StrCat(1'000'000 + field)}, PolicyKind::kRegister);
    return name;
  }

  // A size of 0 deletes it.
  void put(std::uint64_t key, std::uint64_t field, std::size_t size) {
    const Version version{{Actor{1}, ++writes_}, Hlc{1}, std::string(size, 'v')};
    const std::string record = size == 0 ? "" : storage::encode_object({{version}, {}});
    const std::string at = storage::object_key(kPartition, prefix(key) + leaf(field));
    storage::WriteBatch batch;
    size == 0 ? batch.erase(storage::Family::kObjects, at)
              : batch.put(storage::Family::kObjects, at, record);
    EXPECT_TRUE(disk.engine.commit(batch).ok());
    cache.put(kPartition, prefix(key) + leaf(field), record);
    if (size == 0)
      model[key].erase(leaf(field));
    else
      model[key][leaf(field)] = record;
  }
  absl::StatusOr<std::string_view> get(std::uint64_t key, std::uint64_t field) {
    return cache.get(view_, {kPartition, prefix(key)}, leaf(field));
  }
  // Reads another key meanwhile, as commands do.
  Leaves scan(std::uint64_t key, const std::string& from = "", const std::string& end = "") {
    Leaves found;
    const auto add = [&](std::string_view name, std::string_view record) {
      EXPECT_TRUE(found.empty() || found.rbegin()->first < name);
      if (found.size() == 40) get(key + 1, 0).IgnoreError();
      return found.emplace(name, record).second;
    };
    EXPECT_TRUE(cache.scan(view_, {kPartition, prefix(key)}, from, end, add).ok());
    return found;
  }
  std::uint64_t digest(std::uint64_t key) {
    return cache.digest(view_, {kPartition, prefix(key)}).value();
  }

  static constexpr Partition kPartition{3};
  CountedEngine disk;
  KeyCache cache;
  std::map<std::uint64_t, Leaves> model;

 private:
  const storage::WriteBatch none_;
  const storage::View view_{disk, none_};
  std::uint64_t writes_ = 0;
};

TEST(KeyCache, TellWhatTheEngineHolds) {
  for (const std::size_t most_bytes : {0, 2'000, 30'000, 1'000'000}) {
    Rng rng(most_bytes);
    Hashes hashes(most_bytes);
    for (int step = 0; step < 12'000; ++step) {
      const std::uint64_t key = rng.below(4);
      const std::uint64_t fields = key == 0 ? 300 : 8 * key;
      const std::uint64_t field = rng.below(fields);
      const Hashes::Leaves& all = hashes.model[key];
      const std::uint64_t what = rng.below(100);
      const bool shrinks = step % 4'000 >= 2'000;
      if (what < 60) {
        const std::size_t size = 1 + rng.below(rng.below(20) == 0 ? 1500 : 100);
        hashes.put(key, field, rng.below(10) < (shrinks ? 9U : 1U) ? 0 : size);
      } else if (what < 92) {
        const auto stored = all.find(Hashes::leaf(field));
        ASSERT_EQ(hashes.get(key, field).value(), stored == all.end() ? "" : stored->second);
      } else if (what < 98) {
        const std::string from = Hashes::leaf(field);
        const std::string end = Hashes::leaf(field + rng.below(fields));
        ASSERT_EQ(hashes.scan(key, from, end),
                  Hashes::Leaves(all.lower_bound(from), all.lower_bound(end)));
      } else if (what < 99) {
        std::uint64_t sum = 0;
        for (const auto& [name, record] : all) sum += layout::digest_of_leaf(name, record);
        ASSERT_EQ(hashes.digest(key), sum);
      } else if (rng.below(4) == 0) {
        hashes.cache.clear();
      }
    }
  }
}

TEST(KeyCache, ASmallKeyTakesOneRead) {
  Hashes hashes(1 << 20);
  for (std::uint64_t field = 0; field < 5; ++field) hashes.put(1, field, 10);
  EXPECT_EQ(hashes.get(1, 99).value(), "");
  EXPECT_NE(hashes.get(1, 3).value(), "");
  EXPECT_EQ(hashes.scan(1).size(), 5U);
  EXPECT_EQ(hashes.disk.reads, 1U);
}

TEST(KeyCache, ElementsThatComeAndGoLeaveNothing) {
  Hashes hashes(1 << 20);
  hashes.scan(1);
  std::size_t at_first = 0;
  for (std::uint64_t field = 0; field < 3'000; ++field) {
    hashes.put(1, field + 30, 100);
    hashes.put(1, field, 0);
    if (field == 100) at_first = hashes.cache.bytes();
  }
  EXPECT_EQ(hashes.scan(1), hashes.model[1]);
  EXPECT_EQ(hashes.disk.reads, 1U);
  EXPECT_LT(hashes.cache.bytes(), 2 * at_first);
}

TEST(KeyCache, StayWithinTheirBudgetAndKeepWhatIsUsed) {
  constexpr std::size_t kMostBytes = 64 << 10;
  Hashes hashes(kMostBytes);
  hashes.put(0, 0, 100);
  hashes.scan(0);
  hashes.scan(1);
  std::size_t reloads = 0;
  for (std::uint64_t i = 2; i < 2'000; ++i) {
    hashes.put(1, i, 100);  // one key outgrows the budget alone
    hashes.scan(i);
    hashes.put(i, 0, 100);
    ASSERT_LE(hashes.cache.bytes(), kMostBytes);
    const std::size_t before = hashes.disk.reads;
    EXPECT_NE(hashes.get(0, 0).value(), "");
    reloads += hashes.disk.reads - before;
  }
  EXPECT_EQ(reloads, 0U);
  EXPECT_EQ(hashes.scan(1), hashes.model[1]);
}

TEST(KeyCache, ANewKeyTakesNoReadAndNoKeyIsTakenForAbsent) {
  Hashes hashes(64 << 10);
  Rng rng(1);
  for (std::uint64_t key = 0; key < 3'000; key += 3) hashes.put(key, 0, 10);
  std::size_t reads = 0;
  for (std::uint64_t key = 1; key < 3'000; key += 3) {  // the filter is filled meanwhile
    const std::size_t before = hashes.disk.reads;
    ASSERT_EQ(hashes.get(key, 0).value(), "");
    reads += hashes.disk.reads - before;
    hashes.put(key + 1, 0, 10);
    ASSERT_NE(hashes.get(3 * rng.below(1'000), 0).value(), "");
  }
  EXPECT_LT(reads, 100U);
  for (std::uint64_t key = 3'000; key < 9'000; ++key) {  // and outgrown
    if (key == 3'000 || key == 8'999) {
      for (const auto& [known, leaves] : hashes.model) ASSERT_EQ(hashes.scan(known), leaves);
    }
    ASSERT_EQ(hashes.get(key, 0).value(), "");
    hashes.put(key, 0, 10);
  }
}

TEST(KeyCache, AnIndexThatIsLostIsFreedOnceNobodyHoldsIt) {
  Hashes hashes(1 << 20);
  KeyCache& cache = hashes.cache;
  const std::string ten = Hashes::prefix(10);
  const std::string twenty = Hashes::prefix(20);
  const std::string other = Hashes::prefix(21);
  for (const std::string* prefix : {&ten, &twenty, &other})
    cache.truncate_indexes({Hashes::kPartition, *prefix}, {});
  const auto held = cache.indexes({Hashes::kPartition, twenty});
  const std::size_t before = cache.bytes();
  const auto common = std::mismatch(twenty.begin(), twenty.end(), other.begin()).first;
  cache.invalidate_indexes_under({Hashes::kPartition, std::string(twenty.begin(), common)});
  EXPECT_LT(cache.bytes(), before);
  EXPECT_NE(cache.find_indexes({Hashes::kPartition, ten}), nullptr);
  EXPECT_EQ(cache.find_indexes({Hashes::kPartition, other}), nullptr);
  ASSERT_NE(held->find(layout::kHashField), nullptr);
  EXPECT_EQ(held->find(layout::kHashField)->state(), KeyIndex::State::kInvalid);
}

TEST(KeyCache, IndexesAreLostByTheirPrefixAfterOthersWereEvicted) {
  constexpr std::size_t kBudget = 256 << 10;
  Hashes hashes(kBudget);
  KeyCache& cache = hashes.cache;
  const auto kept = [&](std::uint64_t first) {
    std::size_t count = 0;
    for (std::uint64_t key = first; key < first + 1000; ++key)
      if (cache.find_indexes({Hashes::kPartition, Hashes::prefix(key)}) != nullptr) ++count;
    return count;
  };
  for (std::uint64_t key = 1000; key < 2000; ++key)
    for (const std::uint64_t each : {key, key + 1000})
      cache.truncate_indexes({Hashes::kPartition, Hashes::prefix(each)}, {});
  EXPECT_LE(cache.bytes(), kBudget);
  ASSERT_GT(kept(1000), 10U);
  const std::size_t others = kept(2000);
  ASSERT_GT(others, 10U);
  const std::string one = Hashes::prefix(1000);
  const auto common = std::mismatch(one.begin(), one.end(), Hashes::prefix(1100).begin()).first;
  cache.invalidate_indexes_under({Hashes::kPartition, std::string(one.begin(), common)});
  EXPECT_EQ(kept(1000), 0U);
  EXPECT_EQ(kept(2000), others);
}

TEST(KeyCache, AnIndexThatWasCutOutlastsManyOtherKeys) {
  Hashes hashes(256 << 10);
  const std::string cut = Hashes::prefix(0);
  hashes.cache.truncate_indexes({Hashes::kPartition, cut}, {});
  for (std::uint64_t key = 1; key < 20'000; ++key) ASSERT_EQ(hashes.get(key, 0).value(), "");
  EXPECT_NE(hashes.cache.find_indexes({Hashes::kPartition, cut}), nullptr);
}

TEST(KeyCache, ARecordThatIsDamagedIsNotLoaded) {
  Hashes hashes(1 << 20);
  hashes.put(1, 0, 10);
  std::string record = hashes.model[1].begin()->second;
  record.back() = 'w';
  storage::WriteBatch batch;
  batch.put(storage::Family::kObjects,
            storage::object_key(Hashes::kPartition, Hashes::prefix(1) + Hashes::leaf(0)), record);
  ASSERT_TRUE(hashes.disk.engine.commit(batch).ok());
  EXPECT_TRUE(absl::IsDataLoss(hashes.get(1, 0).status()));
  EXPECT_TRUE(absl::IsDataLoss(hashes.get(1, 0).status())) << "nor taken for absent";
}

}  // namespace
}  // namespace kv::key_cache_test
