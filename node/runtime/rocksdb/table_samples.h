// Each table names some of its entries in its properties, evenly spaced by bytes. Looking them up
// tells how much of the table is dead, however large its values are. Releases that do not know the
// property ignore it.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/table_properties.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace kv::storage {

struct TableSample {
  std::string key;
  std::uint64_t entry_bytes = 0;  // key and value, uncompressed
  bool is_delete = false;
  std::optional<std::uint64_t> value_hash{};  // none: any value counts as the sampled one
  std::uint64_t disk_bytes = 0;               // the part of its table that it stands for
};

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> table_sampler();

// A table without the property is represented by its first and last key.
std::vector<TableSample> samples_of(const rocksdb::SstFileMetaData& table,
                                    const rocksdb::TableProperties& properties);

}  // namespace kv::storage
