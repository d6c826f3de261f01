// Keeps foreign web pages from using the API through the browsers of their visitors. Pure.
#pragma once

#include "absl/status/status.h"
#include "node/api/http/exchange.h"

namespace kv::rest {

// PERMISSION_DENIED if the request may come from such a page.
absl::Status check_not_foreign(const HttpRequest& request, bool is_login_required);

// A form cannot send this type, and a script needs a preflight for it, which is never granted.
bool is_declared_json(const HttpRequest& request);

}  // namespace kv::rest
