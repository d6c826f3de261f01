#include "client/cli/commands/users/rights.h"

#include <absl/strings/str_cat.h>

#include "client/cli/records/tsv.h"

namespace kv::cli {

absl::StatusOr<client::Right> parse_right(const std::string& text, bool write) {
  const auto refuse = [&](absl::string_view why) {
    return absl::InvalidArgumentError(
        absl::StrCat(write ? "--write" : "--read", " \"", text, "\": ", why));
  };
  const std::size_t slash = text.find('/');
  client::Right right{.bucket = text.substr(0, slash), .write = write};
  if (right.bucket.empty()) return refuse("expected BUCKET or BUCKET/PREFIX");
  if (slash == std::string::npos) return right;
  // As an unset variable of a script leaves it.
  if (slash + 1 == text.size())
    return refuse("the prefix is empty. For the whole bucket, leave out the slash");
  if (text.ends_with('*'))
    return refuse(
        "a prefix is not a pattern: leave out the *, or write \\x2a if the keys have one");
  const absl::StatusOr<std::string> prefix = unescape(text.substr(slash + 1));
  if (!prefix.ok()) return refuse(prefix.status().message());
  right.prefix = *prefix;
  return right;
}

std::string permissions_text(const client::Permissions& permissions) {
  std::vector<std::string> parts;
  if (permissions.admin) parts.emplace_back("admin");
  for (const client::Right& right : permissions.rights)
    parts.push_back(absl::StrCat(right.write ? "write " : "read ", right.bucket,
                                 right.prefix.empty() ? "" : "/", escape(right.prefix)));
  if (parts.empty()) parts.emplace_back("no permissions");
  if (permissions.requests_per_s > 0)
    parts.push_back(absl::StrCat(permissions.requests_per_s, " requests/s"));
  return joined(parts);
}

Json permissions_json(const client::Permissions& permissions) {
  Json rights = Json::array();
  for (const client::Right& right : permissions.rights) {
    Json& added = rights.emplace_back(Json{{"bucket", right.bucket}});
    add_bytes(added, "prefix", right.prefix, false);
    added["write"] = right.write;
  }
  return {{"admin", permissions.admin},
          {"rights", rights},
          {"requests_per_s", permissions.requests_per_s}};
}

std::string login_text(bool is_required) {
  return is_required ? "authentication is required"
                     : "authentication is optional: anonymous clients may do everything";
}

}  // namespace kv::cli
