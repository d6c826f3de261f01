// A client that takes a lock, and writes to a file that the lock's fence protects.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>

#include "jepsen-style-tests/process/jepsen/recorder.h"
#include "kv/client.h"

namespace kv::jepsen {

// Writes a line, works for `op.amount` ms, and writes another, also if the lock is lost by then: as a program does that was held up.
// Fills in times, fence and lines. Returns why it did not get the lock. Errors of the file are thrown.
std::optional<client::Failure> hold_lock(client::Client& client, history::Operation& op,
                                         const std::filesystem::path& file,
                                         std::chrono::milliseconds timeout, const Recorder& clock);

}  // namespace kv::jepsen
