// Reads a snapshot of Redis or Valkey (an RDB file) key by key, and nothing beyond its end.
#pragma once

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
  bool is_short_ = false;
  bool is_over_ = false;
  std::string error_;
};

}  // namespace kv::rdb
