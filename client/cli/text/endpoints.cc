#include "client/cli/text/endpoints.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

namespace kv::cli {
namespace {

absl::StatusOr<std::string> parse_one(absl::string_view given) {
  absl::string_view address = given;
  const std::size_t colon = given.find("://");
  if (colon != absl::string_view::npos) {
    const std::string scheme = absl::AsciiStrToLower(given.substr(0, colon));
    if (scheme == "https" || scheme == "grpcs")
      return absl::InvalidArgumentError(
          absl::StrCat("endpoint \"", given,
                       "\" has a scheme for TLS; write host:port, and name the CA with --tls-ca"));
    if (scheme != "http" && scheme != "grpc" && scheme != "tcp" && scheme != "dns")
      return absl::InvalidArgumentError(
          absl::StrCat("endpoint \"", given, "\" is of a kind that is not known; write host:port"));
    address.remove_prefix(colon + 3);
    if (scheme == "dns") absl::ConsumePrefix(&address, "/");
  }
  absl::ConsumeSuffix(&address, "/");
  if (absl::StrContains(address, "/"))
    return absl::InvalidArgumentError(
        absl::StrCat("endpoint \"", given, "\" has a path, and nodes have none; write host:port"));
  return std::string(address);
}

}  // namespace

absl::StatusOr<std::vector<std::string>> parse_endpoints(absl::string_view text) {
  // Web pages have blanks of their own, and editors write a byte order mark.
  const std::string plain = absl::StrReplaceAll(
      text,
      {{"\xc2\xa0", " "}, {"\xe2\x80\x8b", ""}, {"\xef\xbb\xbf", ""}, {"\"", " "}, {"'", " "}});
  std::vector<std::string> endpoints;
  for (const absl::string_view each :
       absl::StrSplit(plain, absl::ByAnyChar(", \t\r\n;"), absl::SkipEmpty())) {
    absl::StatusOr<std::string> endpoint = parse_one(each);
    if (!endpoint.ok()) return endpoint.status();
    endpoints.push_back(*std::move(endpoint));
  }
  if (endpoints.empty())
    return absl::InvalidArgumentError(
        "no node is named; --endpoints (KV_ENDPOINTS) takes host:port,...");
  return endpoints;
}

}  // namespace kv::cli
