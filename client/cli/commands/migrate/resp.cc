#include "client/cli/commands/migrate/resp.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <algorithm>
#include "client/cli/commands/migrate/errors.h"

namespace kv::cli::migrate {
namespace {

constexpr char kClosed[] = "the connection was closed";
constexpr char kNotResp[] = "the answer is not in the Redis protocol; check the port, and TLS";

// In pieces, so that a wrong length allocates no more than what arrives.
std::string read_bulk(std::streambuf& bytes, std::int64_t size) {
  std::string text;
  while (size > 0) {
    const std::int64_t piece = std::min<std::int64_t>(size, 1 << 20);
    const std::size_t had = text.size();
    text.resize(had + static_cast<std::size_t>(piece));
    if (bytes.sgetn(text.data() + had, piece) != piece) throw Broken(kClosed);
    size -= piece;
  }
  if (!read_line(bytes).empty()) throw Broken(kNotResp);
  return text;
}

}  // namespace

void add_command(std::string& bytes, const Words& words) {
  absl::StrAppend(&bytes, "*", words.size(), "\r\n");
  for (const std::string& word : words)
    absl::StrAppend(&bytes, "$", word.size(), "\r\n", word, "\r\n");
}

std::string read_line(std::streambuf& bytes) {
  constexpr std::size_t kLongest = 64 << 10;
  std::string line;
  for (int byte = bytes.sbumpc(); byte != '\n'; byte = bytes.sbumpc()) {
    if (byte == std::streambuf::traits_type::eof()) throw Broken(kClosed);
    if (line.size() == kLongest) throw Broken(kNotResp);
    if (byte != '\r') line.push_back(static_cast<char>(byte));
  }
  return line;
}

Reply read_reply(std::streambuf& bytes, int depth) {
  constexpr int kDeepest = 16;
  const std::string line = read_line(bytes);
  if (line.empty() || depth > kDeepest) throw Broken(kNotResp);
  Reply reply{.bytes = std::ssize(line) + 2};
  if (line[0] == '+' || line[0] == '-') {
    reply.kind = line[0] == '+' ? Reply::Kind::kText : Reply::Kind::kError;
    reply.text = line.substr(1);
    return reply;
  }
  std::int64_t number = 0;
  if (!absl::SimpleAtoi(line.c_str() + 1, &number)) throw Broken(kNotResp);
  if (line[0] == ':') {
    reply.kind = Reply::Kind::kNumber;
    reply.number = number;
  } else if (line[0] == '$' && number >= 0) {
    reply.kind = Reply::Kind::kText;
    reply.text = read_bulk(bytes, number);
    reply.bytes += number + 2;
  } else if (line[0] == '*' && number >= 0) {
    reply.kind = Reply::Kind::kArray;
    for (; number > 0; --number)
      reply.bytes += reply.items.emplace_back(read_reply(bytes, depth + 1)).bytes;
  } else if (number != -1) {
    throw Broken(kNotResp);
  }
  return reply;
}

Words words_of(Reply array) {
  Words words;
  words.reserve(array.items.size());
  for (Reply& item : array.items) words.push_back(std::move(item.text));
  return words;
}

std::string info_field(const std::string& info, const std::string& name) {
  const std::size_t line = info.find("\n" + name + ":");
  if (line == std::string::npos) return "";
  const std::size_t begin = line + name.size() + 2;
  return info.substr(begin, info.find_first_of("\r\n", begin) - begin);
}

std::int64_t number_in(const std::string& text) {
  std::int64_t number = 0;
  return absl::SimpleAtoi(text, &number) ? number : 0;
}

}  // namespace kv::cli::migrate
