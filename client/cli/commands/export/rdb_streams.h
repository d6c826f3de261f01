// Reads the streams of one database through the Redis port, and adds them to a snapshot. Small
// streams are read whole with DUMP, and large ones in pages. Throws migrate::Fatal.
#pragma once

#include <cstdint>

#include "client/cli/commands/export/rdb_keys.h"
#include "client/cli/commands/export/spool.h"
#include "client/cli/commands/migrate/server.h"
#include "proto/shared/rdb/snapshot.h"

namespace kv::cli {

class RdbStreams {
 public:
  RdbStreams(migrate::Server& server, std::uint64_t database, rdb::SnapshotWriter& writer,
             const migrate::Dialogue& dialogue)
      : server_(server), database_(database), writer_(writer), dialogue_(dialogue) {}

  // Only notes the stream, because a scan that pauses for long loses its snapshot.
  void add(const FoundStream& stream);
  // Writes those that still exist, and names the others.
  void write_all();

 private:
  struct Entries {
    std::uint64_t count = 0;
    std::uint64_t packs = 0;
    rdb::StreamId first{};
    rdb::StreamId last{};
  };

  void write_small(const migrate::Words& keys);
  void write_large(const FoundStream& found);
  Entries read_entries(const FoundStream& found, const std::string& last_id, Spool& packs);
  rdb::StreamGroup read_group(const std::string& key, const migrate::Reply& info);
  void report_gone(const std::string& key) const;
  void begin_key(const std::string& key, std::int64_t expires_ms);
  migrate::Reply ask(const std::string& key, const migrate::Words& command);

  migrate::Server& server_;
  const std::uint64_t database_;
  rdb::SnapshotWriter& writer_;
  const migrate::Dialogue& dialogue_;
  Spool found_;
};

}  // namespace kv::cli
