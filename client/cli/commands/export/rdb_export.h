// kv export --format rdb: writes the Redis databases and the function libraries as a snapshot that
// Redis and Valkey load.
//
// Keys come from a scan of a snapshot of each database, as in a backup, so each appears once and no
// key has to fit into memory. Libraries and streams are read through the Redis port.
#pragma once

#include <ostream>
#include <string>

#include "client/cli/commands/migrate/database_map.h"
#include "client/cli/commands/migrate/server.h"
#include "client/cli/commands/options.h"
#include "kv/client.h"

namespace kv::cli {

// What becomes of the TTLs of hash fields. This also decides which servers can load the file.
enum class FieldTtls { kReject, kDrop, kRedis74, kValkey9 };

struct RdbExportSettings {
  migrate::DatabaseMap databases{};  // from the numbers in Dunlin to those in the file
  std::string prefix{};
  FieldTtls field_ttls = FieldTtls::kReject;
};

// `server` is Dunlin's Redis port. Throws migrate::Fatal. The output then lacks its end, so that no
// server loads it.
void export_rdb(const RdbExportSettings& settings, const Options& options, client::Client& client,
                migrate::Server& server, const migrate::Dialogue& dialogue, std::ostream& out);

}  // namespace kv::cli
