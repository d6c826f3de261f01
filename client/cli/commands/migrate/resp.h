// RESP2 as a client speaks it. Unlike hiredis, it reads no byte beyond a reply and counts those it
// reads: a replica needs both.
#pragma once

#include <cstdint>
#include <streambuf>
#include <string>
#include <vector>

namespace kv::cli::migrate {

using Words = std::vector<std::string>;

struct Reply {
  enum class Kind { kNull, kError, kText, kNumber, kArray };
  Kind kind = Kind::kNull;
  std::string text{};
  std::int64_t number = 0;
  std::vector<Reply> items{};
  std::int64_t bytes = 0;  // on the wire

  bool is_error() const { return kind == Kind::kError; }
};

void add_command(std::string& bytes, const Words& words);

// Both throw Broken. The line comes without its end, and may be empty.
std::string read_line(std::streambuf& bytes);
Reply read_reply(std::streambuf& bytes, int depth = 0);

Words words_of(Reply array);

// A line of INFO; empty if it is absent.
std::string info_field(const std::string& info, const std::string& name);
// 0 if it is none.
std::int64_t number_in(const std::string& text);

}  // namespace kv::cli::migrate
