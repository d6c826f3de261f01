// kv import of a snapshot of Redis or Valkey.
#pragma once

#include "client/cli/commands/io/input.h"
#include "client/cli/commands/migrate/server.h"
#include "client/cli/records/text_source.h"

namespace kv::cli {

// `source` reads `input`. A file is checked before anything is stored; a pipe cannot be.
ExitCode import_snapshot(Input& input, TextSource& source, const migrate::TargetSettings& settings,
                         const migrate::Dialogue& dialogue);

}  // namespace kv::cli
