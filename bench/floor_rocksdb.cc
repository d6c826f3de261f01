// The floor under a node's storage: RocksDB with the node's own options and records, and nothing else. A write is one batch of
// what a node stores for it: the object, the entry in the dot log, and the record of its partition.
//
//   floor_rocksdb [--benchmark_filter=put/16] [--benchmark_min_time=SECONDS] [--benchmark_format=json]
//
// put/N commits N writes in one batch. "CPU" is that of all threads, compaction included, for one batch or one get.
#include <benchmark/benchmark.h>

#include <array>
#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <iostream>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "node/base/rng.h"
#include "node/runtime/rocksdb/rocksdb_engine.h"
#include "node/storage/keys.h"
#include "node/storage/log_codec.h"
#include "node/storage/record_codec.h"

namespace kv {
namespace {

constexpr std::uint64_t kKeys = 100'000;
constexpr std::size_t kValueBytes = 100;
constexpr std::uint16_t kPartitions = 64;
constexpr std::chrono::milliseconds kSyncInterval{100};  // a node's default

void check(const absl::Status& status) {
  if (status.ok()) return;
  std::cerr << "floor_rocksdb: " << status << "\n";
  std::exit(1);
}

// A directory that goes with its owner.
class Folder {
 public:
  Folder() : path_((std::filesystem::temp_directory_path() / "floor_rocksdb_XXXXXX").string()) {
    if (::mkdtemp(path_.data()) == nullptr) check(absl::UnavailableError("cannot create " + path_));
  }
  ~Folder() { std::filesystem::remove_all(path_); }
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

// What a node has on its disk.
class Disk {
 public:
  Disk() {
    storage::RocksdbOptions options;
    options.data_dir = folder_.path();
    auto opened = storage::RocksdbEngine::open(options);
    check(opened.status());
    engine_ = *std::move(opened);
    for (std::uint16_t i = 0; i < kPartitions; ++i) replicas_[i].actor = Actor{rng_.next() | 1};
    for (std::uint64_t key = 0; key < kKeys; key += 1000) {
      storage::WriteBatch batch;
      for (std::uint64_t i = 0; i < 1000; ++i) write(batch, key + i);
      check(engine_->commit(batch));
    }
    syncing_ = std::jthread([this](const std::stop_token& stop) { sync(stop); });
  }

  void put(std::int64_t writes) {
    storage::WriteBatch batch;
    for (std::int64_t i = 0; i < writes; ++i) write(batch, rng_.below(kKeys));
    check(engine_->commit(batch));
  }

  void get() {
    const std::uint64_t key = rng_.below(kKeys);
    const auto found = engine_->get(storage::Family::kObjects,
                                    storage::object_key(partition_of(key), storage_key(key)));
    check(found.status());
    if (!found->has_value()) check(absl::NotFoundError("a key that was written is not there"));
    check(storage::decode_object(**found).status());
  }

 private:
  static Partition partition_of(std::uint64_t key) {
    return {static_cast<std::uint16_t>(key % kPartitions)};
  }
  static std::string storage_key(std::uint64_t key) {
    return storage::storage_key(storage::default_bucket(), "key-" + std::to_string(kKeys + key));
  }

  std::string value() {
    std::string bytes(kValueBytes, '\0');
    for (char& byte : bytes) byte = static_cast<char>('0' + rng_.below(64));
    return bytes;
  }

  void write(storage::WriteBatch& batch, std::uint64_t key) {
    const Partition partition = partition_of(key);
    const std::string name = storage_key(key);
    storage::ReplicaState& replica = replicas_[partition.value];
    const Dot dot{replica.actor, replica.clock.base(replica.actor) + 1};
    replica.clock.add(dot);
    const Object object{{{dot, Hlc{++time_}, value(), {}}}, {}};
    const std::string at = storage::object_key(partition, name);
    batch.put(storage::Family::kObjects, at, storage::encode_object(object));
    batch.put(storage::Family::kLog, storage::log_key(partition, dot),
              storage::log_value({false, name}));
    batch.put(storage::Family::kMeta, storage::replica_key(partition),
              storage::encode_replica(replica));
    batch.announce(at, Clock{dot});
  }

  // As a node does: a write is on disk soon after it was answered.
  void sync(const std::stop_token& stop) {
    std::mutex mutex;
    std::condition_variable_any stopped;
    std::unique_lock lock(mutex);
    while (!stopped.wait_for(lock, stop, kSyncInterval, [&] { return stop.stop_requested(); }))
      check(engine_->sync());
  }

  Folder folder_;
  std::unique_ptr<storage::RocksdbEngine> engine_;
  Rng rng_{1};
  std::uint64_t time_ = 1ULL << 56;
  std::array<storage::ReplicaState, kPartitions> replicas_;
  std::jthread syncing_;  // last: it ends before the engine does
};

Disk& disk() {
  static Disk one;
  return one;
}

void put(benchmark::State& state) {
  disk();
  for (auto unused : state) disk().put(state.range(0));
  state.SetItemsProcessed(state.iterations() * state.range(0));
}

void get(benchmark::State& state) {
  disk();
  for (auto unused : state) disk().get();
  state.SetItemsProcessed(state.iterations());
}

BENCHMARK(put)->Arg(1)->Arg(16)->MeasureProcessCPUTime()->UseRealTime();
BENCHMARK(get)->MeasureProcessCPUTime()->UseRealTime();

}  // namespace
}  // namespace kv

BENCHMARK_MAIN();
