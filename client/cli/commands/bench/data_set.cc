#include "client/cli/commands/bench/data_set.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/src/load/workload.h"
#include "kv/batch_pipeline.h"

namespace kv::cli {
namespace {

// Says what the bucket holds while no run is under way. Without it, whatever is there was left by a run that was killed.
constexpr const char* kLabel = "data-set";

std::string label(const DataSetOptions& options) {
  return absl::StrCat(options.records, " records of ", options.value_size, " bytes");
}

// Sends operations in batches, many at once, until one fails.
class Sender {
 public:
  Sender(client::Client& client, const client::BatchOptions& batch, std::uint64_t value_size)
      : most_(std::clamp<std::uint64_t>(1024 * 1024 / (value_size + 1), 1, 500)),
        pipeline_(client, {.batch = batch}) {}

  // False: an earlier one has failed, and nothing more is sent.
  bool add(client::Operation operation) {
    operations_.push_back(std::move(operation));
    if (operations_.size() >= most_) send();
    return !failed_;
  }

  std::optional<client::Failure> finish() {
    send();
    pipeline_.drain();
    const std::lock_guard lock(mutex_);
    return failure_;
  }

 private:
  void send() {
    if (operations_.empty() || failed_) return;
    pipeline_.submit(std::exchange(operations_, {}),
                     [this](const std::vector<client::OperationResult>& results) {
                       for (const client::OperationResult& result : results) {
                         if (result.ok()) continue;
                         const std::lock_guard lock(mutex_);
                         if (!failure_.has_value()) failure_ = result.failure();
                         failed_ = true;
                       }
                     });
  }

  const std::size_t most_;
  std::vector<client::Operation> operations_;
  std::mutex mutex_;
  std::optional<client::Failure> failure_;
  std::atomic<bool> failed_{false};
  client::BatchPipeline pipeline_;  // last: its threads use the others
};

}  // namespace

void DataSet::write_key(std::uint64_t record, std::string& key) const {
  if (options_.is_grouped) return client::load::write_grouped_key(record, key);
  client::load::write_key(record, key);
}

client::BatchOptions DataSet::batch_options() const {
  return {.bucket = bucket_, .level = options_.level, .timeout = options_.timeout};
}

std::optional<client::Failure> DataSet::prepare(const Progress& progress) {
  auto made =
      client_.create_bucket({.name = bucket_,
                             .policy = options_.policy,
                             .separator = options_.is_grouped ? client::load::kGroupSeparator : ""},
                            options_.timeout);
  // Who is no admin can use the bucket that one has made.
  if (!made.ok() && made.failure().code != absl::StatusCode::kPermissionDenied)
    return made.failure();
  const auto found = client_.get(
      kLabel, {.bucket = bucket_, .level = options_.level, .timeout = options_.timeout});
  if (!found.ok()) return found.failure();
  const bool same = found->values == std::vector<std::string>{label(options_)};
  if (!found->values.empty()) {
    // From now on the data is a run's, and complete again only when that has ended.
    const auto removed = client_.del(kLabel, {.bucket = bucket_,
                                              .level = options_.level,
                                              .timeout = options_.timeout,
                                              .token = found->token});
    if (!removed.ok()) return removed.failure();
  }
  if (!same) {
    if (auto failure = clear(progress); failure.has_value()) return failure;
    if (auto failure = store(progress); failure.has_value()) return failure;
  }
  if (same) stored_ = options_.records;
  await_replicas(progress);
  return std::nullopt;
}

// A cluster that others write to may never be equal, and one that lacks a node cannot: so this has an end, and is no condition. One whose
// members are changing is to be measured as it is.
void DataSet::await_replicas(const Progress& progress) {
  constexpr std::chrono::seconds kLongest{10};
  constexpr std::chrono::milliseconds kLookEvery{50};
  const auto cluster = client_.cluster(options_.timeout);
  if (cluster.ok() && cluster->plan == "running") return;
  const auto end = std::chrono::steady_clock::now() + kLongest;
  while (std::chrono::steady_clock::now() < end && progress(stored_, options_.records)) {
    const auto result = client_.converged(options_.timeout, false);
    if (!result.ok() || result->converged || !result->unreachable.empty()) return;
    std::this_thread::sleep_for(kLookEvery);
  }
}

std::optional<client::Failure> DataSet::store(const Progress& progress) {
  client::load::Random random(options_.records);
  Sender sender(client_, batch_options(), options_.value_size);
  std::string value(options_.value_size, '\0');
  for (bool go_on = true; stored_ < options_.records && go_on;) {
    client::Operation put;
    write_key(stored_++, put.key);
    for (char& byte : value) byte = static_cast<char>(random());
    put.value = value;
    go_on = sender.add(std::move(put)) && progress(stored_, options_.records);
  }
  return sender.finish();
}

std::optional<client::Failure> DataSet::clear(const Progress& progress) {
  Sender sender(client_, batch_options(), 0);
  std::uint64_t removed = 0;
  const auto scanned =
      client_.scan({.bucket = bucket_, .level = options_.level, .timeout = options_.timeout},
                   [&](client::ScanEntry&& entry) {
                     ++removed;
                     return sender.add({.kind = client::Operation::Kind::kDelete,
                                        .key = std::move(entry.key)}) &&
                            progress(removed, 0);
                   });
  std::optional<client::Failure> failure = sender.finish();
  if (!failure.has_value() && !scanned.ok()) failure = scanned.failure();
  return failure;
}

std::optional<client::Failure> DataSet::remove(std::uint64_t first, std::uint64_t end,
                                               const Progress& progress) {
  Sender sender(client_, batch_options(), 0);
  bool go_on = true;
  for (std::uint64_t record = first; record < end && go_on; ++record) {
    client::Operation del{.kind = client::Operation::Kind::kDelete};
    write_key(record, del.key);
    go_on = sender.add(std::move(del)) && progress(record - first + 1, end - first);
  }
  return sender.finish();
}

std::optional<client::Failure> DataSet::finish(std::uint64_t inserted, bool keep,
                                               const Progress& progress) {
  const bool leave = keep && stored_ == options_.records;
  auto failure = remove(leave ? stored_ : 0, stored_ + inserted, progress);
  if (failure.has_value() || !leave) return failure;
  const auto kept =
      client_.put(kLabel, label(options_),
                  {.bucket = bucket_, .level = options_.level, .timeout = options_.timeout});
  return kept.ok() ? std::nullopt : std::optional(kept.failure());
}

}  // namespace kv::cli
