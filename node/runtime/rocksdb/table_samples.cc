#include "node/runtime/rocksdb/table_samples.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "node/base/bytes.h"
#include "node/base/hash.h"

namespace kv::storage {
namespace {

constexpr const char* kSamplesProperty = "dunlin.samples";
constexpr std::size_t kMostSamplesOfTable = 32;
constexpr std::uint64_t kLeastSampledBytes = 128 << 10;  // a smaller table is not worth its samples

// Takes the entry at every multiple of a stride, which doubles whenever there are too many.
class TableSampler final : public rocksdb::TablePropertiesCollector {
 public:
  const char* Name() const override { return kSamplesProperty; }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }

  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& value,
                             rocksdb::EntryType type, rocksdb::SequenceNumber /*sequence*/,
                             std::uint64_t /*file_size*/) override {
    if (type == rocksdb::kEntryRangeDeletion) return rocksdb::Status::OK();
    bytes_ += key.size() + value.size();
    if (!is_due()) return rocksdb::Status::OK();
    std::string sample;
    append_sized(sample, key.ToStringView());
    append_varint(sample, key.size() + value.size());
    sample.push_back(type == rocksdb::kEntryPut ? '\0' : '\1');
    append_fixed64(sample, stable_hash(value.ToStringView()));
    while (is_due()) {
      samples_.push_back(sample);
      if (samples_.size() == kMostSamplesOfTable) double_stride();
    }
    return rocksdb::Status::OK();
  }

  rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
    std::string& all = (*properties)[kSamplesProperty];
    all.clear();
    if (bytes_ < kLeastSampledBytes) return rocksdb::Status::OK();
    for (const std::string& sample : samples_) all += sample;
    return rocksdb::Status::OK();
  }

 private:
  bool is_due() const { return bytes_ >= (samples_.size() + 1) * stride_; }

  void double_stride() {
    for (std::size_t i = 0; i < samples_.size() / 2; ++i)
      samples_[i] = std::move(samples_[2 * i + 1]);
    samples_.resize(samples_.size() / 2);
    stride_ *= 2;
  }

  std::uint64_t bytes_ = 0;
  std::uint64_t stride_ = 97;  // a prime, so that it keeps step with no pattern of entries
  std::vector<std::string> samples_;
};

class TableSamplers final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  const char* Name() const override { return kSamplesProperty; }
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context /*context*/) override {
    return new TableSampler;
  }
};

std::vector<TableSample> decode_samples(std::string_view bytes) {
  std::vector<TableSample> samples;
  for (ByteReader reader(bytes); !reader.at_end();)
    samples.push_back({.key = std::string(reader.sized()),
                       .entry_bytes = reader.varint(),
                       .is_delete = reader.byte() != 0,
                       .value_hash = reader.fixed64()});
  return samples;
}

}  // namespace

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> table_sampler() {
  return std::make_shared<TableSamplers>();
}

std::vector<TableSample> samples_of(const rocksdb::SstFileMetaData& table,
                                    const rocksdb::TableProperties& properties) {
  std::vector<TableSample> samples;
  const auto found = properties.user_collected_properties.find(kSamplesProperty);
  if (found != properties.user_collected_properties.end()) {
    samples = decode_samples(found->second);
  } else {
    const std::uint64_t mean = (properties.raw_key_size + properties.raw_value_size) /
                               std::max<std::uint64_t>(properties.num_entries, 1);
    samples = {{table.smallestkey, mean}, {table.largestkey, mean}};
  }
  for (TableSample& sample : samples) sample.disk_bytes = table.size / samples.size();
  return samples;
}

}  // namespace kv::storage
