#include "node/storage/log_codec.h"

#include <utility>

#include "node/base/bytes.h"
#include "node/base/check.h"

namespace kv::storage {
namespace {

// Flags of a value.
constexpr unsigned kPerishable = 1;
constexpr unsigned kRequested = 2;
constexpr unsigned kGroup = 0x80;

constexpr std::size_t kMaxGroupBytes = 16 << 10;  // the last entry may exceed it

void append_entry(std::string& out, const LogEntry& entry) {
  out.push_back(static_cast<char>((entry.perishable ? kPerishable : 0) |
                                  (entry.request.has_value() ? kRequested : 0)));
  if (entry.request.has_value()) append_fixed64(out, __builtin_bswap64(*entry.request));
  out.append(entry.storage_key);
}

LogEntry entry_in(std::string_view bytes) {
  ByteReader in(bytes);
  const unsigned flags = in.byte();
  LogEntry entry{(flags & kPerishable) != 0, {}, {}};
  if ((flags & kRequested) != 0) entry.request = __builtin_bswap64(in.fixed64());
  entry.storage_key = in.bytes(in.left());
  KV_CHECK(in.ok(), "values of the log are made here");
  return entry;
}

}  // namespace

std::string log_value(const LogEntry& entry) {
  std::string out;
  append_entry(out, entry);
  return out;
}

bool LogGroup::has_room_for(Dot dot) const {
  return empty() || (dot == Dot{last_.actor, last_.counter + 1} && count_ < kMaxLogGroup &&
                     entries_.size() < kMaxGroupBytes);
}

void LogGroup::add(Dot dot, const LogEntry& entry) {
  KV_CHECK(has_room_for(dot), "the dots of a group follow each other");
  const std::size_t request = entry.request.has_value() ? sizeof *entry.request : 0;
  append_varint(entries_, 1 + request + entry.storage_key.size());
  append_entry(entries_, entry);
  ++count_;
  last_ = dot;
}

std::string LogGroup::value() const {
  if (count_ == 1) return std::string(ByteReader(entries_).sized());
  std::string out(1, static_cast<char>(kGroup));
  append_varint(out, count_);
  return out.append(entries_);
}

std::optional<LogRun> LogGroup::take_new() {
  if (taken_count_ == count_) return std::nullopt;
  LogRun run = all();
  run.dots.first += std::exchange(taken_count_, count_);
  run.entries.remove_prefix(std::exchange(taken_bytes_, entries_.size()));
  return run;
}

bool visit_log_run(const LogRun& run, LogVisitor visit) {
  ByteReader in(run.entries);
  for (Dot dot{run.dots.actor, run.dots.first}; dot.counter <= run.dots.last; ++dot.counter)
    if (!visit(dot, entry_in(in.sized()))) return false;
  return true;
}

Clock::Run dots_in_log_value(Dot last, std::string_view value) {
  ByteReader in(value);
  const std::uint64_t count = in.byte() == kGroup ? in.varint() : 1;
  KV_CHECK(count >= 1 && count <= last.counter, "values of the log are made here");
  return {last.actor, last.counter - count + 1, last.counter};
}

bool visit_log_value(Dot last, std::string_view value, LogVisitor visit) {
  ByteReader in(value);
  if (in.byte() != kGroup) return visit(last, entry_in(value));
  const Clock::Run dots{last.actor, last.counter - in.varint() + 1, last.counter};
  return visit_log_run({dots, in.bytes(in.left())}, visit);
}

}  // namespace kv::storage
