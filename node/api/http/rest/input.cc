#include "node/api/http/rest/input.h"

#include <algorithm>
#include <array>
#include <stdexcept>
#include <utility>
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "node/base/hex.h"
#include "node/base/limits.h"
#include "node/coordinator/validate.h"

namespace kv::rest {
namespace {

constexpr std::size_t kMaxParameters = 32;
constexpr std::int64_t kDefaultLimit = 100;
constexpr std::int64_t kMaxLimit = 1000;

std::string listed(const Names& names) {
  return names.empty() ? "none" : absl::StrJoin(names, ", ");
}

// Parsed JSON can be many times as large as its text, so its shape is bounded while it is read.
Json parse_bounded(const std::string& text) {
  constexpr int kMaxDepth = 6;
  constexpr std::size_t kMaxValues = 32 * kMaxBatchOperations;
  std::array<std::size_t, kMaxDepth + 2> entries{};
  std::size_t values = 0;
  return Json::parse(text, [&](int depth, Json::parse_event_t event, const Json&) {
    using Event = Json::parse_event_t;
    if (event == Event::key || event == Event::object_end || event == Event::array_end) return true;
    if (depth > kMaxDepth || ++values > kMaxValues)
      throw std::length_error("it is nested too deeply, or has too many values");
    if (++entries.at(depth) > kMaxBatchOperations)
      throw std::length_error(
          absl::StrCat("a list may have at most ", kMaxBatchOperations, " entries"));
    entries.at(depth + 1) = 0;
    return true;
  });
}

}  // namespace

bool is_among(const Names& names, const std::string& name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

Input::Input(HttpRequest& request, const std::string& bucket, const std::string& key,
             const Names& query)
    : request_(request) {
  parse_query(query);
  bucket_ = unescape(bucket, '+');
  if (!bucket_.empty()) status_.Update(check_bucket_name(bucket_));
  key_ = decode_key("the key", unescape(key, '+'));
}

void Input::parse_query(const Names& known) {
  const absl::string_view target = request_.target;
  const std::size_t mark = target.find('?');
  if (mark == absl::string_view::npos) return;
  for (const absl::string_view each :
       absl::StrSplit(target.substr(mark + 1), '&', absl::SkipEmpty())) {
    const std::pair<absl::string_view, absl::string_view> parts =
        absl::StrSplit(each, absl::MaxSplits('=', 1));
    std::string name = unescape(parts.first, ' ');
    if (!is_among(known, name))
      return reject(
          absl::StrCat("unknown parameter ", shown(name), "; this request takes ", listed(known)));
    if (query_.size() == kMaxParameters)
      return reject(absl::StrCat("a request may have at most ", kMaxParameters, " parameters"));
    query_.emplace(std::move(name), unescape(parts.second, ' '));
  }
}

std::string Input::unescape(absl::string_view text, char plus) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      out += text[i] == '+' ? plus : text[i];
    } else if (i + 2 < text.size() && absl::ascii_isxdigit(text[i + 1]) &&
               absl::ascii_isxdigit(text[i + 2])) {
      out += bytes_from_hex({text.data() + i + 1, 2});
      i += 2;
    } else {
      reject("the URL has a % without two hexadecimal digits: write the sign itself as %25");
      return "";
    }
  }
  return out;
}

std::string Input::decode_key(const std::string& name, const std::string& text) {
  return one_of("key_encoding", {"percent", "base64"}) == "base64" ? decode_base64(name, text)
                                                                   : text;
}

// Abseil would skip a space, which is what a "+" in a query means.
std::string Input::decode_base64(const std::string& name, const std::string& text) {
  std::string out;
  if (text.find(' ') != std::string::npos ||
      (!absl::Base64Unescape(text, &out) && !absl::WebSafeBase64Unescape(text, &out)))
    reject(absl::StrCat(name, " is ", shown(text), "; expected base64"));
  return out;
}

std::string Input::opaque(const std::string& name, const std::string& text) {
  std::string out;
  if (!absl::WebSafeBase64Unescape(text, &out))
    reject(absl::StrCat(name, " is ", shown(text),
                        "; expected what an earlier answer gave, unchanged"));
  return out;
}

std::string Input::text(const std::string& name) {
  if (query_.count(name) > 1)
    reject(absl::StrCat("the parameter ", name, " may be given only once"));
  return has(name) ? query_.find(name)->second : "";
}

std::vector<std::string> Input::key_parts(const std::string& name) {
  std::vector<std::string> parts;
  for (const auto& [each, value] : query_)
    if (each == name) parts.push_back(decode_key(name, value));
  return parts;
}

std::int64_t Input::positive(const std::string& name, std::int64_t most) {
  std::int64_t number = 0;
  if (!has(name) || (absl::SimpleAtoi(text(name), &number) && number > 0 && number <= most))
    return number;
  reject(absl::StrCat(name, " is ", shown(text(name)), "; expected an integer from 1",
                      most == INT64_MAX ? "" : absl::StrCat(" to ", most)));
  return 0;
}

std::string Input::one_of(const std::string& name, const Names& choices) {
  std::string choice = absl::AsciiStrToLower(text(name));
  if (has(name) && !is_among(choices, choice))
    reject(absl::StrCat(name, " is ", shown(choice), "; expected one of ", listed(choices)));
  return choice;
}

v1::Level Input::level() {
  const std::string name = one_of("level", {"one", "local", "quorum", "all"});
  v1::Level named = v1::LEVEL_UNSPECIFIED;
  const bool is_named =
      !name.empty() && v1::Level_Parse("LEVEL_" + absl::AsciiStrToUpper(name), &named);
  return is_named ? named : v1::LEVEL_UNSPECIFIED;
}

v1::Durability Input::durability() {
  return one_of("durability", {"os", "disk"}) == "disk" ? v1::DURABILITY_DISK : v1::DURABILITY_OS;
}

std::uint64_t Input::limit() { return has("limit") ? positive("limit", kMaxLimit) : kDefaultLimit; }

Json Input::body(const Names& fields) {
  try {
    Json json = parse_bounded(std::exchange(request_.body, {}));
    if (is_object("the body", json, fields)) return json;
  } catch (const std::exception& error) {
    reject(absl::StrCat("the body is not the expected JSON: ",
                        absl::string_view(error.what()).substr(0, 300)));
  }
  return Json::object();
}

bool Input::is_object(const std::string& name, const Json& json, const Names& fields) {
  if (!json.is_object()) {
    reject(absl::StrCat(name, " must be a JSON object; its fields are ", listed(fields)));
    return false;
  }
  for (auto field = json.begin(); field != json.end(); ++field)
    if (!is_among(fields, field.key()))
      reject(absl::StrCat(name, " has the unknown field ", shown(field.key()), "; it takes ",
                          listed(fields)));
  return true;
}

const Json& Input::array(const std::string& name, const Json& json) {
  static const Json none = Json::array();
  if (json.is_array()) return json;
  if (!json.is_null()) reject(name + " must be an array");
  return none;
}

std::string Input::string(const std::string& name, const Json& json) {
  if (json.is_string()) return json.get<std::string>();
  reject(name + " must be a string");
  return "";
}

std::string Input::bytes(const std::string& name, const Json& json) {
  if (json.size() == 1 && json.contains("base64"))
    return decode_base64(name, string("base64", json["base64"]));
  if (!json.is_string()) reject(name + " must be a string, or an object with the field base64");
  return string(name, json);
}

std::int64_t Input::integer(const std::string& name, const Json& json) {
  std::int64_t number = 0;
  if (absl::SimpleAtoi(json.is_string() ? json.get<std::string>() : json.dump(), &number))
    return number;
  reject(name + " must be a signed 64-bit integer, as a number or a string");
  return 0;
}

bool Input::boolean(const std::string& name, const Json& json) {
  if (!json.is_boolean()) reject(name + " must be true or false");
  return json == true;
}

}  // namespace kv::rest
