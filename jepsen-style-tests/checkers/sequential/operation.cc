#include "jepsen-style-tests/checkers/sequential/operation.h"

#include <array>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace kv::sequential {

std::string to_string(const Values& values) {
  return values.empty() ? "nothing" : absl::StrCat("'", absl::StrJoin(values, "' and '"), "'");
}

std::string to_string(const Address& address) {
  std::string text = address.key;
  for (const std::string& field : address.path) absl::StrAppend(&text, "/", field);
  if (!address.type.empty()) absl::StrAppend(&text, ":", address.type);
  if (!address.element.empty()) absl::StrAppend(&text, "[", address.element, "]");
  return text;
}

std::string to_string(const Operation& operation, const Answer& answer) {
  constexpr std::array kVerbs{
      "get",   "put", "delete", "add",           "list",           "clear",        "scan",
      "touch", "has", "size",   "create bucket", "set the TTL of", "delete bucket"};
  std::string text = absl::StrCat(
      "#", operation.number, " ", answer.sent_ms, "-", answer.received_ms, " ms, n",
      operation.node + 1, ", ", operation.level, operation.in_session ? " in the session: " : ": ",
      kVerbs.at(static_cast<std::size_t>(operation.verb)), " ", operation.bucket.name, " ",
      to_string(operation.address));
  if (!operation.value.empty()) absl::StrAppend(&text, " '", operation.value, "'");
  if (operation.ttl_ms > 0) absl::StrAppend(&text, " for ", operation.ttl_ms, " ms");
  if (operation.is_ttl_absolute) absl::StrAppend(&text, " as a time");
  if (operation.kept_expiry_ms != 0) absl::StrAppend(&text, " keeping the expiry");
  if (operation.changes_bucket()) absl::StrAppend(&text, "(", operation.bucket.ttl_ms, " ms)");
  if (operation.scans_group()) absl::StrAppend(&text, " in the group ", operation.prefix);
  if (operation.is_reverse) absl::StrAppend(&text, " in reverse");
  if (operation.limit > 0) absl::StrAppend(&text, " limit ", operation.limit);
  if (!operation.condition.empty()) absl::StrAppend(&text, " ", operation.condition);
  if (const auto& token = operation.token; token.has_value())
    absl::StrAppend(&text, " with the token of #",
                    token->writes.empty() ? token->read_at : *token->writes.rbegin());
  absl::StrAppend(&text, " -> ", answer.code, answer.is_unknown ? ", outcome unknown" : "");
  if (!answer.message.empty()) absl::StrAppend(&text, " (", answer.message, ")");
  if (!answer.values.empty()) absl::StrAppend(&text, " ", to_string(answer.values));
  for (const Row& row : answer.rows)
    absl::StrAppend(&text, " ", to_string(row.address), "=", to_string(row.values));
  return text;
}

}  // namespace kv::sequential
