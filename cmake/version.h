// Which build of Dunlin a program is. Only version.cc is compiled again for a new commit.
#pragma once

#include <string>

namespace kv {

// "0.5.0"
std::string program_version();

// Seven digits, with "-dirty" if tracked files differed from that commit. "unknown" if the sources did not say.
std::string program_commit();

// What --version prints: "kvnode 0.5.0 (commit 1a2b3c4)".
std::string version_line(const std::string& program);

}  // namespace kv
