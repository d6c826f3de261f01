#include "client/cli/commands/cluster/kubernetes/network.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include <boost/asio/connect.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ip/v6_only.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/ssl.hpp>
#include <boost/asio/ssl/impl/src.hpp>  // The only file that uses this part of Asio compiles it.
#include <boost/asio/write.hpp>
#include <chrono>
#include <cstdlib>

#include "client/src/secure/tls_files.h"

namespace kv::cli::kubernetes {
namespace {

namespace asio = boost::asio;
using Tcp = asio::ip::tcp;
using ErrorCode = boost::system::error_code;

constexpr char kAccountDirectory[] = "/var/run/secrets/kubernetes.io/serviceaccount/";
constexpr std::chrono::seconds kRequestTimeout{30};
constexpr std::size_t kMaxResponseBytes = 64 << 20;

absl::StatusOr<std::string> read_account_file(const char* name) {
  auto text =
      client::read_small_file("the service account's file", absl::StrCat(kAccountDirectory, name));
  if (text.ok()) absl::StripAsciiWhitespace(&*text);
  return text;
}

// Sends the request over TLS, and returns all that the server sends until it closes the connection.
// Throws boost::system::system_error.
std::string round_trip(const std::string& host, const std::string& port,
                       const std::string& request) {
  asio::io_context io;
  asio::ssl::context tls(asio::ssl::context::tls_client);
  tls.load_verify_file(absl::StrCat(kAccountDirectory, "ca.crt"));
  asio::ssl::stream<Tcp::socket> stream(io, tls);
  stream.set_verify_mode(asio::ssl::verify_peer);
  stream.set_verify_callback(asio::ssl::host_name_verification(host));
  ErrorCode result;
  asio::ip::make_address(host, result);
  if (std::string name = host; result)  // Only a host name may be sent as the server name.
    SSL_ctrl(stream.native_handle(), SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
             name.data());

  const auto deadline = std::chrono::steady_clock::now() + kRequestTimeout;
  const auto done = [&](const ErrorCode& error, const auto&...) { result = error; };
  const auto wait = [&](bool expects_end) {
    result = asio::error::timed_out;
    io.restart();
    io.run_until(deadline);
    const bool is_end = result == asio::error::eof || result == asio::ssl::error::stream_truncated;
    if (result && !(expects_end && is_end)) throw boost::system::system_error(result);
  };
  asio::async_connect(stream.next_layer(), Tcp::resolver(io).resolve(host, port), done);
  wait(false);
  stream.async_handshake(asio::ssl::stream_base::client, done);
  wait(false);
  asio::async_write(stream, asio::buffer(request), done);
  wait(false);
  std::string response;
  asio::async_read(stream, asio::dynamic_buffer(response, kMaxResponseBytes), done);
  wait(true);
  return response;
}

absl::StatusOr<Object> parse_response(const std::string& what, const std::string& response) {
  const std::size_t body = response.find("\r\n\r\n");
  int code = 0;
  if (body == std::string::npos ||
      !absl::SimpleAtoi(response.substr(response.find(' ') + 1, 3), &code))
    return absl::UnavailableError(what + ": the answer is not HTTP");
  Object object = Object::parse(response.substr(body), nullptr, false);
  if (!object.is_object())
    return absl::UnavailableError(
        absl::StrCat(what, ": the answer has status ", code, ", and no complete JSON object"));
  if (code / 100 == 2) return object;
  const std::string message = absl::StrCat(what, ": ", object.value("message", absl::StrCat(code)));
  return code == 404 ? absl::NotFoundError(message) : absl::UnavailableError(message);
}

}  // namespace

absl::StatusOr<Api> Api::in_pod() {
  const char* const host = std::getenv("KUBERNETES_SERVICE_HOST");
  const char* const port = std::getenv("KUBERNETES_SERVICE_PORT");
  if (host == nullptr || port == nullptr)
    return absl::InvalidArgumentError(
        "KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set: this command runs only "
        "in the pod that the Helm chart makes for it");
  auto name_space = read_account_file("namespace");
  if (!name_space.ok()) return absl::InvalidArgumentError(name_space.status().message());
  return Api(host, port, *std::move(name_space));
}

absl::StatusOr<Object> Api::get(const std::string& resource) const {
  return request("GET", resource, "");
}

absl::Status Api::create(const std::string& resource, const Object& object) const {
  return request("POST", resource, object.dump()).status();
}

absl::Status Api::apply(const std::string& resource, const Object& object) const {
  return request("PATCH", resource + "?fieldManager=dunlin&force=true", object.dump(),
                 "apply-patch+yaml")
      .status();
}

absl::Status Api::merge(const std::string& resource, const Object& patch) const {
  return request("PATCH", resource, patch.dump(), "merge-patch+json").status();
}

absl::Status Api::remove(const std::string& resource, const Object& options) const {
  return request("DELETE", resource, options.dump()).status();
}

absl::StatusOr<Object> Api::request(const char* method, const std::string& resource,
                                    const std::string& body, const char* type) const {
  const auto token = read_account_file("token");
  if (!token.ok()) return absl::UnavailableError(token.status().message());
  const char* const group = resource.starts_with("statefulsets") ? "/apis/apps/v1" : "/api/v1";
  const std::string host = host_.find(':') == std::string::npos ? host_ : "[" + host_ + "]";
  // With HTTP/1.0, the response is not chunked, and ends with the connection.
  const std::string text = absl::StrCat(
      method, " ", group, "/namespaces/", namespace_, "/", resource, " HTTP/1.0\r\nHost: ", host,
      ":", port_, "\r\nUser-Agent: dunlin\r\nAuthorization: Bearer ", *token,
      "\r\nAccept: application/json\r\nContent-Type: application/", type,
      "\r\nContent-Length: ", body.size(), "\r\n\r\n", body);
  const std::string what =
      absl::StrCat("Kubernetes API, ", method, " ", resource.substr(0, resource.find('?')));
  try {
    return parse_response(what, round_trip(host_, port_, text));
  } catch (const boost::system::system_error& error) {
    return absl::UnavailableError(absl::StrCat(what, ": ", error.code().message()));
  }
}

struct ReadinessPort::Listener {
  asio::io_context io;
  Tcp::acceptor acceptor{io};
};

ReadinessPort::ReadinessPort(std::uint16_t port)
    : port_(port), listener_(std::make_unique<Listener>()) {}

ReadinessPort::~ReadinessPort() = default;

absl::Status ReadinessPort::set_ready(bool is_ready) {
  Tcp::acceptor& acceptor = listener_->acceptor;
  ErrorCode error;
  if (!is_ready) {
    acceptor.close(error);
    return absl::OkStatus();
  }
  if (acceptor.is_open()) {
    for (int i = 0; i < Tcp::acceptor::max_listen_connections && !error; ++i)
      acceptor.accept(error);
    return absl::OkStatus();
  }
  try {
    acceptor.open(Tcp::v6(), error);
    const bool has_ipv6 = !error;
    if (has_ipv6)
      acceptor.set_option(asio::ip::v6_only(false));
    else
      acceptor.open(Tcp::v4());
    acceptor.set_option(Tcp::acceptor::reuse_address(true));
    acceptor.non_blocking(true);
    acceptor.bind({has_ipv6 ? Tcp::v6() : Tcp::v4(), port_});
    acceptor.listen();
    return absl::OkStatus();
  } catch (const boost::system::system_error& failure) {
    acceptor.close(error);
    return absl::UnavailableError(
        absl::StrCat("cannot listen on port ", port_, ": ", failure.code().message()));
  }
}

}  // namespace kv::cli::kubernetes
