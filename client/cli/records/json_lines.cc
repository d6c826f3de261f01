#include "client/cli/records/json_lines.h"

#include <absl/strings/match.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/strip.h>

#include <algorithm>
#include <initializer_list>
#include <limits>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>
#include <vector>

#include "client/cli/text/utf8.h"
#include "kv/codec.h"
#include "proto/shared/size_text.h"

namespace kv::cli {
namespace {

constexpr std::uint64_t kBackupVersion = 1;

// Accepts any JSON and keeps nothing but the first error. The library's own tree would be destroyed
// and printed by recursion; events need no depth.
class Checker : public nlohmann::json_sax<nlohmann::json> {
 public:
  bool null() override { return true; }
  bool boolean(bool) override { return true; }
  bool number_integer(number_integer_t) override { return true; }
  bool number_unsigned(number_unsigned_t) override { return true; }
  bool number_float(number_float_t, const string_t&) override { return true; }
  bool string(string_t&) override { return true; }
  bool binary(binary_t&) override { return false; }
  bool key(string_t&) override { return true; }
  bool start_object(std::size_t) override { return enter(); }
  bool end_object() override { return leave(); }
  bool start_array(std::size_t) override { return enter(); }
  bool end_array() override { return leave(); }
  bool parse_error(std::size_t position, const std::string&,
                   const nlohmann::json::exception&) override {
    error_ = absl::StrCat("not JSON: wrong at byte ", position);
    return false;
  }

  const std::string& error() const { return error_; }

 private:
  bool enter() {
    if (++depth_ <= kMaxJsonDepth) return true;
    error_ = absl::StrCat("nested deeper than ", kMaxJsonDepth);
    return false;
  }
  bool leave() {
    --depth_;
    return true;
  }

  std::size_t depth_ = 0;
  std::string error_;
};

bool is_space(char c) { return c == ' ' || c == '\t' || c == '\n' || c == '\r'; }

// Walks over text that Checker has accepted as one object, so that it needs no checks of its own.
class Cursor {
 public:
  explicit Cursor(absl::string_view text) : text_(text), at_(text.find('{') + 1) {}

  // The next member: the text of its name and of its value, as they stand. False after the last.
  bool next(absl::string_view* name, absl::string_view* value) {
    skip_space();
    if (text_[at_] == ',') ++at_;
    skip_space();
    if (text_[at_] == '}') return false;
    *name = take_string();
    at_ = text_.find(':', at_) + 1;
    skip_space();
    *value = take_value();
    return true;
  }

 private:
  void skip_space() {
    while (is_space(text_[at_])) ++at_;
  }

  absl::string_view take_string() {
    const std::size_t start = at_++;
    while (text_[at_] != '"') at_ += text_[at_] == '\\' ? 2 : 1;
    return text_.substr(start, ++at_ - start);
  }

  absl::string_view take_value() {
    if (text_[at_] == '"') return take_string();
    const std::size_t start = at_;
    std::size_t depth = 0;
    while (depth > 0 || (text_[at_] != ',' && text_[at_] != '}' && !is_space(text_[at_]))) {
      const char c = text_[at_];
      if (c == '"') {
        take_string();
        continue;
      }
      ++at_;
      if (c == '{' || c == '[') ++depth;
      if ((c == '}' || c == ']') && --depth == 0) break;
    }
    return text_.substr(start, at_ - start);
  }

  absl::string_view text_;
  std::size_t at_;
};

// JSON without the white space between its parts; numbers and strings stay exactly as they were
// written.
std::string compact(absl::string_view json) {
  std::string text;
  text.reserve(json.size());
  bool in_string = false;
  for (std::size_t i = 0; i < json.size(); ++i) {
    const char c = json[i];
    if (in_string && c == '\\') {
      text += c;
      text += json[++i];
      continue;
    }
    if (c == '"') in_string = !in_string;
    if (in_string || !is_space(c)) text += c;
  }
  return text;
}

// Precondition: `text` is a JSON string as Cursor takes it.
std::string decode_string(absl::string_view text) {
  if (!absl::StrContains(text, '\\')) return std::string(text.substr(1, text.size() - 2));
  return nlohmann::json::parse(text.begin(), text.end()).get<std::string>();
}

// A string itself, and anything else as its own text.
std::string text_of(absl::string_view value) {
  return value.front() == '"' ? decode_string(value) : compact(value);
}

struct Member {
  std::string name{};  // without "_base64"
  bool base64 = false;
  absl::string_view text{};
};

std::string full_name(const Member& member) {
  return absl::StrCat("\"", member.name, member.base64 ? "_base64" : "", "\"");
}

// The members of an object, each at most once.
class Members {
 public:
  explicit Members(std::vector<Member> members) : members_(std::move(members)) {}

  const Member* find(absl::string_view name) const {
    const auto found = std::find_if(members_.begin(), members_.end(),
                                    [name](const Member& member) { return member.name == name; });
    return found == members_.end() ? nullptr : &*found;
  }

  std::string first_but(const std::vector<absl::string_view>& known) const {
    const auto is_other = [&known](const Member& member) {
      return std::find(known.begin(), known.end(), member.name) == known.end();
    };
    return std::find_if(members_.begin(), members_.end(), is_other)->name;
  }

  // kInvalidArgument for one that is not among them.
  absl::Status check_names(const std::vector<absl::string_view>& known) const {
    for (const Member& member : members_) {
      if (std::find(known.begin(), known.end(), member.name) != known.end()) continue;
      return absl::InvalidArgumentError(absl::StrCat("unknown member ", full_name(member),
                                                     "; known are ", absl::StrJoin(known, ", ")));
    }
    return absl::OkStatus();
  }

 private:
  std::vector<Member> members_;
};

absl::StatusOr<std::string> decode_text(const Member& member) {
  if (member.text.front() != '"')
    return absl::InvalidArgumentError(absl::StrCat(full_name(member), " must be a string"));
  if (!member.base64) return decode_string(member.text);
  absl::StatusOr<std::string> bytes = client::decode_base64(decode_string(member.text));
  if (bytes.ok()) return bytes;
  return absl::InvalidArgumentError(
      absl::StrCat(member.name, "_base64: ", bytes.status().message()));
}

absl::StatusOr<std::vector<std::string>> decode_list(const Member& member) {
  const auto json = nlohmann::json::parse(member.text.begin(), member.text.end());
  std::vector<std::string> list;
  if (json.is_array()) {
    for (const auto& each : json) {
      if (!each.is_string()) break;
      absl::StatusOr<std::string> decoded = each.get<std::string>();
      if (member.base64) decoded = client::decode_base64(*decoded);
      if (decoded.ok()) list.push_back(*std::move(decoded));
    }
  }
  if (!list.empty() && list.size() == json.size()) return list;
  return absl::InvalidArgumentError(absl::StrCat(full_name(member), " must be a list of strings"));
}

absl::StatusOr<std::uint64_t> decode_number(const Member& member, std::uint64_t most) {
  std::uint64_t number = 0;
  if (absl::SimpleAtoi(member.text, &number) && number <= most) return number;
  return absl::InvalidArgumentError(
      absl::StrCat(full_name(member), " must be a whole number from 0 to ", most));
}

// Each sets `target` if the object has the member.
absl::Status take_text(const Members& members, absl::string_view name, std::string& target) {
  const Member* member = members.find(name);
  if (member == nullptr) return absl::OkStatus();
  absl::StatusOr<std::string> text = decode_text(*member);
  if (!text.ok()) return text.status();
  target = *std::move(text);
  return absl::OkStatus();
}

template <typename T>
absl::Status take_number(const Members& members, absl::string_view name, std::uint64_t most,
                         T& target) {
  const Member* member = members.find(name);
  if (member == nullptr) return absl::OkStatus();
  const absl::StatusOr<std::uint64_t> number = decode_number(*member, most);
  if (number.ok()) target = static_cast<T>(*number);
  return number.status();
}

absl::Status take_flag(const Members& members, absl::string_view name, bool& target) {
  const Member* member = members.find(name);
  if (member == nullptr) return absl::OkStatus();
  if (member->text != "true" && member->text != "false")
    return absl::InvalidArgumentError(absl::StrCat(full_name(*member), " must be true or false"));
  target = member->text == "true";
  return absl::OkStatus();
}

absl::Status first_error(std::initializer_list<absl::Status> statuses) {
  for (const absl::Status& status : statuses)
    if (!status.ok()) return status;
  return absl::OkStatus();
}

bool is_binary(absl::string_view name) {
  return name == "key" || name == "value" || name == "element" || name == "path" ||
         name == "merge" || name == "prefix" || name == "channels";
}

std::string member(absl::string_view name, const std::string& bytes, bool base64) {
  if (base64 || !is_utf8(bytes))
    return absl::StrCat("\"", name, "_base64\":\"", client::encode_base64(bytes), "\"");
  return absl::StrCat("\"", name, "\":", nlohmann::json(bytes).dump());
}

std::string list_member(absl::string_view name, std::vector<std::string> list, bool base64) {
  base64 |= !std::all_of(list.begin(), list.end(), [](const auto& each) { return is_utf8(each); });
  if (base64)
    for (std::string& each : list) each = client::encode_base64(each);
  return absl::StrCat("\"", name, base64 ? "_base64" : "", "\":", nlohmann::json(list).dump());
}

absl::StatusOr<Members> split_members(absl::string_view line) {
  std::vector<Member> members;
  Cursor cursor(line);
  absl::string_view name_text;
  absl::string_view value_text;
  while (cursor.next(&name_text, &value_text)) {
    Member found{.name = decode_string(name_text), .text = value_text};
    absl::string_view name = found.name;
    if (absl::ConsumeSuffix(&name, "_base64") && is_binary(name)) {
      found.base64 = true;
      found.name = std::string(name);
    }
    for (const Member& other : members)
      if (other.name == found.name)
        return absl::InvalidArgumentError(absl::StrCat("more than one ", found.name));
    members.push_back(std::move(found));
  }
  return Members(std::move(members));
}

absl::StatusOr<std::optional<client::Leaf>> parse_leaf(const Members& members) {
  const Member* path = members.find("path");
  if (path == nullptr && members.find("element") == nullptr && members.find("policy") == nullptr)
    return std::nullopt;
  client::Leaf leaf;
  absl::Status status = first_error(
      {take_text(members, "policy", leaf.policy), take_text(members, "element", leaf.element)});
  if (!status.ok()) return status;
  if (path != nullptr) {
    absl::StatusOr<std::vector<std::string>> fields = decode_list(*path);
    if (!fields.ok()) return fields.status();
    leaf.path = *std::move(fields);
  }
  return leaf;
}

absl::StatusOr<JsonLine> parse_record(const Members& members) {
  const std::vector<absl::string_view> known = {"key",  "value",  "bucket",  "expires_ms",
                                                "path", "policy", "element", "lasting"};
  absl::Status status = members.check_names(known);
  if (members.find("key") == nullptr)
    return absl::InvalidArgumentError(
        status.ok() ? "no \"key\" or \"key_base64\""
                    : absl::StrCat("no \"key\". If another member has the keys: --key ",
                                   members.first_but(known)));
  if (!status.ok()) return status;
  const Member* value = members.find("value");
  if (value == nullptr && members.find("element") == nullptr)
    return absl::InvalidArgumentError("no \"value\" or \"value_base64\"");
  Record record;
  constexpr std::uint64_t kLatest = (std::uint64_t{1} << 48) - 1;
  status = first_error({take_text(members, "key", record.key),
                        take_text(members, "bucket", record.bucket),
                        take_number(members, "expires_ms", kLatest, record.expires_ms),
                        take_flag(members, "lasting", record.lasting)});
  if (!status.ok()) return status;
  absl::StatusOr<std::optional<client::Leaf>> leaf = parse_leaf(members);
  if (!leaf.ok()) return leaf.status();
  record.leaf = *std::move(leaf);
  if (value == nullptr) return record;
  if (value->base64) {
    absl::StatusOr<std::string> text = decode_text(*value);
    if (!text.ok()) return text.status();
    record.value = *std::move(text);
  } else {
    record.value = text_of(value->text);
  }
  return record;
}

// Where a line does not say, as in the backups of older versions.
bool has_lasting_counters_by_default(const client::Bucket& bucket) {
  return bucket.policy == "map" && bucket.ttl.count() > 0;
}

absl::StatusOr<JsonLine> parse_bucket(const Members& members) {
  client::Bucket bucket;
  std::int64_t ttl_ms = 0;
  std::int64_t created_ttl_ms = -1;
  constexpr std::uint64_t kLongest = std::uint64_t{1} << 48;
  absl::Status status = first_error(
      {members.check_names({"name", "policy", "ttl_ms", "n", "merge", "spread", "slots",
                            "max_bytes", "eviction", "lasting_counters", "separator",
                            "created_ttl_ms"}),
       take_number(members, "created_ttl_ms", kLongest, created_ttl_ms),
       take_text(members, "name", bucket.name), take_text(members, "policy", bucket.policy),
       take_text(members, "merge", bucket.merge), take_number(members, "ttl_ms", kLongest, ttl_ms),
       take_number(members, "n", 1000, bucket.n), take_flag(members, "spread", bucket.spread),
       take_text(members, "separator", bucket.separator), take_flag(members, "slots", bucket.slots),
       take_number(members, "max_bytes", kLargestSize, bucket.max_bytes),
       take_text(members, "eviction", bucket.eviction)});
  if (!status.ok()) return status;
  bucket.ttl = std::chrono::milliseconds(ttl_ms);
  if (created_ttl_ms >= 0) bucket.created_ttl = std::chrono::milliseconds(created_ttl_ms);
  bucket.lasting_counters = has_lasting_counters_by_default(bucket);
  status = take_flag(members, "lasting_counters", bucket.lasting_counters);
  if (!status.ok()) return status;
  return bucket;
}

absl::StatusOr<JsonLine> parse_edge(const Members& members) {
  std::string which;
  std::uint64_t version = kBackupVersion;
  BackupEdge edge;
  absl::Status status = first_error(
      {members.check_names({"backup", "version", "records"}), take_text(members, "backup", which),
       take_number(members, "version", 1'000'000, version),
       take_number(members, "records", std::numeric_limits<std::uint64_t>::max(), edge.records)});
  if (!status.ok()) return status;
  if (version != kBackupVersion)
    return absl::UnimplementedError(absl::StrCat("a backup of format ", version,
                                                 "; this kv reads format ", kBackupVersion,
                                                 ": use a newer one"));
  if (which != "begin" && which != "end")
    return absl::InvalidArgumentError("\"backup\" must be \"begin\" or \"end\"");
  edge.is_end = which == "end";
  return edge;
}

absl::StatusOr<std::vector<client::Right>> parse_rights(absl::string_view text) {
  const auto list = nlohmann::json::parse(text.begin(), text.end());
  const auto is_right = [](const nlohmann::json& each) { return each.contains("bucket"); };
  if (!list.is_array() || !std::all_of(list.begin(), list.end(), is_right))
    return absl::InvalidArgumentError(R"("rights" must be a list of objects with a "bucket")");
  std::vector<client::Right> rights;
  for (const nlohmann::json& each : list) {
    const std::string object = each.dump();
    const absl::StatusOr<Members> members = split_members(object);
    if (!members.ok()) return members.status();
    client::Right& right = rights.emplace_back();
    absl::Status status = first_error({members->check_names({"bucket", "prefix", "write"}),
                                       take_text(*members, "bucket", right.bucket),
                                       take_text(*members, "prefix", right.prefix),
                                       take_flag(*members, "write", right.write)});
    if (!status.ok()) return status;
  }
  return rights;
}

absl::StatusOr<JsonLine> parse_user(const Members& members) {
  client::User user;
  absl::StatusOr<std::vector<client::Right>> rights = parse_rights(members.find("rights")->text);
  absl::Status status = first_error(
      {members.check_names(
           {"user", "admin", "rights", "requests_per_s", "password_hash", "channels"}),
       rights.status(), take_text(members, "user", user.name),
       take_flag(members, "admin", user.permissions.admin),
       take_number(members, "requests_per_s", UINT32_MAX, user.permissions.requests_per_s),
       take_text(members, "password_hash", user.password_hash)});
  if (!status.ok()) return status;
  user.permissions.rights = *std::move(rights);
  if (const Member* channels = members.find("channels"); channels != nullptr) {
    const bool is_none = nlohmann::json::parse(channels->text.begin(), channels->text.end()) ==
                         nlohmann::json::array();
    auto patterns = is_none ? std::vector<std::string>() : decode_list(*channels);
    if (!patterns.ok()) return patterns.status();
    user.permissions.channels = *std::move(patterns);
  }
  user.has_password = !user.password_hash.empty();
  return user;
}

absl::StatusOr<JsonLine> parse_login_rule(const Members& members) {
  LoginRule rule;
  absl::Status status = first_error({members.check_names({"login_required"}),
                                     take_flag(members, "login_required", rule.is_required)});
  if (!status.ok()) return status;
  return rule;
}

absl::StatusOr<JsonLine> parse_fence_floor(const Members& members) {
  FenceFloor floor;
  std::string number;
  absl::Status status = first_error({members.check_names({"bucket", "fence_floor"}),
                                     take_text(members, "bucket", floor.bucket),
                                     take_text(members, "fence_floor", number)});
  if (!status.ok()) return status;
  if (!absl::SimpleAtoi(number, &floor.floor))
    return absl::InvalidArgumentError("\"fence_floor\" must be a 64-bit integer, in quotes");
  return floor;
}

// MongoDB writes some texts and numbers as objects with their type: {"$oid":"5f1b"}.
absl::string_view without_type(absl::string_view value) {
  absl::string_view name;
  absl::string_view inner;
  absl::string_view more;
  if (value.front() != '{') return value;
  Cursor members(value);
  const bool has_type =
      members.next(&name, &inner) && absl::StartsWith(name, "\"$") && !members.next(&name, &more);
  return has_type ? inner : value;
}

// The object that a line consists of.
absl::StatusOr<absl::string_view> object_in(absl::string_view line) {
  Checker checker;
  if (!nlohmann::json::sax_parse(line.begin(), line.end(), &checker))
    return absl::InvalidArgumentError(checker.error());
  constexpr absl::string_view kByteOrderMark = "\xef\xbb\xbf";
  const std::size_t start =
      line.find_first_not_of(" \t\n\r", line.substr(0, 3) == kByteOrderMark ? 3 : 0);
  if (line[start] != '{') return absl::InvalidArgumentError("not a JSON object");
  return line.substr(start);
}

}  // namespace

std::string format_json_line(const Record& record, bool base64) {
  std::vector<std::string> members;
  if (!record.bucket.empty()) members.push_back(member("bucket", record.bucket, false));
  members.push_back(member("key", record.key, base64));
  bool has_value = true;
  if (record.leaf.has_value()) {
    const client::Leaf& leaf = *record.leaf;
    if (!leaf.path.empty()) members.push_back(list_member("path", leaf.path, base64));
    if (!leaf.policy.empty()) members.push_back(member("policy", leaf.policy, false));
    if (!leaf.element.empty()) members.push_back(member("element", leaf.element, base64));
    has_value = leaf.element.empty();
  }
  if (has_value) members.push_back(member("value", record.value, base64));
  if (record.expires_ms != 0) members.push_back(absl::StrCat("\"expires_ms\":", record.expires_ms));
  if (record.lasting) members.emplace_back("\"lasting\":true");
  return absl::StrCat("{", absl::StrJoin(members, ","), "}");
}

std::string format_json_line(const client::Bucket& bucket) {
  return absl::StrCat(
      "{", member("name", bucket.name, false), ",", member("policy", bucket.policy, false),
      ",\"ttl_ms\":", bucket.ttl.count(), bucket.n == 0 ? "" : absl::StrCat(",\"n\":", bucket.n),
      bucket.spread ? ",\"spread\":true" : "", bucket.slots ? ",\"slots\":true" : "",
      bucket.lasting_counters == has_lasting_counters_by_default(bucket)
          ? ""
          : absl::StrCat(",\"lasting_counters\":", bucket.lasting_counters ? "true" : "false"),
      bucket.max_bytes == 0 ? "" : absl::StrCat(",\"max_bytes\":", bucket.max_bytes),
      bucket.eviction.empty() ? "" : "," + member("eviction", bucket.eviction, false),
      bucket.created_ttl.has_value()
          ? absl::StrCat(",\"created_ttl_ms\":", bucket.created_ttl->count())
          : "",
      bucket.separator.empty() ? "" : "," + member("separator", bucket.separator, false),
      bucket.merge.empty() ? "" : "," + member("merge", bucket.merge, false), "}");
}

std::string format_json_line(const BackupEdge& edge) {
  return edge.is_end ? absl::StrCat("{\"backup\":\"end\",\"records\":", edge.records, "}")
                     : absl::StrCat("{\"backup\":\"begin\",\"version\":", kBackupVersion, "}");
}

std::string format_json_line(const client::User& user) {
  const client::Permissions& may = user.permissions;
  const auto add_right = [](std::string* out, const client::Right& right) {
    absl::StrAppend(out, "{", member("bucket", right.bucket, false), ",",
                    member("prefix", right.prefix, false),
                    ",\"write\":", right.write ? "true" : "false", "}");
  };
  return absl::StrCat(
      "{", member("user", user.name, false), ",\"admin\":", may.admin ? "true" : "false",
      ",\"rights\":[", absl::StrJoin(may.rights, ",", add_right),
      "],\"requests_per_s\":", may.requests_per_s,
      may.channels.has_value() ? "," + list_member("channels", *may.channels, false) : "",
      user.has_password ? "," + member("password_hash", user.password_hash, false) : "", "}");
}

std::string format_json_line(const LoginRule& rule) {
  return absl::StrCat("{\"login_required\":", rule.is_required ? "true" : "false", "}");
}

std::string format_json_line(const FenceFloor& floor) {
  return absl::StrCat("{", floor.bucket.empty() ? "" : member("bucket", floor.bucket, false) + ",",
                      "\"fence_floor\":\"", floor.floor, "\"}");
}

absl::StatusOr<JsonLine> parse_line(absl::string_view line) {
  const absl::StatusOr<absl::string_view> object = object_in(line);
  if (!object.ok()) return object.status();
  const absl::StatusOr<Members> members = split_members(*object);
  if (!members.ok()) return members.status();
  if (members->find("backup") != nullptr) return parse_edge(*members);
  if (members->find("name") != nullptr && members->find("policy") != nullptr)
    return parse_bucket(*members);
  if (members->find("user") != nullptr && members->find("rights") != nullptr)
    return parse_user(*members);
  if (members->find("login_required") != nullptr) return parse_login_rule(*members);
  if (members->find("fence_floor") != nullptr) return parse_fence_floor(*members);
  return parse_record(*members);
}

absl::StatusOr<JsonLine> parse_row(absl::string_view line, absl::string_view key) {
  const absl::StatusOr<absl::string_view> object = object_in(line);
  if (!object.ok()) return object.status();
  std::vector<std::string> names;
  std::vector<std::string> others;
  std::optional<std::string> found;
  absl::string_view value_of_value;
  Cursor cursor(*object);
  absl::string_view name_text;
  absl::string_view value;
  while (cursor.next(&name_text, &value)) {
    names.push_back(decode_string(name_text));
    if (names.back() != key) {
      others.push_back(absl::StrCat(name_text, ":", compact(value)));
      if (names.back() == "value") value_of_value = value;
      continue;
    }
    if (found.has_value()) return absl::InvalidArgumentError(absl::StrCat("more than one ", key));
    value = without_type(value);
    if (value == "null" || value.front() == '{' || value.front() == '[')
      return absl::InvalidArgumentError(
          absl::StrCat("\"", key, "\" is ", value, ", and a key is text or a number"));
    found = text_of(value);
  }
  if (!found.has_value())
    return absl::InvalidArgumentError(
        absl::StrCat("no \"", key, "\"; there are ", absl::StrJoin(names, ", ")));
  const bool is_pair = others.size() == 1 && !value_of_value.empty();
  return Record{.key = *std::move(found),
                .value = is_pair ? text_of(value_of_value)
                                 : absl::StrCat("{", absl::StrJoin(others, ","), "}")};
}

absl::StatusOr<Record> parse_json_line(absl::string_view line) {
  absl::StatusOr<JsonLine> parsed = parse_line(line);
  if (!parsed.ok()) return parsed.status();
  if (Record* record = std::get_if<Record>(&*parsed); record != nullptr) return std::move(*record);
  return absl::InvalidArgumentError("a bucket, a user or the edge of a backup, and no record");
}

}  // namespace kv::cli
