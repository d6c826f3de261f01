// The records that a measurement works on, in a bucket of their own. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "kv/client.h"

namespace kv::cli {

inline std::string bench_bucket(const std::string& policy, bool is_grouped) {
  return (policy == "lww" ? "kv_bench" : "kv_bench_" + policy) + (is_grouped ? "_groups" : "");
}

struct DataSetOptions {
  std::uint64_t records = 0;
  std::uint64_t value_size = 0;
  client::Level level = client::Level::kQuorum;
  std::chrono::milliseconds timeout = client::kDefaultTimeout;
  std::string policy = "lww";
  bool is_grouped = false;
};

class DataSet {
 public:
  // Called now and then with what has been done, of how much; false ends the work early, without an error.
  using Progress = std::function<bool(std::uint64_t done, std::uint64_t total)>;

  // `client` outlives this.
  DataSet(client::Client& client, const DataSetOptions& options)
      : client_(client),
        options_(options),
        bucket_(bench_bucket(options.policy, options.is_grouped)) {}

  // Makes the bucket, and stores the records unless an earlier run has left the same ones. What else the bucket holds is
  // removed. Waits for a while until all replicas have them.
  std::optional<client::Failure> prepare(const Progress& progress);

  // Removes them, and `inserted` more that the run has added; with `keep` only those.
  std::optional<client::Failure> finish(std::uint64_t inserted, bool keep,
                                        const Progress& progress);

 private:
  std::optional<client::Failure> clear(const Progress& progress);
  std::optional<client::Failure> remove(std::uint64_t first, std::uint64_t end,
                                        const Progress& progress);
  std::optional<client::Failure> store(const Progress& progress);
  void await_replicas(const Progress& progress);
  void write_key(std::uint64_t record, std::string& key) const;
  client::BatchOptions batch_options() const;

  client::Client& client_;
  const DataSetOptions options_;
  const std::string bucket_;
  std::uint64_t stored_ = 0;  // how many of the records may be there
};

}  // namespace kv::cli
