// One import: one thread reads and parses, the pipeline's threads send and report.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/commands/import/advice.h"
#include "client/cli/commands/import/import_log.h"
#include "client/cli/commands/import/targets.h"
#include "client/cli/commands/io/interrupt.h"
#include "client/cli/commands/migrate/size_guard.h"
#include "client/cli/records/batcher.h"
#include "client/cli/records/record_reader.h"
#include "kv/batch_pipeline.h"

namespace kv::cli {

struct ImportSettings {
  ReaderOptions reading{};
  Typed typed{};
  client::Durability durability = client::Durability::kOs;
  std::uint64_t batch = 200;    // records in one request
  std::uint64_t in_flight = 8;  // requests at the same time
  bool full_speed = false;      // Do not yield to other clients.
  std::chrono::milliseconds retry_for{30'000};
  std::optional<std::uint64_t> bytes{};  // of the text, where that is known
  // For a restore: the buckets to create first, and which lines to take. `select` may change them.
  std::vector<client::Bucket> buckets{};
  std::function<bool(JsonLine&)> select{};
};

class Importer {
 public:
  // All of them outlive it.
  Importer(std::istream& text, const ImportSettings& settings, const Options& options,
           client::Client& client, Console& console);

  ExitCode run();

  // After run(), if it did not come to the end: up to this line nothing is left to do.
  std::optional<std::uint64_t> ended_early_at() const { return ended_early_at_; }

 private:
  // What is kept of a write while it is in flight.
  struct Sent {
    std::string place{};
    std::string bucket{};
    std::uint64_t line = 0;
    std::size_t bytes = 0;
    bool expires = false;
    bool is_rest = false;
  };

  void read_all();
  bool take(NumberedRecord next);
  bool make_buckets();
  bool raise_floor(const FenceFloor& floor, std::uint64_t line);
  void take_record(Record record, std::uint64_t line);
  bool is_from_backup(const Record& record) const;
  bool is_restored_sibling(const Record& record, const std::string& policy);
  bool admit_to_database(const Record& record, std::uint64_t line);
  const std::string& bucket_named(const std::string& bucket) const;
  void check_size_limits();
  void send(WriteBatch batch);
  void answered(const std::vector<Sent>& sent, const std::vector<client::OperationResult>& results);
  void stop_at(std::uint64_t line);
  void check_end();

  const ImportSettings& settings_;
  const std::string run_;  // see PlanContext
  const Interrupt interrupt_;
  RecordReader reader_;
  client::Client& client_;
  const std::chrono::milliseconds timeout_;
  Targets targets_;
  const std::string default_bucket_;
  migrate::SizeGuard size_guard_;
  Batcher batcher_;
  PlacesInFlight places_;
  ImportLog log_;
  std::vector<client::Bucket> buckets_;  // of a backup, not made yet
  std::uint64_t first_bucket_line_ = 0;
  bool has_users_ = false;
  bool has_backup_edge_ = false;
  std::optional<bool> is_admin_;                         // It is asked when it first matters.
  std::pair<std::string, std::string> last_custom_key_;  // with its bucket in front
  int open_backups_ = 0;  // that lack their last line; in a sorted one it comes first
  std::uint64_t last_line_read_ = 0;
  std::uint64_t last_line_sent_ = 0;
  std::optional<std::uint64_t> ended_early_at_;
  std::atomic<bool> stop_{false};
  std::atomic<std::uint64_t> stopped_at_{UINT64_MAX};  // the first line that is to be sent again
  client::BatchPipeline pipeline_;                     // last: its threads use the others
};

}  // namespace kv::cli
