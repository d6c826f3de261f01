#include "client/cli/commands/migrate/database_usage.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <cmath>
#include <set>
#include <sstream>

#include "client/cli/text/human.h"
#include "proto/shared/hash_slot.h"

namespace kv::cli::migrate {
namespace {

// A node's start is computed from its uptime, so it varies with the time that the answer has taken.
constexpr std::int64_t kStartToleranceMs = 30'000;

// Allows for the error of limited_size().
std::uint64_t with_margin(std::uint64_t bytes) { return bytes + bytes / 4; }

client::NodeReport::Database usage_at(const client::NodeReport& report, const std::string& bucket) {
  for (const client::NodeReport::Database& database : report.databases)
    if (database.name == bucket) return database;
  return {};
}

}  // namespace

void DatabaseUsage::count(std::string_view key, std::uint64_t bytes) {
  counted_ += bytes;
  counted_by_slot_.resize(kHashSlots);
  largest_slot_ = std::max(largest_slot_, counted_by_slot_[hash_slot(key)] += bytes);
}

void DatabaseUsage::observe(const client::Bucket& bucket,
                            const std::vector<client::NodeStatus>& nodes, std::int64_t now_ms) {
  const bool is_first = began_ms_ == 0;
  if (is_first) began_ms_ = now_ms;
  if (bucket.max_bytes == 0) {
    note_gap();  // The nodes drop their counters when a limit is removed.
    counters_.clear();
  }
  // After a loss, the error names the limit that has caused it.
  if (max_bytes_ == 0 || !(has_lost_data() || has_gap_)) max_bytes_ = bucket.max_bytes;
  evicts_ = bucket.max_bytes > 0 && !bucket.eviction.empty();
  used_ = 0;
  silent_node_.clear();
  if (bucket.max_bytes == 0) return;

  std::set<std::string> answered;
  for (const client::NodeStatus& node : nodes) {
    if (!node.report.has_value() || !answered.insert(node.id).second) continue;
    if (bucket.spread || bucket.slots || bucket.policy == "strict")
      shares_ = std::max(shares_, node.report->partitions_total);
    const client::NodeReport::Database usage = usage_at(*node.report, bucket.name);
    used_ += usage.used_bytes;
    const auto uptime_ms = static_cast<std::int64_t>(node.report->uptime_ms);
    const Counter counter{now_ms - uptime_ms, uptime_ms, usage.evicted_keys};
    if (!is_first) add_evictions(node.id, counter);
    counters_[node.id] = counter;
  }
  for (const client::NodeStatus& node : nodes)
    if (!node.id.empty() && !answered.contains(node.id)) silent_node_ = node.id;
  for (const auto& [id, counter] : counters_)
    if (!answered.contains(id)) silent_node_ = id;
  if (is_first) used_at_start_ = used_;
  most_used_ = std::max(most_used_, used_);
}

void DatabaseUsage::add_evictions(const std::string& id, const Counter& counter) {
  const auto earlier = counters_.find(id);
  if (earlier == counters_.end()) {
    // The evictions of a node that has been running for longer may be from before the copy.
    if (counter.started_ms >= began_ms_)
      evicted_keys_ += counter.evicted_keys;
    else if (counter.evicted_keys > 0)
      has_gap_ = true;
  } else if (counter.started_ms > earlier->second.started_ms + kStartToleranceMs ||
             counter.uptime_ms < earlier->second.uptime_ms ||
             counter.evicted_keys < earlier->second.evicted_keys) {
    note_gap();  // The node has restarted.
    evicted_keys_ += counter.evicted_keys;
  } else {
    evicted_keys_ += counter.evicted_keys - earlier->second.evicted_keys;
  }
}

std::uint64_t DatabaseUsage::sufficient_limit(std::uint64_t shares) const {
  const std::uint64_t bytes = with_margin(std::max(used_at_start_ + counted_, most_used_));
  if (shares == 1) return bytes;
  // The fullest partition decides. Keys are placed at random, in groups no larger than the largest
  // slot, so this allows for four standard deviations and two more such groups.
  const double mean = static_cast<double>(bytes) / static_cast<double>(shares);
  const auto group = static_cast<double>(largest_slot_);
  return shares * static_cast<std::uint64_t>(mean + 4 * std::sqrt(mean * group) + 2 * group);
}

Fatal DatabaseUsage::error(ExitCode code, const std::string& bucket,
                           const std::string& what) const {
  constexpr std::uint64_t kMebibyte = 1 << 20;
  // If the counted data fits, then writes that were not counted have filled the database.
  const std::uint64_t limit = sufficient_limit() > max_bytes_ ? sufficient_limit() : 2 * max_bytes_;
  std::string text =
      absl::StrCat(bucket, " has a size limit (maxmemory) of ", human_bytes(max_bytes_));
  if (shares_ > 1) absl::StrAppend(&text, ", divided among ", shares_, " partitions");
  absl::StrAppend(&text, ", and ", what, ". Dunlin counts about ",
                  human_bytes(std::max(used_at_start_ + counted_, most_used_)),
                  " for the data, which can be many times its size in Redis. Raise the limit with "
                  "`kv bucket limit ",
                  bucket, " --max-size ", limit / kMebibyte + 1, "mb`");
  return {code, text};
}

std::optional<Fatal> DatabaseUsage::check_fit(const std::string& bucket) const {
  if (max_bytes_ == 0 || counted_ <= with_margin(max_bytes_)) return std::nullopt;
  return error(kRefused, bucket, "the data does not fit");
}

std::optional<Fatal> DatabaseUsage::verify(const std::string& bucket) const {
  if (evicted_keys_ > 0)
    return error(kRefused, bucket,
                 absl::StrCat("has evicted ", with_commas(evicted_keys_),
                              evicted_keys_ == 1 ? " key" : " keys"));
  if (was_full_) return error(kRefused, bucket, "has rejected writes because it is full");
  if (evicts_ && used_ > max_bytes_) return error(kRefused, bucket, "is about to evict keys");
  if (has_gap_)
    return error(kUnknown, bucket,
                 "may have evicted keys: a node was away, or the limit was changed meanwhile");
  if (may_evict() && !silent_node_.empty())
    return error(kUnknown, bucket,
                 absl::StrCat("may have evicted keys: node ", silent_node_, " does not answer"));
  if (began_ms_ == 0)
    return Fatal(kUnknown, absl::StrCat(bucket,
                                        " may have evicted keys: no node tells whether it "
                                        "has a size limit. Check the nodes with `kv status`"));
  return std::nullopt;
}

std::string DatabaseUsage::encode() const {
  std::ostringstream out;
  out << began_ms_ << ' ' << max_bytes_ << ' ' << evicts_ << ' ' << shares_ << ' ' << counted_
      << ' ' << largest_slot_ << ' ' << used_at_start_ << ' ' << most_used_ << ' ' << evicted_keys_
      << ' ' << was_full_ << ' ' << has_gap_;
  for (const auto& [id, counter] : counters_)
    out << ' ' << id << ' ' << counter.started_ms << ' ' << counter.uptime_ms << ' '
        << counter.evicted_keys;
  return out.str();
}

DatabaseUsage DatabaseUsage::decode(const std::string& line) {
  DatabaseUsage usage;
  std::istringstream in(line);
  in >> usage.began_ms_ >> usage.max_bytes_ >> usage.evicts_ >> usage.shares_ >> usage.counted_ >>
      usage.largest_slot_ >> usage.used_at_start_ >> usage.most_used_ >> usage.evicted_keys_ >>
      usage.was_full_ >> usage.has_gap_;
  if (in.fail() || usage.shares_ == 0) return {};
  std::string id;
  for (Counter counter;
       in >> id >> counter.started_ms >> counter.uptime_ms >> counter.evicted_keys;)
    usage.counters_[id] = counter;
  return usage;
}

}  // namespace kv::cli::migrate
