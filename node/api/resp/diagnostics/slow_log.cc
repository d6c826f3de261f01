#include "node/api/resp/diagnostics/slow_log.h"

#include <algorithm>
#include <utility>

namespace kv {
namespace {

std::size_t bytes_in_log(const SlowLog::Entry& entry) {
  std::size_t bytes = sizeof entry + entry.address.size() + entry.client_name.size();
  for (const std::string& arg : entry.args) bytes += sizeof(std::string) + arg.size();
  return bytes;
}

}  // namespace

void SlowLog::add(Entry entry) {
  const MutexLock lock(mutex_);
  entry.id = next_id_++;
  bytes_ += bytes_in_log(entry);
  entries_.push_front(std::move(entry));
  for (; std::ssize(entries_) > max_entries; entries_.pop_back())
    bytes_ -= bytes_in_log(entries_.back());
}

std::vector<SlowLog::Entry> SlowLog::latest(std::size_t most) const {
  const MutexLock lock(mutex_);
  return {entries_.begin(),
          entries_.begin() + static_cast<std::ptrdiff_t>(std::min(most, entries_.size()))};
}

std::size_t SlowLog::size() const {
  const MutexLock lock(mutex_);
  return entries_.size();
}

void SlowLog::clear() {
  const MutexLock lock(mutex_);
  entries_.clear();
  bytes_ = 0;
}

void SlowLog::add_spike(Spike spike) {
  constexpr std::size_t kMostSpikes = 160;
  const MutexLock lock(mutex_);
  std::vector<Spike>& recent = spikes_.recent;
  if (recent.empty() || recent.back().at_s != spike.at_s) recent.push_back(spike);
  recent.back().ms = std::max(recent.back().ms, spike.ms);
  spikes_.longest_ms = std::max(spikes_.longest_ms, spike.ms);
  if (recent.size() > kMostSpikes) recent.erase(recent.begin());
}

SlowLog::Spikes SlowLog::spikes() const {
  const MutexLock lock(mutex_);
  return spikes_;
}

bool SlowLog::clear_spikes() {
  const MutexLock lock(mutex_);
  return !std::exchange(spikes_, {}).recent.empty();
}

}  // namespace kv
