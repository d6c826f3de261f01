#include "cmake/version.h"

#include "kv_commit.inc"

namespace kv {

std::string program_version() { return KV_VERSION; }

std::string program_commit() { return KV_COMMIT; }

std::string version_line(const std::string& program) {
  return program + " " KV_VERSION " (commit " KV_COMMIT ")";
}

}  // namespace kv
