#include "node/api/resp/resp.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace kv {
namespace {

using Kind = RedisReply::Kind;

constexpr std::string_view kLineEnd = "\r\n";

absl::Status protocol_error(const std::string& what) {
  return absl::InvalidArgumentError(absl::StrCat("ERR Protocol error: ", what));
}

// The line at the front, without its end; none: it is not whole yet.
std::optional<std::string_view> pop_line(std::string_view& bytes) {
  const std::size_t end = bytes.find('\n');
  if (end == std::string_view::npos) return std::nullopt;
  std::string_view line = bytes.substr(0, end);
  if (!line.empty() && line.back() == '\r') line.remove_suffix(1);
  bytes.remove_prefix(end + 1);
  return line;
}

std::optional<std::int64_t> to_length(std::string_view digits) {
  std::int64_t length = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), length);
  const bool is_number = error == std::errc() && end == digits.data() + digits.size();
  return is_number ? std::optional(length) : std::nullopt;
}

char pop_byte(std::string_view& text) {
  const char byte = text.front();
  text.remove_prefix(1);
  return byte;
}

// The byte that an escape in double quotes stands for. `text` follows the backslash, and is not empty.
// Unlike in C, \x takes exactly two digits, and an unknown escape stands for its own character.
char pop_escape(std::string_view& text) {
  const char letter = pop_byte(text);
  if (letter == 'x' && text.size() >= 2) {
    std::uint8_t byte = 0;
    if (std::from_chars(text.data(), text.data() + 2, byte, 16).ptr == text.data() + 2) {
      text.remove_prefix(2);
      return static_cast<char>(byte);
    }
  }
  constexpr std::string_view kLetters = "abnrt";
  constexpr std::string_view kMeanings = "\a\b\n\r\t";
  const std::size_t known = kLetters.find(letter);
  return known == std::string_view::npos ? letter : kMeanings[known];
}

// Appends the text up to the closing quote to `word`. False: no quote ends the word.
bool pop_quoted(std::string_view& text, char quote, std::string& word) {
  while (!text.empty()) {
    const char byte = pop_byte(text);
    if (byte == quote) return text.empty() || absl::ascii_isspace(text.front());
    // In single quotes, only the quote itself can be escaped.
    const bool escapes = byte == '\\' && !text.empty() && (quote == '"' || text.front() == quote);
    word += escapes ? pop_escape(text) : byte;
  }
  return false;
}

// Splits an inline command by the rules of Redis: a quote may open in the middle of a word, and a
// form feed or vertical tab is white space only between words. None: the quotes are unbalanced.
std::optional<std::vector<std::string>> split_words(std::string_view line) {
  std::vector<std::string> words;
  while (true) {
    while (!line.empty() && absl::ascii_isspace(line.front())) line.remove_prefix(1);
    if (line.empty()) return words;
    std::string& word = words.emplace_back(line.substr(0, line.find_first_of(" \t\r\"'")));
    line.remove_prefix(word.size());
    if (line.empty()) return words;
    const char next = pop_byte(line);
    if ((next == '"' || next == '\'') && !pop_quoted(line, next, word)) return std::nullopt;
  }
}

void append_line(std::string& out, char kind, std::string_view text) {
  out += kind;
  const std::size_t start = out.size();
  out += text;
  for (std::size_t i = start; i < out.size(); ++i)
    if (out[i] == '\r' || out[i] == '\n') out[i] = ' ';
  out += kLineEnd;
}

// A number, or the size of what follows.
template <typename Number>
void append_number(std::string& out, char kind, Number number) {
  std::array<char, 24> line{kind};
  char* end = std::to_chars(line.data() + 1, line.data() + line.size() - 2, number).ptr;
  *end++ = '\r';
  *end++ = '\n';
  out.append(line.data(), static_cast<std::size_t>(end - line.data()));
}

void append_text(std::string& out, std::string_view text) {
  append_number(out, '$', text.size());
  out.append(text).append(kLineEnd);
}

// About, and seldom less.
std::size_t encoded_bytes(const RedisReply& reply) {
  std::size_t bytes = reply.text.size() + (reply.text.size() < 1000 ? 8 : 16);
  for (const RedisReply& item : reply.items) bytes += encoded_bytes(item);
  return bytes;
}

void append_reply(const RedisReply& reply, int version, std::string& out) {
  const auto begin = [&](char kind, std::size_t size) { append_number(out, kind, size); };
  switch (reply.kind) {
    case Kind::kNull:
      out += version == 3 ? "_\r\n" : reply.number == 0 ? "$-1\r\n" : "*-1\r\n";
      return;
    case Kind::kStatus:
      return append_line(out, '+', reply.text);
    case Kind::kError:
      return append_line(out, '-', reply.text);
    case Kind::kNumber:
      return append_number(out, ':', reply.number);
    case Kind::kText:
      if (version == 2 || reply.number == 0) return append_text(out, reply.text);
      absl::StrAppend(&out, "=", reply.text.size() + 4, "\r\ntxt:", reply.text, "\r\n");
      return;
    case Kind::kDouble:
      return version == 2 ? append_text(out, reply.text) : append_line(out, ',', reply.text);
    case Kind::kArray:
      begin('*', reply.items.size());
      break;
    case Kind::kMap:
      version == 2 ? begin('*', reply.items.size()) : begin('%', reply.items.size() / 2);
      break;
    case Kind::kSet:
      begin(version == 2 ? '*' : '~', reply.items.size());
      break;
    case Kind::kPush:
      begin(version == 2 ? '*' : '>', reply.items.size());
      break;
    case Kind::kSequence:
      break;
    case Kind::kNamed:
      begin(version == 2 ? '*' : '%', reply.items.size());
      for (const RedisReply& item : reply.items) {
        if (version == 2) begin('*', item.items.size());
        for (const RedisReply& each : item.items) append_reply(each, version, out);
      }
      return;
    case Kind::kPairs:
      begin('*', version == 2 ? reply.items.size() : reply.items.size() / 2);
      for (std::size_t i = 0; i < reply.items.size(); ++i) {
        if (version == 3 && i % 2 == 0) begin('*', 2);
        append_reply(reply.items[i], version, out);
      }
      return;
  }
  for (const RedisReply& item : reply.items) append_reply(item, version, out);
}

}  // namespace

absl::StatusOr<std::optional<std::vector<std::string>>> RespParser::pop_command(
    std::string_view& bytes, bool is_known) {
  using Result = std::optional<std::vector<std::string>>;
  if (missing_ == 0) {
    std::string_view rest = bytes;
    const auto line = pop_line(rest);
    if (!line.has_value() && bytes.size() > kMaxLineBytes)
      return protocol_error("too big inline request");
    if (!line.has_value()) return Result();
    bytes = rest;
    if (line->empty()) return Result(std::in_place);
    if (line->front() != '*') {
      auto words = split_words(*line);
      if (!words.has_value()) return protocol_error("unbalanced quotes in request");
      return Result(*std::move(words));
    }
    const auto count = to_length(line->substr(1));
    if (!count.has_value() || *count > static_cast<std::int64_t>(kMaxArguments))
      return protocol_error("invalid multibulk length");
    if (!is_known && *count > static_cast<std::int64_t>(kMaxUnknownArguments))
      return protocol_error("unauthenticated multibulk length");
    if (*count <= 0) return Result(std::in_place);
    missing_ = static_cast<std::size_t>(*count);
    size_ = 0;
    constexpr std::size_t kMostReserved = 64;  // the count is only a claim
    args_.reserve(std::min(missing_, kMostReserved));
  }
  while (missing_ > 0) {
    std::string_view rest = bytes;
    const auto line = pop_line(rest);
    if (!line.has_value() && bytes.size() > kMaxLineBytes)
      return protocol_error("too big bulk count string");
    if (!line.has_value()) return Result();
    if (line->empty() || line->front() != '$')
      return protocol_error(absl::StrCat(
          "expected '$', got '", line->empty() ? "" : std::string(line->substr(0, 1)), "'"));
    const auto length = to_length(line->substr(1));
    if (!length.has_value() || *length < 0 ||
        *length > static_cast<std::int64_t>(kMaxCommandBytes - size_))
      return protocol_error("invalid bulk length");
    if (!is_known && *length > static_cast<std::int64_t>(kMaxUnknownArgumentBytes))
      return protocol_error("unauthenticated bulk length");
    const auto size = static_cast<std::size_t>(*length);
    if (rest.size() < size + kLineEnd.size()) return Result();
    args_.emplace_back(rest.substr(0, size));
    size_ += size;
    --missing_;
    bytes = rest.substr(size + kLineEnd.size());
  }
  return Result(std::exchange(args_, {}));
}

void encode_resp(const RedisReply& reply, int version, std::string& out) {
  if (out.empty()) out.reserve(encoded_bytes(reply));
  append_reply(reply, version, out);
}

}  // namespace kv
