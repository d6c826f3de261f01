#include "node/runtime/log/crashes.h"

#include <execinfo.h>
#include <fcntl.h>
#include <ucontext.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <exception>

#include "absl/debugging/failure_signal_handler.h"
#include "absl/debugging/stacktrace.h"
#include "absl/debugging/symbolize.h"
#include "absl/time/civil_time.h"
#include "node/base/check_report.h"

namespace kv::log {
namespace {

constexpr std::size_t kMaxLine = 2048;

// What a record is made of is prepared here, because a handler of signals may neither take locks nor ask for memory.
std::atomic<int> descriptor{-1};
std::atomic<bool> is_json{false};
char node_name[128];

// A line of a crash, which is ASCII, as a record. As Abseil's handler does, it trusts snprintf with plain numbers and text.
void write_record(const char* line) {
  const int file = descriptor;
  if (line == nullptr || file < 0) return;  // null: it was the last
  char message[kMaxLine];
  std::size_t length = 0;
  for (const char* c = line; *c != '\0' && length + 1 < sizeof message; ++c) {
    if (*c == '\n' || *c == '\r') continue;
    const bool is_plain = *c >= ' ' && *c < 0x7f && *c != '\\';
    message[length++] = !is_plain ? '?' : *c == '"' ? '\'' : *c;
  }
  message[length] = '\0';
  timespec now{};
  ::clock_gettime(CLOCK_REALTIME, &now);
  const absl::CivilSecond time = absl::CivilSecond(1970) + now.tv_sec;
  char record[kMaxLine + 256];
  const int bytes = std::snprintf(
      record, sizeof record,
      is_json
          ? "{\"time\":\"%04d-%02d-%02dT%02d:%02d:%02d.%03dZ\",\"level\":\"error\",\"node\":\"%s\","
            "\"message\":\"%s\"}\n"
          : "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ ERROR %s %s\n",
      static_cast<int>(time.year()), time.month(), time.day(), time.hour(), time.minute(),
      time.second(), static_cast<int>(now.tv_nsec / 1'000'000), node_name, message);
  if (bytes > 0)
    (void)!::write(file, record, std::min(static_cast<std::size_t>(bytes), sizeof record - 1));
}

constexpr int kMostFrames = 64;

// By the tables that every library has; Abseil's own way needs frame pointers, which the C library lacks. `context`: of the signal.
int unwind(void** found, int* sizes, int most, int /*skipped*/, const void* context, int* dropped) {
  void* frames[kMostFrames];
  const int count = ::backtrace(frames, kMostFrames);
  int first = 0;
#ifdef __x86_64__
  // What is above the place of the signal is its handler.
  if (context != nullptr) {
    const auto& registers = static_cast<const ucontext_t*>(context)->uc_mcontext.gregs;
    while (first < count && reinterpret_cast<greg_t>(frames[first]) != registers[REG_RIP]) ++first;
    first = first < count ? first + 1 : 0;
  }
#endif
  const int taken = std::min(count - first, most);
  std::copy_n(frames + first, taken, found);
  if (sizes != nullptr) std::fill_n(sizes, taken, 0);
  if (dropped != nullptr) *dropped = count - first - taken;
  return taken;
}

std::terminate_handler usual_end = nullptr;

[[noreturn]] void end_by_exception() {
  char text[kMaxLine];
  try {
    if (std::current_exception()) std::rethrow_exception(std::current_exception());
    write_record("std::terminate was called");
  } catch (const std::exception& error) {
    std::snprintf(text, sizeof text, "an uncaught exception: %s", error.what());
    write_record(text);
  } catch (...) {
    write_record("an uncaught exception without a message");
  }
  usual_end();  // says so on standard error, too
  std::abort();
}

}  // namespace

void write_crashes_to(const Options& options) {
  std::snprintf(node_name, sizeof node_name, "%s", options.node.c_str());
  is_json = options.format == Format::kJson;
  const int file = options.file.empty() ? -1
                                        : ::open(options.file.c_str(),
                                                 O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);
  const int before = descriptor.exchange(file);
  if (before >= 0) ::close(before);
}

void log_crashes(const char* program) {
  absl::InitializeSymbolizer(program);
  void* first = nullptr;
  ::backtrace(&first, 1);  // loads what it needs, which a handler of signals cannot do
  absl::SetStackUnwinder(unwind);
  absl::FailureSignalHandlerOptions options;
  options.writerfn = write_record;
  absl::InstallFailureSignalHandler(options);
  usual_end = std::set_terminate(end_by_exception);
  report_failed_checks(write_record);
}

}  // namespace kv::log
