#include "node/service/auth/permissions.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/base/limits.h"
#include "node/coordinator/validate.h"
#include "node/redis/glob.h"
#include "node/runtime/tls/origin.h"
#include "node/storage/keys.h"

namespace kv::auth {
namespace {

constexpr std::size_t kMaxNameBytes = 64;
constexpr int kMaxRights = 256;
constexpr int kMaxChannels = 256;
constexpr std::size_t kMaxChannelBytes = 256;

void add_overlap(const v1::Right& a, const v1::Right& b, v1::Permissions& to) {
  const std::string& bucket = a.bucket() == kEveryBucket ? b.bucket() : a.bucket();
  const std::string& prefix = a.prefix().size() > b.prefix().size() ? a.prefix() : b.prefix();
  const bool writes = a.write() && b.write();
  if (!is_about(b, bucket) || !prefix.starts_with(a.prefix()) || !prefix.starts_with(b.prefix()) ||
      permits(to, bucket, prefix, writes))
    return;
  v1::Right& both = *to.add_rights();
  both.set_bucket(bucket);
  both.set_prefix(prefix);
  both.set_write(writes);
}

// By default a user subscribes and publishes to every channel if it may write a whole database.
bool has_all_channels(const v1::Permissions& permissions) {
  if (permissions.admin()) return true;
  constexpr int kDatabases = 16;
  for (int i = 0; i < kDatabases && !permissions.has_channels(); ++i)
    if (permits(permissions, absl::StrCat("redis", i), "", true)) return true;
  return false;
}

// None: the default.
std::optional<v1::Channels> common_channels(const v1::Permissions& a, const v1::Permissions& b) {
  const auto is_limited = [](const v1::Permissions& one) {
    return one.has_channels() && !one.admin();
  };
  if (!is_limited(a) && !is_limited(b)) return std::nullopt;
  if (has_all_channels(a)) return b.channels();
  if (has_all_channels(b)) return a.channels();
  v1::Channels both;
  for (const std::string& pattern : a.channels().patterns())
    if (has_pattern(b.channels(), pattern)) both.add_patterns(pattern);
  for (const std::string& pattern : b.channels().patterns())
    if (has_pattern(a.channels(), pattern) && !has_pattern(both, pattern))
      both.add_patterns(pattern);
  return both;
}

}  // namespace

bool has_channel(const v1::Channels& channels, std::string_view channel) {
  return std::any_of(channels.patterns().begin(), channels.patterns().end(),
                     [channel](const std::string& own) { return redis::matches(own, channel); });
}

bool has_pattern(const v1::Channels& channels, std::string_view pattern) {
  return std::any_of(channels.patterns().begin(), channels.patterns().end(),
                     [pattern](const std::string& own) { return redis::covers(own, pattern); });
}

bool permits(const v1::Permissions& permissions, std::string_view bucket, std::string_view key,
             bool writes) {
  const auto covers = [&](const v1::Right& right) {
    return (right.write() || !writes) && is_about(right, bucket) && key.starts_with(right.prefix());
  };
  return permissions.admin() ||
         std::any_of(permissions.rights().begin(), permissions.rights().end(), covers);
}

std::string_view prefix_of_range(std::string_view start, std::string_view end) {
  const auto same = static_cast<std::size_t>(
      std::mismatch(start.begin(), start.end(), end.begin(), end.end()).first - start.begin());
  const std::string_view longer = start.substr(0, same + 1);  // from "a:" to "a;"
  return storage::prefix_end(longer) == end ? longer : start.substr(0, same);
}

v1::Permissions common(const v1::Permissions& a, const v1::Permissions& b) {
  if (a.removed()) return a;
  if (b.removed()) return b;
  v1::Permissions both;
  if (a.admin() != b.admin()) {
    *both.mutable_rights() = (a.admin() ? b : a).rights();
  } else {
    for (const v1::Right& of_a : a.rights())
      for (const v1::Right& of_b : b.rights()) add_overlap(of_a, of_b, both);
  }
  if (auto channels = common_channels(a, b); channels.has_value())
    *both.mutable_channels() = *std::move(channels);
  both.set_admin(a.admin() && b.admin());
  const std::uint32_t lower = std::min(a.requests_per_s(), b.requests_per_s());
  both.set_requests_per_s(lower > 0 ? lower : std::max(a.requests_per_s(), b.requests_per_s()));
  return both;
}

absl::Status check_user_name(std::string_view name) {
  const auto is_allowed = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           std::string_view("-_.@").find(c) != std::string_view::npos;
  };
  if (name.empty() || name.size() > kMaxNameBytes ||
      !std::all_of(name.begin(), name.end(), is_allowed))
    return absl::InvalidArgumentError(
        absl::StrCat(in_quotes(name), " is not a valid user name: take 1 to ", kMaxNameBytes,
                     R"( letters, digits, "-", "_", "." and "@")"));
  if (name == tls::kNodeName)
    return absl::InvalidArgumentError(
        "\"node\" is the name in the certificates of nodes: take another one for a user");
  return absl::OkStatus();
}

absl::Status check_rights(const v1::SetUserRequest::Rights& rights, bool is_restored) {
  if (!is_restored && rights.rights_size() > kMaxRights)
    return absl::InvalidArgumentError(
        absl::StrCat(rights.rights_size(), " permissions; the limit is ", kMaxRights));
  for (const v1::Right& right : rights.rights()) {
    const absl::Status named =
        right.bucket() == kEveryBucket ? absl::OkStatus() : check_bucket_name(right.bucket());
    if (!named.ok())
      return absl::InvalidArgumentError(
          absl::StrCat("a permission for ", in_quotes(right.bucket()), ": ", named.message()));
    if (right.prefix().size() > kMaxKeyBytes)
      return absl::InvalidArgumentError(
          absl::StrCat("prefix of ", right.prefix().size(), " bytes; the limit is ", kMaxKeyBytes));
  }
  return absl::OkStatus();
}

absl::Status check_channels(const v1::Channels& channels, bool is_restored) {
  if (!is_restored && channels.patterns_size() > kMaxChannels)
    return absl::InvalidArgumentError(
        absl::StrCat(channels.patterns_size(), " channel patterns; the limit is ", kMaxChannels));
  for (const std::string& pattern : channels.patterns())
    if (pattern.empty() || pattern.size() > kMaxChannelBytes)
      return absl::InvalidArgumentError(absl::StrCat("channel pattern of ", pattern.size(),
                                                     " bytes; it has 1 to ", kMaxChannelBytes));
  return absl::OkStatus();
}

std::string in_words(const v1::Permissions& permissions) {
  std::vector<std::string> parts;
  if (permissions.admin()) parts.emplace_back("admin");
  for (const v1::Right& right : permissions.rights())
    parts.push_back(absl::StrCat(right.write() ? "write " : "read ", right.bucket(),
                                 right.prefix().empty() ? "" : "/",
                                 absl::CHexEscape(right.prefix())));
  for (const std::string& pattern : permissions.channels().patterns())
    parts.push_back("channel " + absl::CHexEscape(pattern));
  if (parts.empty()) parts.emplace_back("no permissions");
  if (permissions.has_channels() && permissions.channels().patterns().empty())
    parts.emplace_back("no channels");
  if (permissions.requests_per_s() > 0)
    parts.push_back(absl::StrCat(permissions.requests_per_s(), " requests per second"));
  return absl::StrJoin(parts, ", ");
}

std::string in_quotes(std::string_view bytes) {
  constexpr std::size_t kShown = 128;
  return absl::StrCat("\"", absl::CHexEscape(std::string(bytes.substr(0, kShown))),
                      bytes.size() > kShown ? "...\"" : "\"");
}

}  // namespace kv::auth
