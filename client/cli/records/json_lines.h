// Records as JSON objects, one a line. Pure.
//
//   {"key":"user:1","value":"Ada"}                  both are UTF-8
//   {"key_base64":"/w==","value_base64":"AAE="}     for bytes that are not
//   {"key":"user:1","value":{"name":"Ada"}}         read only: what is no string is stored as its own
//                                                   text, without the white space between its parts
//   {"bucket":"web","key":"s1","value":"x","expires_ms":1790000000000}
//   {"bucket":"tags","key":"ada","element":"red"}                                     of a set
//   {"key":"ada","path":["address","city"],"policy":"register","value":"London"}      of a map
//
// A backup holds other lines, too: its buckets, as `kv bucket ls -o json` prints them, its users, and its edges.
//
//   {"name":"web","policy":"lww","ttl_ms":0}
//   {"name":"redis0","policy":"redis","ttl_ms":0,"spread":true}
//   {"user":"ada","admin":false,"rights":[{"bucket":"web","prefix":"","write":true}],"requests_per_s":0,"password_hash":"..."}
//   {"login_required":true}
//   {"bucket":"locks","fence_floor":"117845262336000000"}      as text, since tools round such numbers
//   {"backup":"begin","version":1}   {"backup":"end","records":3}
//
//   parse_line(format_json_line(line)) == line, for any bytes
//
// kUnimplemented: a backup of a later format, of which nothing can be made.
#pragma once

#include <absl/status/statusor.h>
#include <absl/strings/string_view.h>

#include <string>
#include <variant>

#include "client/cli/records/record.h"
#include "kv/users.h"

namespace kv::cli {

// Deeper nesting is refused.
inline constexpr std::size_t kMaxJsonDepth = 256;

using JsonLine =
    std::variant<Record, client::Bucket, BackupEdge, client::User, LoginRule, FenceFloor>;

// Without the line's end. `base64`: keys and values in base64 even where they are text.
std::string format_json_line(const Record& record, bool base64);
std::string format_json_line(const client::Bucket& bucket);
std::string format_json_line(const BackupEdge& edge);
std::string format_json_line(const client::User& user);  // with the permissions that count
std::string format_json_line(const LoginRule& rule);
std::string format_json_line(const FenceFloor& floor);

// kInvalidArgument says what is wrong, and where for what is no JSON. Does not check sizes.
absl::StatusOr<JsonLine> parse_line(absl::string_view line);

// Any object as a record: its member `key` is the key, and the others are the value, as an object. If there is only one other, called
// "value", that is the value.
absl::StatusOr<JsonLine> parse_row(absl::string_view line, absl::string_view key);

// Only records.
absl::StatusOr<Record> parse_json_line(absl::string_view line);

}  // namespace kv::cli
