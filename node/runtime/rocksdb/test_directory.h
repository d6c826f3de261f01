// Data directories and RocksDB engines in them, for tests.
#pragma once

#include <gtest/gtest.h>
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <system_error>
#include <vector>

#include "node/runtime/rocksdb/rocksdb_engine.h"

namespace kv::storage {

// Whether the condition comes true within a minute. It pauses between two looks, because compaction
// has the lowest CPU priority, and a busy loop would starve it.
template <typename Condition>
bool comes_true(const Condition& condition) {
  constexpr int kPauseMs = 10;
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (!condition()) {
    if (std::chrono::steady_clock::now() >= end) return false;
    ::poll(nullptr, 0, kPauseMs);
  }
  return true;
}

// Copies the directory of an engine that is open. It may remove a file of its own that it needs no
// more in the midst of that: then the copy is made anew.
inline void copy_alive(const std::filesystem::path& from, const std::filesystem::path& to) {
  std::error_code error;
  do {
    std::filesystem::remove_all(to);
    error.clear();
    std::filesystem::copy(from, to, std::filesystem::copy_options::recursive, error);
  } while (error == std::errc::no_such_file_or_directory);
  ASSERT_FALSE(error) << error.message();
}

class TempDir {
 public:
  TempDir() {
    std::string pattern = testing::TempDir() + "kv_rocksdb_XXXXXX";
    if (::mkdtemp(pattern.data()) == nullptr) ADD_FAILURE() << "cannot create " << pattern;
    path_ = pattern;
  }
  ~TempDir() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  TempDir(const TempDir&) = delete;
  TempDir& operator=(const TempDir&) = delete;

  const std::filesystem::path& path() const { return path_; }

 private:
  std::filesystem::path path_;
};

inline RocksdbOptions options_for(const std::filesystem::path& data_dir, std::string boot_id = "") {
  return {.data_dir = data_dir.string(),
          .block_cache_bytes = 8 << 20,
          .write_buffer_bytes = 8 << 20,
          .reserve_bytes = 0,
          .boot_id = std::move(boot_id)};
}

inline absl::Status put(Engine& engine, Family family, const std::string& key,
                        const std::string& value) {
  WriteBatch batch;
  batch.put(family, key, value);
  return engine.commit(batch);
}

inline void flip_byte(const std::filesystem::path& file, std::uintmax_t at) {
  std::fstream stream(file, std::ios::in | std::ios::out | std::ios::binary);
  stream.seekg(static_cast<std::streamoff>(at));
  const int byte = stream.get();
  stream.seekp(static_cast<std::streamoff>(at));
  stream.put(static_cast<char>(byte ^ 0x10));
  ASSERT_TRUE(stream.good());
}

// The log files of a data directory, oldest first.
inline std::vector<std::filesystem::path> log_files(const std::filesystem::path& data_dir) {
  std::vector<std::filesystem::path> found;
  for (const auto& entry : std::filesystem::directory_iterator(data_dir))
    if (entry.path().extension() == ".log") found.push_back(entry.path());
  std::sort(found.begin(), found.end());
  return found;
}

}  // namespace kv::storage
