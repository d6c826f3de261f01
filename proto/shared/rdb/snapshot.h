// Reads and writes snapshots of Redis and Valkey (RDB files) key by key.
#pragma once

#include <ostream>
#include <streambuf>

#include "proto/shared/rdb/reader.h"
#include "proto/shared/rdb/value.h"

namespace kv::rdb {

struct Record {
  enum class Kind { kKey, kLibrary, kModuleData };
  Kind kind = Kind::kKey;
  std::string text{};  // the key, the code of a function library, or the module's type
  std::uint64_t database = 0;
  std::int64_t expires_ms = 0;  // 0: never
  Value value{};
};

// Reads nothing beyond the end of the snapshot.
class Snapshot : private Input {
 public:
  // `bytes` outlives it; its exceptions pass through. `most_bytes`: of memory for one key.
  Snapshot(std::streambuf& bytes, std::size_t most_bytes)
      : bytes_(bytes), most_bytes_(most_bytes) {}

  // None at the end, or after an error.
  std::optional<Record> next();
  const std::string& error() const { return error_; }

  // The database that is selected in the replication stream after this snapshot.
  std::uint64_t stream_database() const { return stream_database_; }

  // Whether it says that it is the base of an append-only directory. Known after the first next().
  bool is_append_only_base() const { return is_append_only_base_; }

 private:
  std::string_view take(std::uint64_t size) override;
  void read_header();
  bool read_part(Reader& reader, std::uint8_t code, Record& record);

  std::streambuf& bytes_;
  const std::size_t most_bytes_;
  std::string taken_;
  std::uint64_t position_ = 0;
  std::uint64_t sum_ = 0;
  std::uint64_t version_ = 0;
  std::uint64_t database_ = 0;
  std::uint64_t stream_database_ = 0;
  bool is_append_only_base_ = false;
  bool is_short_ = false;
  bool is_over_ = false;
  std::string error_;
};

// No server loads the output before finish() has been called. The caller checks the stream's state.
class SnapshotWriter {
 public:
  // `version` is one of those in payload.h. `out` outlives the writer.
  SnapshotWriter(std::ostream& out, std::uint64_t version);

  void add_library(std::string_view code);
  void select(std::uint64_t database);
  // `format` is that of a ValueEncoder. The encoded value follows, in any number of write() calls.
  void begin_key(std::string_view key, std::uint8_t format, std::int64_t expires_ms);
  void write(std::string_view bytes);
  void finish();

  std::uint64_t version() const { return version_; }
  std::uint64_t keys() const { return keys_; }
  std::uint64_t size() const { return size_; }

 private:
  std::ostream& out_;
  const std::uint64_t version_;
  std::uint64_t keys_ = 0;
  std::uint64_t size_ = 0;
  std::uint64_t sum_ = 0;
};

}  // namespace kv::rdb
