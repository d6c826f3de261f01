#include "client/cli/commands/users/rights.h"

#include <absl/strings/str_cat.h>

#include <algorithm>

#include "client/cli/records/tsv.h"

namespace kv::cli {
namespace {

bool has_all_channels(const client::Permissions& permissions, bool to_publish) {
  if (permissions.admin || permissions.channels.has_value()) return permissions.admin;
  return std::ranges::any_of(permissions.rights, [to_publish](const client::Right& right) {
    constexpr int kDatabases = 16;
    bool is_database = right.bucket == "*";
    for (int i = 0; i < kDatabases; ++i) is_database |= right.bucket == absl::StrCat("redis", i);
    return is_database && right.prefix.empty() && (right.write || !to_publish);
  });
}

}  // namespace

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
  const auto& channels = permissions.channels;
  if (channels.has_value())
    for (const std::string& pattern : *channels) parts.push_back("channel " + escape(pattern));
  if (parts.empty()) parts.emplace_back("no permissions");
  if (channels.has_value() && channels->empty()) parts.emplace_back("no channels");
  if (permissions.requests_per_s > 0)
    parts.push_back(absl::StrCat(permissions.requests_per_s, " requests/s"));
  return joined(parts);
}

std::string channels_text(const client::Permissions& permissions) {
  if (has_all_channels(permissions, true)) return "all";
  if (has_all_channels(permissions, false)) return "all, subscribe only";
  if (!permissions.channels.has_value() || permissions.channels->empty()) return "none";
  std::vector<std::string> patterns = *permissions.channels;
  for (std::string& pattern : patterns) pattern = escape(pattern);
  return joined(patterns);
}

Json permissions_json(const client::Permissions& permissions) {
  Json rights = Json::array();
  for (const client::Right& right : permissions.rights) {
    Json& added = rights.emplace_back(Json{{"bucket", right.bucket}});
    add_bytes(added, "prefix", right.prefix, false);
    added["write"] = right.write;
  }
  Json json = {{"admin", permissions.admin},
               {"rights", rights},
               {"requests_per_s", permissions.requests_per_s},
               {"all_channels", has_all_channels(permissions, false)}};
  if (permissions.channels.has_value())
    add_bytes_list(json, "channels", *permissions.channels, false);
  return json;
}

std::string login_text(bool is_required) {
  return is_required ? "authentication is required"
                     : "authentication is optional: anonymous clients may do everything";
}

}  // namespace kv::cli
