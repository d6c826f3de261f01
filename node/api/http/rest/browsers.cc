#include "node/api/http/rest/browsers.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/api/http/host_names.h"
#include "node/api/http/rest/answers.h"

namespace kv::rest {
namespace {

bool names_other_site(const HttpRequest& request, const std::string& header) {
  if (!request.headers.contains(header)) return false;
  const std::string url = request.header(header) + "/";
  const std::string own = "://" + request.header("host") + "/";
  // A proxy may have removed TLS.
  return !absl::StartsWithIgnoreCase(url, "https" + own) &&
         (request.origin.is_tls || !absl::StartsWithIgnoreCase(url, "http" + own));
}

}  // namespace

absl::Status check_not_foreign(const HttpRequest& request, bool is_login_required) {
  const std::string& site = request.header("sec-fetch-site");
  if ((!site.empty() && site != "none" && site != "same-origin") ||
      names_other_site(request, "origin") || names_other_site(request, "referer"))
    return absl::PermissionDeniedError(
        "Origin, Referer or Sec-Fetch-Site shows that this request comes from a foreign web page: "
        "call the API from your backend");
  // A page under another name has no login, and over TLS a browser always sends Sec-Fetch-Site.
  const bool may_be_rebound = !site.empty() || request.headers.contains("origin") ||
                              !(is_login_required || request.origin.is_tls);
  if (request.names_this_node || !may_be_rebound) return absl::OkStatus();
  return absl::PermissionDeniedError(
      absl::StrCat("this node does not answer to the name ", shown(host_in(request.header("host"))),
                   ", to prevent DNS rebinding: use its IP address, or add the name to http_hosts "
                   "in the section [server] of its configuration"));
}

bool is_declared_json(const HttpRequest& request) {
  const absl::string_view type = request.header("content-type");
  return absl::EqualsIgnoreCase(absl::StripAsciiWhitespace(type.substr(0, type.find(';'))),
                                "application/json");
}

}  // namespace kv::rest
