#include "node/runtime/rocksdb/format_mark.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "node/ring/topology.h"

namespace kv::storage {
namespace {

constexpr const char* kFormatFamily = "format-";

rocksdb::ColumnFamilyOptions empty_family() {
  rocksdb::ColumnFamilyOptions options;
  options.write_buffer_size = 64 << 10;  // the least; RocksDB allocates for the log by it
  options.compression = rocksdb::kNoCompression;
  return options;
}

}  // namespace

absl::Status FormatMark::read(const std::string& data_dir) {
  std::vector<std::string> names;
  // It fails for a new directory, and for a corrupt one, which opening then reports.
  rocksdb::DB::ListColumnFamilies(rocksdb::DBOptions(), data_dir, &names).PermitUncheckedError();
  for (const std::string& name : names) {
    absl::string_view number = name;
    std::uint32_t marked = 0;
    if (!absl::ConsumePrefix(&number, kFormatFamily) || !absl::SimpleAtoi(number, &marked))
      continue;
    found_.push_back(name);
    format_ = std::max(format(), marked);
  }
  if (format() <= kLatestFormat) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(data_dir, ": the data directory has disk format ", format(),
                   ", and this release knows formats up to ", kLatestFormat,
                   ". Nothing was changed. Start the node with the release that it ran last"));
}

void FormatMark::add_families(std::vector<rocksdb::ColumnFamilyDescriptor>& families) const {
  for (const std::string& name : found_) families.emplace_back(name, empty_family());
}

rocksdb::Status FormatMark::raise(rocksdb::DB& db, std::uint32_t to) {
  const MutexLock lock(raising_);
  if (to <= format()) return rocksdb::Status::OK();
  rocksdb::ColumnFamilyHandle* handle = nullptr;
  rocksdb::Status status =
      db.CreateColumnFamily(empty_family(), absl::StrCat(kFormatFamily, to), &handle);
  // With a handle the family is in the manifest, even if the file OPTIONS could not be written.
  if (handle == nullptr) return status;
  format_ = to;
  return db.DestroyColumnFamilyHandle(handle);
}

}  // namespace kv::storage
