#include "node/api/http/rest/data_api.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "node/api/http/rest/browsers.h"
#include "node/api/http/rest/handlers.h"
#include "node/base/limits.h"

namespace kv::rest {
namespace {

constexpr unsigned char kOpenApi[] = {
#include "openapi.inc"
};

struct Route {
  std::string method;
  std::string path;
  void (*handle)(const CallPtr&);
  Names query{};
  Names headers{};
};

// To ignore one of these would change what a request means.
constexpr const char* kBindingHeaders[] = {"if-match",         "if-none-match",   "dunlin-token",
                                           "dunlin-session",   "idempotency-key", "last-event-id",
                                           "content-encoding", "content-range"};

Names with(Names names, const Names& more) {
  names.insert(names.end(), more.begin(), more.end());
  return names;
}

void get_routes(const CallPtr& call);

void get_openapi(const CallPtr& call) {
  call->respond({200, std::string(std::begin(kOpenApi), std::end(kOpenApi)), "application/yaml"});
}

// Load balancers cannot log in, so this route needs no login.
void get_health(const CallPtr& call) {
  HttpAnswer verdict = call->services.readiness();
  if (verdict.status == 200) return call->respond(json_answer({{"status", "ready"}}));
  absl::StripTrailingAsciiWhitespace(&verdict.body);
  call->respond(rejection(verdict.status, "unavailable", verdict.body));
}

std::vector<Route> make_routes() {
  const std::string bucket = "/v1/buckets/{bucket}";
  const Names read = {"level", "timeout_ms", "key_encoding"};
  const Names page = with(read, {"limit", "cursor"});
  const Names remove = with(read, {"durability"});
  const Names write = with(remove, {"first_attempt", "ttl_ms", "expires_ms"});
  const Names of_write = {"dunlin-session", "idempotency-key"};
  const Names of_key_write = with(of_write, {"if-match", "dunlin-token"});
  return {
      {"GET", "/v1", get_routes},
      {"GET", "/v1/openapi.yaml", get_openapi},
      {"GET", "/v1/health", get_health},
      {"GET", "/v1/buckets", get_buckets, {"level", "timeout_ms"}},
      {"GET", bucket, get_bucket, {"level", "timeout_ms"}},
      {"PUT", bucket, put_bucket, {"timeout_ms"}},
      {"PATCH", bucket, patch_bucket, {"timeout_ms"}},
      {"DELETE", bucket, delete_bucket, {"timeout_ms", "delete_keys", "deletion"}},
      {"GET",
       bucket + "/keys",
       scan,
       with(page, {"prefix", "start", "end", "reverse"}),
       {"dunlin-session"}},
      {"GET", bucket + "/keys/{key}", get_key, read, {"dunlin-session", "if-none-match"}},
      {"PUT", bucket + "/keys/{key}", put_key, write, with(of_key_write, {"if-none-match"})},
      {"DELETE", bucket + "/keys/{key}", delete_key, with(remove, {"first_attempt", "if_exists"}),
       of_key_write},
      {"PUT", bucket + "/ttls/{key}", put_ttl, write, of_write},
      {"GET", bucket + "/counters/{key}", get_counter, read, {"dunlin-session"}},
      {"POST", bucket + "/counters/{key}", post_counter, write, of_write},
      {"GET", bucket + "/sets/{key}", get_set, with(page, {"element"}), {"dunlin-session"}},
      {"POST", bucket + "/sets/{key}", post_set, write, of_write},
      {"DELETE", bucket + "/sets/{key}", delete_set, remove, {"dunlin-session"}},
      {"GET", bucket + "/maps/{key}", get_map, with(page, {"path"}), {"dunlin-session"}},
      {"POST", bucket + "/maps/{key}", post_map, write, of_write},
      {"DELETE", bucket + "/maps/{key}", delete_map, with(remove, {"path"}), {"dunlin-session"}},
      {"GET", bucket + "/sizes/{key}", get_size, with(read, {"path"}), {"dunlin-session"}},
      {"GET",
       bucket + "/watch",
       watch,
       {"key", "prefix", "key_encoding", "scope", "after"},
       {"last-event-id"}},
  };
}

const std::vector<Route>& routes() {
  static const std::vector<Route> all = make_routes();
  return all;
}

void get_routes(const CallPtr& call) {
  Json all;
  for (const Route& route : routes())
    all.push_back(Json{{"method", route.method},
                       {"path", route.path},
                       {"query", route.query},
                       {"headers", route.headers}});
  call->respond(json_answer({{"routes", std::move(all)}}));
}

struct Resource {
  std::string path;  // as in a Route
  std::string bucket;
  std::string key;
};

// The key is all that follows the fifth slash.
Resource resource_of(absl::string_view target) {
  constexpr std::size_t kBucketAt = 3;
  constexpr std::size_t kKeyAt = 5;
  Names parts = absl::StrSplit(target.substr(0, target.find('?')), absl::MaxSplits('/', kKeyAt));
  const auto take = [&](std::size_t at, const char* name) {
    return at < parts.size() && !parts[at].empty() ? std::exchange(parts[at], name) : "";
  };
  Resource resource{"", take(kBucketAt, "{bucket}"), take(kKeyAt, "{key}")};
  resource.path = absl::StrJoin(parts, "/");
  return resource;
}

HttpAnswer no_route(const HttpRequest& request, const std::string& path) {
  Names methods;
  for (const Route& route : routes())
    if (route.path == path) methods.push_back(route.method == "GET" ? "GET, HEAD" : route.method);
  if (methods.empty())
    return rejection(
        404, "route_not_found",
        absl::StrCat("there is no ", shown(request.target),
                     ": a key is at /v1/buckets/BUCKET/keys/KEY, and GET /v1 lists all routes"));
  const std::string allowed = absl::StrJoin(methods, ", ");
  HttpAnswer answer =
      rejection(405, "invalid_argument",
                absl::StrCat(path, " takes ", allowed, ", not ", shown(request.method)));
  answer.headers["Allow"] = allowed;
  return answer;
}

void run(const Route& route, const CallPtr& call) {
  if (route.method == "POST" && !is_declared_json(call->http))
    return call->respond(
        rejection(415, "invalid_argument",
                  "a POST needs Content-Type: application/json, which curl sends with --json"));
  for (const char* header : kBindingHeaders)
    if (call->http.headers.contains(header) && !is_among(route.headers, header))
      call->in.reject(absl::StrCat(route.method, " ", route.path, " does not support the header ",
                                   header, ": leave it out"));
  // A DELETE that names some elements must not remove all.
  if ((route.method == "GET" || route.method == "DELETE") && !call->http.body.empty())
    call->in.reject("only PUT, PATCH and POST take a body");
  if (call->is_valid()) route.handle(call);
}

void dispatch(const Services& services, std::unique_ptr<HttpExchange> exchange) {
  const HttpRequest& request = exchange->request();
  auth::Authorizer& authorizer = *services.admission.authorizer();
  if (const absl::Status own = check_not_foreign(request, authorizer.is_login_required());
      !own.ok())
    return exchange->respond(
        failure_answer(authorizer.refuse({.host = auth::host_of(request.origin)}, own)));
  const Resource resource = resource_of(request.target);
  const std::string method = request.method == "HEAD" ? "GET" : request.method;
  for (const Route& route : routes())
    if (route.path == resource.path && route.method == method)
      return run(route, std::make_shared<Call>(services, std::move(exchange), resource.bucket,
                                               resource.key, route.query));
  exchange->respond(no_route(request, resource.path));
}

}  // namespace

std::unique_ptr<HttpServer> make_server(const Services& services, int lowest_socket) {
  HttpServer::Options options;
  options.max_connections = 10'000;
  // Longer than any deadline, and than load balancers usually keep an idle connection.
  options.timeout = std::chrono::seconds(75);
  // For the longest token of a watch, and the longest value, in base64.
  options.max_header_bytes = 1536 * 1024;
  options.max_body_bytes = kMaxValueBytes / 2 * 3;
  options.lowest_socket = lowest_socket;
  options.memory = &services.memory;
  const auto reject = [](unsigned status, const std::string& why) {
    return rejection(status, status == 503 ? "resource_exhausted" : "invalid_argument", why);
  };
  return std::make_unique<HttpServer>(HttpServer::Api{std::bind_front(dispatch, services), reject},
                                      options);
}

}  // namespace kv::rest
