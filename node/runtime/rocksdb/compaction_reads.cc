#include "node/runtime/rocksdb/compaction_reads.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <memory>
#include <string>
#include <utility>

namespace kv::storage {
namespace {

// Each input table has such a buffer. A small one stays in the processor's cache.
constexpr std::size_t kCompactionBufferBytes = 128 << 10;
// The kernel reads further ahead, so that a slow disk works while RocksDB merges.
constexpr std::size_t kKernelReadaheadBytes = 1 << 20;

bool is_for_compaction(const rocksdb::IOOptions& options) {
  return options.io_activity == rocksdb::Env::IOActivity::kCompaction;
}

class TableFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  using FSRandomAccessFileOwnerWrapper::FSRandomAccessFileOwnerWrapper;

  rocksdb::IOStatus Prefetch(std::uint64_t offset, std::size_t bytes,
                             const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
    if (is_for_compaction(options)) return rocksdb::IOStatus::NotSupported();
    return target()->Prefetch(offset, bytes, options, debug);
  }

  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t bytes, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) const override {
    if (is_for_compaction(options))
      target()
          ->Prefetch(offset, bytes + kKernelReadaheadBytes, options, debug)
          .PermitUncheckedError();
    return target()->Read(offset, bytes, options, result, scratch, debug);
  }
};

class TableFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  TableFileSystem() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}

  const char* Name() const override { return "DunlinTableFileSystem"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewRandomAccessFile(path, options, file, debug);
    if (status.ok()) *file = std::make_unique<TableFile>(std::move(*file));
    return status;
  }
};

}  // namespace

void buffer_compaction_reads(rocksdb::DBOptions& options) {
  // Like RocksDB's default environment, this one is never destroyed.
  static rocksdb::Env* const env =
      rocksdb::NewCompositeEnv(std::make_shared<TableFileSystem>()).release();
  options.env = env;
  options.compaction_readahead_size = kCompactionBufferBytes;
}

}  // namespace kv::storage
