// Turns the records of a Redis database, as client/cli/records/redis_keys.h makes them, into the
// keys of a snapshot. A snapshot has the number of elements before the elements, so each key is
// spooled until its last record has arrived. Throws migrate::Fatal.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "client/cli/commands/export/spool.h"
#include "client/cli/records/record.h"
#include "proto/shared/rdb/snapshot.h"

namespace kv::cli {

// A stream that a scan has found. Only a node can interpret its records.
struct FoundStream {
  std::string key{};
  std::uint64_t bytes = 0;
  std::uint64_t largest_record = 0;
};

class RdbKeys {
 public:
  using OnStream = std::function<void(const FoundStream&)>;

  // A field TTL is an error if the writer's version cannot hold it, unless `drops_field_ttls` is set.
  RdbKeys(rdb::SnapshotWriter& writer, bool drops_field_ttls, OnStream on_stream)
      : writer_(writer), drops_field_ttls_(drops_field_ttls), on_stream_(std::move(on_stream)) {}

  // The records of a key must be adjacent. Hash fields that expire by `now_ms` are left out.
  void add(const Record& record, std::int64_t now_ms);
  // Writes the key of the last record.
  void flush();

  std::uint64_t dropped_field_ttls() const { return dropped_field_ttls_; }

 private:
  struct Key {
    std::string name{};
    rdb::Type type = rdb::Type::kUnsupported;
    std::int64_t expires_ms = 0;
    std::int64_t earliest_field_ms = 0;
    std::uint64_t elements = 0;
    FoundStream stream{};
  };

  void add_field(const Record& record, std::int64_t now_ms);
  void write_elements();

  rdb::SnapshotWriter& writer_;
  const bool drops_field_ttls_;
  const OnStream on_stream_;
  Key key_;
  Spool elements_;
  std::uint64_t dropped_field_ttls_ = 0;
};

}  // namespace kv::cli
