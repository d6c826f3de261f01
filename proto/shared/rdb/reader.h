// Reads what Redis has written, off the beginning of bytes that anybody may have sent. Once something is missing or wrong, or there is no
// room for it, is_broken(), and all that is read from then on is empty or 0.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kv::rdb {

// What one payload may take in memory, for compressed texts can be a hundred times as large.
class Room {
 public:
  explicit Room(std::size_t bytes) : left_(bytes) {}
  bool take(std::size_t bytes);  // of a text
  bool is_full() const { return is_full_; }

 private:
  std::size_t left_;
  bool is_full_ = false;
};

// Bytes that are not all in memory.
class Input {
 public:
  virtual ~Input() = default;
  // Fewer at the end. Valid until the next call.
  virtual std::string_view take(std::uint64_t size) = 0;
};

class Reader {
 public:
  // `room` outlives it.
  Reader(std::string_view bytes, Room& room) : bytes_(bytes), room_(&room) {}
  // Then is_at_end() and left() mean nothing.
  Reader(Input& input, Room& room) : input_(&input), room_(&room) {}

  bool is_broken() const { return is_broken_; }
  bool is_at_end() const { return bytes_.empty(); }
  std::size_t left() const { return bytes_.size(); }
  void give_up();

  std::string_view take(std::uint64_t size);
  std::uint8_t byte();
  std::uint64_t little(int bytes);  // the lowest byte first
  std::uint64_t big(int bytes);     // the highest first

  std::uint64_t length();
  std::int64_t count();  // a length that is counted on
  std::string text();    // also a number, or compressed
  // Notes that so much is kept of what was read.
  bool keep(std::size_t size);

 private:
  struct Length {
    std::uint64_t value = 0;
    bool is_encoding = false;  // which tells how a text is written
  };
  Length read_length();
  std::string decompressed();

  std::string_view bytes_;
  Input* input_ = nullptr;
  Room* room_;
  bool is_broken_ = false;
};

// ---- Writing --------------------------------------------------------------------------------------------------------

void add_little(std::string& bytes, std::uint64_t number, int size);
void add_big(std::string& bytes, std::uint64_t number, int size);
void add_length(std::string& bytes, std::uint64_t length);
void add_text(std::string& bytes, std::string_view text);

}  // namespace kv::rdb
