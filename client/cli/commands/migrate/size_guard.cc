#include "client/cli/commands/migrate/size_guard.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <thread>
#include <utility>
#include <vector>

namespace kv::cli::migrate {
namespace {

// What a node stores beside the key, the name and the value (node/keyspace/layout/key_layout.h).
constexpr std::size_t kLeafOverhead = 19;
constexpr std::size_t kListPositionBytes = 18;
constexpr std::size_t kStreamIdBytes = 24;
constexpr std::size_t kStreamFieldOverhead = 2;
constexpr std::size_t kStreamSummaryBytes = 64;
constexpr std::size_t kStoredTimeBytes = 16;
constexpr std::size_t kFieldTtlBytes = 40;

// A node evicts right after the write that takes it over the limit, but not before it replies.
constexpr std::chrono::milliseconds kEvictionDelay{300};
constexpr std::chrono::milliseconds kLongestRegionLag{10'000};

std::size_t digits_of_score(double score) {
  std::array<char, 32> text{};
  return static_cast<std::size_t>(std::to_chars(text.data(), text.data() + text.size(), score).ptr -
                                  text.data());
}

std::uint64_t limited_size_of_stream(std::string_view key, const rdb::Stream& stream) {
  std::uint64_t bytes = limited_size(key, kStreamSummaryBytes);
  for (const rdb::StreamEntry& entry : stream.entries) {
    bytes += limited_size(key, kStreamIdBytes);
    for (const std::string& field : entry.fields) bytes += kStreamFieldOverhead + field.size();
  }
  for (const rdb::StreamGroup& group : stream.groups) {
    const std::uint64_t part = limited_size(key, group.name.size() + kStoredTimeBytes);
    bytes += part + kStreamIdBytes;
    for (const auto& each : group.consumers) bytes += part + each.name.size();
    for (const auto& each : group.pending) bytes += part + kStreamIdBytes + each.consumer.size();
  }
  return bytes;
}

// Joins the errors of several databases, so that all their limits can be raised at once.
void join_errors(std::optional<Fatal>& all, const std::optional<Fatal>& one) {
  if (!one.has_value()) return;
  all = all.has_value()
            ? Fatal(std::min(all->code, one->code), absl::StrCat(all->what(), ". ", one->what()))
            : *one;
}

}  // namespace

std::uint64_t limited_size(std::string_view key, std::size_t bytes) {
  return kLeafOverhead + key.size() + bytes;
}

std::uint64_t limited_size(std::string_view key, const rdb::Value& value) {
  if (value.type == rdb::Type::kStream) return limited_size_of_stream(key, value.stream);
  const std::size_t elements = value.items.size() / (value.type == rdb::Type::kHash ? 2 : 1);
  std::uint64_t bytes =
      elements * limited_size(key, value.type == rdb::Type::kList ? kListPositionBytes : 0);
  for (const std::string& item : value.items) bytes += item.size();
  for (const double score : value.scores) bytes += digits_of_score(score);
  for (std::size_t i = 0; i < value.expires_ms.size(); ++i)
    if (value.expires_ms[i] != 0)
      bytes += limited_size(key, value.items[2 * i].size() + kFieldTtlBytes);
  return bytes;
}

SizeGuard::SizeGuard(client::Client& client, std::chrono::milliseconds timeout)
    : client_(client), timeout_(timeout) {}

void SizeGuard::poll() {
  if (databases_.empty()) return;
  const Clock::time_point began = Clock::now();
  auto buckets = client_.buckets(timeout_);
  if (!buckets.ok()) buckets = client_.buckets(timeout_, client::Level::kOne);
  if (buckets.ok()) definitions_ = *std::move(buckets);
  if (definitions_.has_value()) observe(*definitions_);
  // A node that does not answer must not slow the copy down by more than a tenth.
  const Clock::time_point now = Clock::now();
  next_poll_ = now + std::max<Clock::duration>(std::chrono::seconds(1), 10 * (now - began));
}

void SizeGuard::observe(const std::vector<client::Bucket>& definitions) {
  const std::int64_t now_ms =
      std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
  std::vector<client::NodeStatus> nodes;
  for (auto& [name, usage] : databases_) {
    client::Bucket bucket;  // A database that does not exist yet has no limit.
    for (const client::Bucket& each : definitions)
      if (each.name == name) bucket = each;
    if (bucket.max_bytes > 0 && nodes.empty()) nodes = client_.status(timeout_);
    usage.observe(bucket, nodes, now_ms);
  }
  std::uint64_t lag_ms = 0;
  for (const client::NodeStatus& node : nodes)
    if (node.report.has_value())
      for (const client::NodeReport::Region& region : node.report->regions)
        lag_ms = std::max(lag_ms, region.lag_ms + region.round_trip_ms);
  region_lag_ = std::min(std::chrono::milliseconds(lag_ms), kLongestRegionLag);
}

void SizeGuard::poll_if_due() {
  if (Clock::now() >= next_poll_) poll();
}

DatabaseUsage& SizeGuard::watched(const std::string& bucket) {
  const auto [place, is_new] = databases_.try_emplace(bucket);
  if (is_new) poll();
  return place->second;
}

void SizeGuard::watch(const std::string& bucket) {
  const std::lock_guard lock(mutex_);
  watched(bucket);
}

void SizeGuard::count(const std::string& bucket, std::string_view key, std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  watched(bucket).count(key, bytes);
}

void SizeGuard::note_full(const std::string& bucket) {
  const std::lock_guard lock(mutex_);
  watched(bucket).note_full();
}

void SizeGuard::reset() {
  const std::lock_guard lock(mutex_);
  for (auto& [name, usage] : databases_) usage = {};
  poll();
}

bool SizeGuard::has_failed() {
  const std::lock_guard lock(mutex_);
  poll_if_due();
  return std::any_of(databases_.begin(), databases_.end(),
                     [](const auto& each) { return each.second.has_lost_data(); });
}

bool SizeGuard::has_failed(const std::string& bucket) {
  const std::lock_guard lock(mutex_);
  poll_if_due();
  return watched(bucket).has_lost_data();
}

std::optional<Fatal> SizeGuard::check_fit() {
  const std::lock_guard lock(mutex_);
  std::optional<Fatal> errors;
  for (const auto& [name, usage] : databases_) join_errors(errors, usage.check_fit(name));
  return errors;
}

std::optional<Fatal> SizeGuard::verify() {
  const std::lock_guard lock(mutex_);
  poll();
  if (std::any_of(databases_.begin(), databases_.end(),
                  [](const auto& each) { return each.second.may_evict(); })) {
    // One region evicts for all, so the last writes may have to reach it first.
    std::this_thread::sleep_for(kEvictionDelay + region_lag_);
    poll();
  }
  std::optional<Fatal> errors;
  for (const auto& [name, usage] : databases_) join_errors(errors, usage.verify(name));
  return errors;
}

std::uint64_t SizeGuard::sufficient_limit(const std::string& bucket,
                                          std::uint64_t partitions) const {
  const std::lock_guard lock(mutex_);
  const auto found = databases_.find(bucket);
  return found == databases_.end() ? 0 : found->second.sufficient_limit(partitions);
}

std::string SizeGuard::state() const {
  const std::lock_guard lock(mutex_);
  std::string text;
  for (const auto& [name, usage] : databases_)
    absl::StrAppend(&text, name, " ", usage.encode(), "\n");
  return text;
}

void SizeGuard::resume(const std::string& state) {
  const std::lock_guard lock(mutex_);
  for (const absl::string_view line : absl::StrSplit(state, '\n', absl::SkipEmpty())) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(line, absl::MaxSplits(' ', 1));
    databases_[parts.first] = DatabaseUsage::decode(parts.second);
  }
  poll();
}

}  // namespace kv::cli::migrate
