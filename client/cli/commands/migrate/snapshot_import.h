// kv import of a snapshot of Redis or Valkey.
#pragma once

#include "client/cli/commands/io/input.h"
#include "client/cli/commands/migrate/server.h"
#include "client/cli/commands/migrate/size_guard.h"
#include "client/cli/records/text_source.h"

namespace kv::cli {

// `source` reads `input`. A file is checked before anything is stored; a pipe cannot be.
// The base of an append-only directory is rejected, unless `accepts_base` is set.
ExitCode import_snapshot(Input& input, TextSource& source, bool accepts_base,
                         const migrate::TargetSettings& settings, migrate::SizeGuard& guard,
                         const migrate::Dialogue& dialogue);

}  // namespace kv::cli
