// A buffer that is first written and then read once. What exceeds its share of memory goes to a
// temporary file in TMPDIR. Throws migrate::Fatal if that file fails.
#pragma once

#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>

namespace kv::cli {

class Spool {
 public:
  explicit Spool(std::size_t memory_bytes = 4 << 20) : memory_bytes_(memory_bytes) {}
  ~Spool() { clear(); }
  Spool(const Spool&) = delete;
  Spool& operator=(const Spool&) = delete;

  void add_number(std::uint64_t number);
  void add_text(std::string_view text);

  // These return what was added, in the same order.
  std::uint64_t take_number();
  std::string take_text();
  bool is_empty() const { return taken_ == size_; }

  // Discards the contents, so that it can be written again.
  void clear();

 private:
  void write(const void* bytes, std::size_t size);
  void read(void* bytes, std::size_t size);

  const std::size_t memory_bytes_;
  std::string memory_;         // the first bytes
  std::FILE* file_ = nullptr;  // the others
  std::uint64_t size_ = 0;
  std::uint64_t taken_ = 0;
};

}  // namespace kv::cli
