#include "jepsen-style-tests/simulation/wire_text_codec.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <fstream>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "kv/v1/record.pb.h"
#include "node/causality/clock_codec.h"

namespace kv::sim {

std::string printable(std::string_view bytes) {
  constexpr std::size_t kLongest = 60;
  std::string text(bytes.substr(0, kLongest));
  std::ranges::replace_if(
      text, [](char byte) { return byte < ' ' || byte > '~'; }, '.');
  return bytes.size() > kLongest ? absl::StrCat(text, "(", bytes.size(), " bytes)") : text;
}

void WireText::read_schema(const std::string& file) {
  std::ifstream in(file);
  std::vector<std::string> scopes;
  for (std::string line; std::getline(in, line);) {
    line.resize(std::min(line.size(), line.find("//")));
    const std::vector<std::string> words =
        absl::StrSplit(line, absl::ByAnyChar(" ;"), absl::SkipEmpty());
    const std::size_t size = words.size();
    if (size == 3 && words[2] == "{") {
      scopes.push_back(words[0] == "oneof" ? scopes.back() : words[1]);
    } else if (size == 1 && words[0] == "}" && !scopes.empty()) {
      scopes.pop_back();
    } else if (std::uint32_t number = 0; size >= 4 && words[size - 2] == "=" && !scopes.empty() &&
                                         absl::SimpleAtoi(words[size - 1], &number)) {
      messages_[scopes.back()][number] = {words[size - 4], words[size - 3]};
    }
  }
}

std::string WireText::nested_text(const std::string& type, const std::string& bytes) const {
  if (v1::ClockRecord record; type == "ClockRecord" && record.ParseFromString(bytes))
    return to_string(decode_clock(record).value_or(Clock{}));
  if (messages_.contains(type)) return absl::StrCat("(", to_text(type, bytes), ")");
  return absl::StrCat("'", printable(bytes), "'");
}

std::string WireText::to_text(const std::string& type, std::string_view bytes) const {
  constexpr std::uint32_t kVarint = 0, kFixed64 = 1, kDelimited = 2;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                            static_cast<int>(bytes.size()));
  const auto message = messages_.find(type);
  std::string text;
  while (const std::uint32_t tag = in.ReadTag()) {
    const std::uint32_t number = tag >> 3;
    const std::uint32_t wire_type = tag & 7U;
    const bool is_known = message != messages_.end() && message->second.contains(number);
    const Field field = is_known ? message->second.at(number) : Field{"", absl::StrCat(number)};
    absl::StrAppend(&text, text.empty() ? "" : " ", field.name, "=");
    std::uint64_t value = 0;
    std::string nested;
    if (wire_type == kVarint && in.ReadVarint64(&value))
      absl::StrAppend(&text, value);
    else if (wire_type == kFixed64 && in.ReadLittleEndian64(&value))
      absl::StrAppend(&text, absl::Hex(value));
    else if (wire_type == kDelimited && in.ReadVarint64(&value) &&
             in.ReadString(&nested, static_cast<int>(value)))
      text += nested_text(field.type, nested);
    else
      return text + "?";
  }
  return text;
}

}  // namespace kv::sim
