#include "node/runtime/rocksdb/rocksdb_engine.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/env.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <fstream>
#include <future>
#include <random>
#include <set>

#include "absl/strings/str_cat.h"
#include "node/core/identity.h"
#include "node/runtime/rocksdb/boot_file.h"
#include "node/runtime/rocksdb/rocksdb_harness.h"
#include "node/storage/engine_contract.h"
#include "node/storage/keys.h"

// A disk that fails on demand: these two replace the C library's for the whole test binary.
namespace {

std::atomic<int> fail_log_write_with = 0;  // errno; the write gets half of its bytes done
std::atomic<int> fail_log_sync_with = 0;

bool is_log(int file) {
  char path[4096];
  const std::string link = "/proc/self/fd/" + std::to_string(file);
  const ssize_t length = ::readlink(link.c_str(), path, sizeof(path));
  return length > 4 && std::string_view(path, static_cast<std::size_t>(length)).ends_with(".log");
}

}  // namespace

extern "C" ssize_t write(int file, const void* bytes, std::size_t size) {
  if (fail_log_write_with != 0 && is_log(file)) {
    if (size > 1) return ::syscall(SYS_write, file, bytes, size / 2);
    errno = fail_log_write_with;
    return -1;
  }
  return ::syscall(SYS_write, file, bytes, size);
}

extern "C" int fdatasync(int file) {
  if (fail_log_sync_with != 0 && is_log(file)) {
    errno = fail_log_sync_with;
    return -1;
  }
  return static_cast<int>(::syscall(SYS_fdatasync, file));
}

namespace kv::storage::rocksdb_engine_test {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;

INSTANTIATE_TEST_SUITE_P(Rocksdb, EngineContract,
                         testing::Values([]() -> std::unique_ptr<EngineHarness> {
                           return std::make_unique<RocksdbHarness>();
                         }));

// The numbers in family log: each commit of commit_pairs() adds one there and to the objects.
std::string pairs_in(const Engine& engine) {
  std::string found;
  for (const Family family : {Family::kObjects, Family::kLog}) {
    if (family == Family::kLog) found += '/';
    const auto status = engine.scan(family, "", "", [&](std::string_view key, std::string_view) {
      found += key;
      return true;
    });
    EXPECT_TRUE(status.ok()) << status;
  }
  return found;
}

void commit_pairs(Engine& engine, const std::string& keys) {
  for (const char key : keys) {
    WriteBatch batch;
    batch.put(Family::kObjects, std::string(1, key), std::string(300, key));
    batch.put(Family::kLog, std::string(1, key), std::string(1, key));
    ASSERT_TRUE(engine.commit(batch).ok());
  }
}

fs::path only_log(const fs::path& data_dir) {
  const auto files = log_files(data_dir);
  EXPECT_EQ(files.size(), 1U);
  return files.back();
}

class RocksdbEngineTest : public testing::Test {
 protected:
  RocksdbEngineTest() {
    fail_log_write_with = 0;
    fail_log_sync_with = 0;
  }
  ~RocksdbEngineTest() override {
    fail_log_write_with = 0;
    fail_log_sync_with = 0;
  }

  std::unique_ptr<RocksdbEngine> open(const RocksdbOptions& options) {
    auto engine = RocksdbEngine::open(options);
    EXPECT_TRUE(engine.ok()) << engine.status();
    return engine.ok() ? std::move(*engine) : nullptr;
  }

  // The directory as a process that committed `keys` and was killed leaves it.
  fs::path killed_after(const std::string& keys, const std::string& boot_id = "") {
    const fs::path alive = root_.path() / "alive";
    const fs::path killed = root_.path() / "killed";
    fs::remove_all(killed);
    {
      const auto engine = open(options_for(alive, boot_id));
      if (engine == nullptr) return killed;
      commit_pairs(*engine, keys);
      copy_alive(alive, killed);
    }
    fs::remove_all(alive);
    return killed;
  }

  TempDir root_;
};

// --- What a start finds -------------------------------------------------------------------------

TEST_F(RocksdbEngineTest, AKilledProcessMayLeaveATornBatchWhichIsDroppedWhole) {
  const fs::path whole = killed_after("abc");
  const auto size = fs::file_size(only_log(whole));
  const auto last = size - fs::file_size(only_log(killed_after("ab")));
  for (const std::uintmax_t missing : {std::uintmax_t{1}, last / 2, last - 8, last - 3, last - 1}) {
    const fs::path dir = killed_after("abc");
    fs::resize_file(only_log(dir), size - missing);
    const auto engine = open(options_for(dir));
    ASSERT_NE(engine, nullptr);
    EXPECT_EQ(pairs_in(*engine), "ab/ab") << missing << " bytes missing of " << last;
    EXPECT_EQ(engine->recovery_note(), "");
    commit_pairs(*engine, "d");
    EXPECT_EQ(pairs_in(*engine), "abd/abd");
  }
}

TEST_F(RocksdbEngineTest, DamageInsideTheLogIsRefusedInWordsThatHelp) {
  const fs::path dir = killed_after("abcd", "boot 1");
  flip_byte(only_log(dir), fs::file_size(only_log(dir)) / 2);
  const auto engine = RocksdbEngine::open(options_for(dir, "boot 1"));
  EXPECT_EQ(engine.status().code(), absl::StatusCode::kDataLoss);
  EXPECT_THAT(engine.status().ToString(), HasSubstr(dir.string()));
  EXPECT_EQ(RocksdbEngine::open(options_for(dir, "")).status().code(), absl::StatusCode::kDataLoss)
      << "refused again, and by those who do not know whether the machine was restarted";
}

TEST_F(RocksdbEngineTest, KnowsItsDirectoryAgainAlsoInAnotherBoot) {
  const fs::path dir = root_.path() / "d";
  std::string left;
  {
    const auto first = open(options_for(dir, "boot 1"));
    EXPECT_EQ(first->directory_found(), "");
    left = first->directory();
    EXPECT_NE(left, "");
  }
  {
    const auto same_boot = open(options_for(dir, "boot 1"));
    EXPECT_EQ(same_boot->directory_found(), left);
    EXPECT_EQ(same_boot->directory(), left);
  }
  const auto next_boot = open(options_for(dir, "boot 2"));
  EXPECT_EQ(next_boot->directory_found(), left);
  EXPECT_NE(next_boot->directory(), left);
}

TEST_F(RocksdbEngineTest, AfterARestartOfTheMachineNothingBehindAHoleInTheLogIsUsed) {
  const fs::path dir = killed_after("abcd", "boot 1");
  flip_byte(only_log(dir), fs::file_size(only_log(dir)) / 2 + 100);
  {
    const auto engine = open(options_for(dir, "boot 2"));
    ASSERT_NE(engine, nullptr);
    EXPECT_EQ(pairs_in(*engine), "ab/ab");
    EXPECT_THAT(engine->recovery_note(), HasSubstr(dir.string()));
    EXPECT_THAT(engine->recovery_note(), HasSubstr("dropped"));
    commit_pairs(*engine, "e");
  }
  const auto again = open(options_for(dir, "boot 2"));
  ASSERT_NE(again, nullptr);
  EXPECT_EQ(pairs_in(*again), "abe/abe");
  EXPECT_EQ(again->recovery_note(), "");
}

// As a failed sync leaves it, and who removed BOOT from a snapshot.
TEST_F(RocksdbEngineTest, WithoutTheFileBootAHoleInTheLogIsNoDamageEither) {
  const fs::path dir = killed_after("abcd", "boot 1");
  flip_byte(only_log(dir), fs::file_size(only_log(dir)) / 2 + 100);
  distrust_directory(dir);
  const auto engine = open(options_for(dir, "boot 1"));
  ASSERT_NE(engine, nullptr);
  EXPECT_EQ(pairs_in(*engine), "ab/ab");
  EXPECT_THAT(engine->recovery_note(), HasSubstr("dropped"));
  EXPECT_EQ(engine->directory_found(), "") << "the node takes new actors";
}

std::string keys_since(const Engine& engine, std::uint64_t position) {
  const auto reader = engine.changes(position);
  if (!reader.ok()) return std::string(absl::StatusCodeToString(reader.status().code()));
  std::string keys;
  CommittedChange change;
  for (auto found = (*reader)->next(change); found.ok() && *found; found = (*reader)->next(change))
    for (const ChangedObject& object : change.objects) keys += object.key;
  return keys;
}

void announce(Engine& engine, const std::string& keys) {
  for (const char key : keys) {
    WriteBatch batch;
    batch.put(Family::kObjects, std::string(1, key), std::string(300, key));
    batch.announce(std::string(1, key), Clock{});
    ASSERT_TRUE(engine.commit(batch).ok());
  }
}

// Fills the log until it goes on in a second file.
void begin_second_log_file(Engine& engine, const fs::path& dir) {
  const std::string filler(100'000, 'f');
  for (int i = 0; log_files(dir).size() < 2; ++i) {
    ASSERT_LT(i, 100) << "the log family's write buffer is never full";
    ASSERT_TRUE(put(engine, Family::kLog, "f" + std::to_string(i), filler).ok());
  }
}

// Occupies RocksDB's flush threads, so that no table is written until the result is destroyed.
std::promise<void> hold_flushes() {
  using Released = std::shared_future<void>;
  std::promise<void> hold;
  const Released released = hold.get_future().share();
  const auto wait = [](void* copy) {
    std::unique_ptr<Released>(static_cast<Released*>(copy))->wait();
  };
  rocksdb::Env& env = *rocksdb::Env::Default();
  for (int i = 0; i < env.GetBackgroundThreads(rocksdb::Env::HIGH); ++i)
    env.Schedule(wait, new Released(released), rocksdb::Env::HIGH);
  return hold;
}

// A file behind the hole is dropped as a whole, and could be read as before.
TEST_F(RocksdbEngineTest, WatchersSeeNothingThatWasDroppedAndAllThatCameSince) {
  const fs::path dir = root_.path() / "d";
  auto engine = open(options_for(dir, "boot 1"));
  ASSERT_NE(engine, nullptr);
  {
    // If the older log's table were written, the hole would make the whole directory damaged.
    const std::promise<void> hold = hold_flushes();
    announce(*engine, "ab");
    begin_second_log_file(*engine, dir);
    announce(*engine, "cdefgh");
    engine.reset();
  }
  ASSERT_EQ(log_files(dir).size(), 2U);
  const fs::path older = log_files(dir).front();
  fs::resize_file(older, fs::file_size(older) - 50'000);
  engine = open(options_for(dir, "boot 2"));
  ASSERT_NE(engine, nullptr);
  ASSERT_NE(engine->recovery_note(), "");
  const std::uint64_t position = engine->position();
  announce(*engine, "xyz");
  EXPECT_EQ(keys_since(*engine, position), "xyz");
  engine.reset();
  engine = open(options_for(dir, "boot 2"));
  ASSERT_NE(engine, nullptr);
  for (std::size_t i = 0; i < 3; ++i)
    EXPECT_EQ(keys_since(*engine, position + i), std::string("xyz").substr(i));
}

TEST_F(RocksdbEngineTest, WatchersFindTheLogAgainAfterTheClockWasSetBack) {
  const fs::path dir = root_.path() / "d";
  std::uint64_t position = 0;
  {
    const auto engine = open(options_for(dir));
    ASSERT_NE(engine, nullptr);
    position = engine->position();
    announce(*engine, "ab");
  }
  { ASSERT_NE(open(options_for(dir)), nullptr); }  // moves that log to the archive
  int archived = 0;
  for (const auto& file : fs::directory_iterator(dir / "archive")) {
    fs::last_write_time(file, fs::file_time_type::clock::now() + std::chrono::hours(1));
    ++archived;
  }
  ASSERT_GT(archived, 0);
  const auto engine = open(options_for(dir));
  ASSERT_NE(engine, nullptr);
  EXPECT_EQ(keys_since(*engine, position), "ab");
}

// RocksDB alone would drop the end of the older file and use the newer one.
TEST_F(RocksdbEngineTest, AMissingEndOfAnOlderLogFileIsAHoleToo) {
  const fs::path dir = root_.path() / "d";
  {
    const auto engine = open(options_for(dir));
    ASSERT_NE(engine, nullptr);
    commit_pairs(*engine, "ab");
    begin_second_log_file(*engine, dir);
    commit_pairs(*engine, "c");
  }  // waits for the table that is being written, and leaves both log files
  ASSERT_EQ(log_files(dir).size(), 2U);
  const fs::path older = log_files(dir).front();
  fs::resize_file(older, fs::file_size(older) - 50'000);
  const auto engine = RocksdbEngine::open(options_for(dir));
  EXPECT_EQ(engine.status().code(), absl::StatusCode::kDataLoss);
  EXPECT_THAT(engine.status().ToString(), HasSubstr("hole in the log"));
}

// --- How much there is -----------------------------------------------------------------------------

// In memory the estimate depends on the random heights in RocksDB's skip list, and now and then it is
// far off. So there the median of several engines is checked.
TEST_F(RocksdbEngineTest, ASampleTellsAboutHowMuchThereIs) {
  constexpr int kObjects = 10'000;
  constexpr std::size_t kEngines = 7;
  std::unique_ptr<RocksdbEngine> engine;
  const auto estimate = [&](int most) {
    int visited = 0;
    const double times = engine->sample(
        "k", "l", [&](std::string_view, std::string_view) { return ++visited < most; });
    return times * visited;
  };
  WriteBatch batch;
  for (int i = 0; i < kObjects; ++i)
    batch.put(Family::kObjects, absl::StrCat("k", 100'000 + i), std::string(200, 'x'));
  std::vector<double> in_memory;
  while (in_memory.size() < kEngines) {
    engine = open(options_for(root_.path() / std::to_string(in_memory.size())));
    ASSERT_TRUE(engine->commit(batch).ok());
    EXPECT_EQ(estimate(2 * kObjects), kObjects);
    in_memory.push_back(estimate(1000));
  }
  std::ranges::sort(in_memory);
  EXPECT_NEAR(in_memory[kEngines / 2], kObjects, kObjects / 2.0);

  engine->reclaim_space();  // writes the tables
  EXPECT_EQ(estimate(2 * kObjects), kObjects);
  EXPECT_NEAR(estimate(1000), kObjects, kObjects / 2.0);
}

// --- Whose directory it is ----------------------------------------------------------------------

// Entries of one actor that go together become one range, in which nothing else may be.
TEST_F(RocksdbEngineTest, RunsOfTheDotLogGoWithoutTheirNeighbours) {
  const Actor a{7};
  const Actor b{8};
  const auto entries = [](const Engine& engine) {
    std::set<std::pair<std::uint64_t, std::uint64_t>> found;
    const absl::Status status = engine.scan(Family::kLog, "", "", [&](std::string_view key, auto) {
      const Dot dot = dot_of_log_key(key);
      found.insert({dot.actor.id, dot.counter});
      return true;
    });
    EXPECT_TRUE(status.ok()) << status;
    return found;
  };
  std::set<std::pair<std::uint64_t, std::uint64_t>> expected;
  {
    const auto engine = open(options_for(root_.path() / "d"));
    WriteBatch written;
    for (std::uint64_t counter = 200; counter < 300; ++counter)  // also where a byte is carried
      for (const Actor actor : {a, b}) {
        written.put(Family::kLog, log_key(Partition{3}, {actor, counter}), "entry");
        expected.insert({actor.id, counter});
      }
    ASSERT_TRUE(engine->commit(written).ok());
    WriteBatch forgotten;
    const auto forget = [&](Actor actor, std::uint64_t first, std::uint64_t last) {
      for (std::uint64_t counter = first; counter <= last; ++counter) {
        forgotten.erase(Family::kLog, log_key(Partition{3}, {actor, counter}));
        expected.erase({actor.id, counter});
      }
    };
    forget(a, 210, 229);  // 230 stays
    forget(a, 231, 270);
    forget(a, 280, 299);  // to the last of this actor, and on with the first of the next
    forget(b, 200, 219);
    forget(b, 230, 232);
    forgotten.put(Family::kLog, log_key(Partition{3}, {b, 220}), "changed");
    ASSERT_TRUE(engine->commit(forgotten).ok());
    EXPECT_EQ(entries(*engine), expected);
    ASSERT_TRUE(engine->sync().ok());
  }
  EXPECT_EQ(entries(*open(options_for(root_.path() / "d"))), expected);
}

TEST_F(RocksdbEngineTest, ADirectoryInUseByThisProcessIsRefused) {
  const auto engine = open(options_for(root_.path() / "d"));
  const auto second = RocksdbEngine::open(options_for(root_.path() / "d"));
  EXPECT_EQ(second.status().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(second.status().ToString(),
              HasSubstr((root_.path() / "d").string() + ": in use by this process"));
  ASSERT_NE(engine, nullptr);
  EXPECT_TRUE(put(*engine, Family::kObjects, "k", "v").ok()) << "the first one goes on";
}

TEST_F(RocksdbEngineTest, ADirectoryInUseByAnotherProcessIsRefusedWithItsId) {
  const fs::path dir = killed_after("a");
  const std::string lock_path = (dir / "LOCK").string();
  int ready[2], done[2];
  ASSERT_EQ(::pipe(ready), 0);
  ASSERT_EQ(::pipe(done), 0);
  const pid_t holder = ::fork();
  if (holder == 0) {  // locks as a node does, until its parent closes the pipe
    ::close(done[1]);
    struct flock lock = {};
    lock.l_type = F_WRLCK;
    lock.l_whence = SEEK_SET;
    const int file = ::open(lock_path.c_str(), O_RDWR);
    char byte = ::fcntl(file, F_SETLK, &lock) == 0 ? 'y' : 'n';
    ::syscall(SYS_write, ready[1], &byte, 1);
    ::syscall(SYS_read, done[0], &byte, 1);
    ::_exit(0);
  }
  ASSERT_GT(holder, 0);
  ::close(done[0]);
  char byte = 0;
  ASSERT_EQ(::read(ready[0], &byte, 1), 1);
  EXPECT_EQ(byte, 'y');
  const auto engine = RocksdbEngine::open(options_for(dir));
  ::close(done[1]);
  ::waitpid(holder, nullptr, 0);
  ::close(ready[0]);
  ::close(ready[1]);
  EXPECT_EQ(engine.status().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(engine.status().ToString(), HasSubstr(dir.string()));
  EXPECT_THAT(engine.status().ToString(),
              HasSubstr("another kvnode, process " + std::to_string(holder)));
  EXPECT_THAT(engine.status().ToString(), HasSubstr("a data directory of its own"));
  EXPECT_NE(open(options_for(dir)), nullptr) << "free again";
}

TEST_F(RocksdbEngineTest, ADirectoryOfAnotherUserIsRefused) {
  fs::create_directory(root_.path() / "d");
  const bool root = ::geteuid() == 0;
  if (root) {
    ASSERT_EQ(::seteuid(65534), 0);
  } else {
    fs::permissions(root_.path() / "d", fs::perms::none);
  }
  const auto engine = RocksdbEngine::open(options_for(root_.path() / "d"));
  const auto inside = RocksdbEngine::open(options_for(root_.path() / "d" / "e"));
  if (root) {
    ASSERT_EQ(::seteuid(0), 0);
  } else {
    fs::permissions(root_.path() / "d", fs::perms::owner_all);
  }
  EXPECT_EQ(engine.status().code(), absl::StatusCode::kPermissionDenied) << engine.status();
  EXPECT_EQ(inside.status().code(), absl::StatusCode::kPermissionDenied) << inside.status();
  EXPECT_THAT(engine.status().ToString(), HasSubstr((root_.path() / "d").string()));
}

TEST_F(RocksdbEngineTest, APathThatIsNoDirectoryIsRefused) {
  std::ofstream(root_.path() / "file") << "x";
  const auto engine = RocksdbEngine::open(options_for(root_.path() / "file"));
  EXPECT_EQ(engine.status().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(engine.status().ToString(), HasSubstr((root_.path() / "file").string()));
  EXPECT_EQ(RocksdbEngine::open(options_for("")).status().code(),
            absl::StatusCode::kInvalidArgument);
}

// --- A disk that fails --------------------------------------------------------------------------

TEST_F(RocksdbEngineTest, NothingIsTakenAfterAFailedSync) {
  const auto engine = open(options_for(root_.path() / "d"));
  ASSERT_NE(engine, nullptr);
  ASSERT_TRUE(put(*engine, Family::kObjects, "a", "1").ok());
  fail_log_sync_with = EIO;
  const auto failed = engine->sync();
  EXPECT_EQ(failed.code(), absl::StatusCode::kInternal);
  EXPECT_THAT(failed.ToString(), HasSubstr("Input/output error"));
  fail_log_sync_with = 0;
  EXPECT_EQ(engine->sync(), failed)
      << "a later sync says nothing about the pages that were dropped";
  EXPECT_EQ(put(*engine, Family::kObjects, "b", "1"), failed);
  EXPECT_EQ(*engine->get(Family::kObjects, "a"), "1");
}

// What the kernel could not write it may have dropped, though it still shows it to this boot's processes.
TEST_F(RocksdbEngineTest, AfterAFailedSyncTheNextStartDoesNotTrustTheDirectory) {
  for (const bool fails : {false, true}) {
    const fs::path dir = root_.path() / (fails ? "failed" : "sound");
    Identity identity{"c", "n1", 64, "boot 1"};
    {
      const auto engine = open(options_for(dir, identity.boot_id));
      ASSERT_NE(engine, nullptr);
      identity.directory = engine->directory();
      ASSERT_TRUE(claim(*engine, identity).ok());
      ASSERT_TRUE(record_recovered(*engine, identity).ok());
      ASSERT_TRUE(put(*engine, Family::kObjects, "a", "1").ok());
      fail_log_sync_with = fails ? EIO : 0;
      EXPECT_EQ(engine->sync().ok(), !fails);
      fail_log_sync_with = 0;
      EXPECT_EQ(read_boot_file(dir.string()), fails ? "" : "boot 1");
    }
    const auto engine = open(options_for(dir, identity.boot_id));
    ASSERT_NE(engine, nullptr);
    EXPECT_EQ(engine->directory_found(), fails ? "" : identity.directory);
    identity.directory_found = engine->directory_found();
    identity.directory = engine->directory();
    const auto claimed = claim(*engine, identity);
    ASSERT_TRUE(claimed.ok()) << claimed.status();
    EXPECT_FALSE(claimed->is_new);
    EXPECT_EQ(claimed->keep_actors, !fails) << "a mere death of the process loses nothing";
  }
}

TEST_F(RocksdbEngineTest, NothingIsTakenAfterAFailedWriteUntilARestart) {
  const fs::path dir = root_.path() / "d";
  {
    const auto engine = open(options_for(dir));
    ASSERT_NE(engine, nullptr);
    commit_pairs(*engine, "ab");
    fail_log_write_with = ENOSPC;
    WriteBatch batch;
    batch.put(Family::kObjects, "c", "1");
    batch.put(Family::kLog, "c", "1");
    const auto failed = engine->commit(batch);
    EXPECT_EQ(failed.code(), absl::StatusCode::kInternal);
    EXPECT_THAT(failed.ToString(), HasSubstr("disk full"));
    EXPECT_THAT(failed.ToString(), HasSubstr(dir.string()));
    fail_log_write_with = 0;
    EXPECT_EQ(engine->commit(batch), failed);
    EXPECT_EQ(engine->sync(), failed);
    EXPECT_EQ(pairs_in(*engine), "ab/ab") << "reads go on";
  }
  const auto engine = open(options_for(dir));
  ASSERT_NE(engine, nullptr);
  EXPECT_EQ(pairs_in(*engine), "ab/ab");
  commit_pairs(*engine, "d");
  EXPECT_EQ(pairs_in(*engine), "abd/abd");
}

TEST_F(RocksdbEngineTest, ANearlyFullDiskRefusesWritesAndServesReads) {
  RocksdbOptions options = options_for(root_.path() / "d");
  { ASSERT_NE(open(options), nullptr); }
  options.reserve_bytes = std::size_t{1} << 62;  // no disk has that much
  const auto engine = open(options);
  ASSERT_NE(engine, nullptr);
  const auto refused = put(*engine, Family::kObjects, "a", "1");
  EXPECT_EQ(refused.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_THAT(refused.ToString(), HasSubstr(options.data_dir + ": disk full"));
  EXPECT_EQ(engine->room(), refused);
  EXPECT_TRUE(engine->sync().ok());
  EXPECT_EQ(*engine->get(Family::kObjects, "a"), std::nullopt);
}

void expect_no_space_ahead(const std::filesystem::path& folder) {
  for (const auto& file : std::filesystem::directory_iterator(folder)) {
    struct stat found {};
    ::stat(file.path().c_str(), &found);
    EXPECT_LT(found.st_blocks * 512, 1 << 20) << file.path() << " takes space ahead";
  }
}

TEST_F(RocksdbEngineTest, WhatFreesSpaceIsTakenInTheReserve) {
  RocksdbOptions options = options_for(root_.path() / "d");
  const auto free = std::filesystem::space(root_.path()).available;
  options.reserve_bytes = free * 2;
  const auto engine = open(options);
  ASSERT_NE(engine, nullptr);
  EXPECT_EQ(engine->room().code(), absl::StatusCode::kResourceExhausted);
  EXPECT_TRUE(put(*engine, Family::kObjects, "a", "1").ok());
  expect_no_space_ahead(root_.path() / "d");
}

TEST_F(RocksdbEngineTest, NoSpaceIsTakenAheadThatTheReserveWouldLack) {
  RocksdbOptions options = options_for(root_.path() / "d");
  options.write_buffer_bytes = 1 << 30;  // far more than other programs may free meanwhile
  options.reserve_bytes = std::filesystem::space(root_.path()).available - (64 << 20);
  const auto engine = open(options);
  ASSERT_NE(engine, nullptr);
  EXPECT_TRUE(put(*engine, Family::kObjects, "a", "1").ok());
  expect_no_space_ahead(root_.path() / "d");
}

TEST_F(RocksdbEngineTest, TheFormatOutlastsAKillAndALaterOneIsRejected) {
  const auto raise = [](Engine& engine, std::uint32_t format) {
    WriteBatch batch;
    batch.require_format(format);
    EXPECT_TRUE(engine.commit(batch).ok());
  };
  RocksdbHarness harness;
  EXPECT_EQ(harness.rocksdb().format(), 1U);
  raise(harness.engine(), kLatestFormat);
  harness.reopen();
  raise(harness.engine(), 1);
  EXPECT_EQ(harness.rocksdb().format(), kLatestFormat);

  raise(harness.engine(), kLatestFormat + 1);
  harness.leave_as_killed();
  const absl::Status refused = RocksdbEngine::open(options_for(harness.data_dir())).status();
  EXPECT_EQ(refused.code(), absl::StatusCode::kFailedPrecondition) << refused;
  EXPECT_THAT(std::string(refused.message()), testing::HasSubstr("has disk format 5"));
}

// Neither for more writes nor for a restart.
TEST_F(RocksdbEngineTest, WhatWasDeletedNeedNotWaitToBeGivenBack) {
  const auto engine = open(options_for(root_.path() / "d"));
  ASSERT_NE(engine, nullptr);
  constexpr int kMebibytes = 48;
  std::minstd_rand random;
  std::string value(1 << 20, ' ');
  for (int i = 0; i < kMebibytes; ++i) {
    for (char& byte : value) byte = static_cast<char>(random() >> 8);
    ASSERT_TRUE(put(*engine, Family::kObjects, std::to_string(i), value).ok());
  }
  ASSERT_TRUE(comes_true([&] { return engine->disk_bytes() > std::uint64_t{kMebibytes} << 20; }));
  WriteBatch deletes;
  for (int i = 0; i < kMebibytes; ++i) deletes.erase(Family::kObjects, std::to_string(i));
  ASSERT_TRUE(engine->commit(deletes).ok());
  // A node that is short of space also repeats the call: a log may reach the archive just after one.
  const auto is_given_back = [&] {
    engine->reclaim_space();
    return engine->disk_bytes() <= 4U << 20;
  };
  EXPECT_TRUE(comes_true(is_given_back)) << engine->disk_bytes();
}

}  // namespace
}  // namespace kv::storage::rocksdb_engine_test
