#include "jepsen-style-tests/process/jepsen/secure/security.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <stdexcept>

#include "jepsen-style-tests/process/harness/process.h"
#include "kv/client.h"

namespace kv::jepsen {
namespace {

namespace fs = std::filesystem;

constexpr char kWorkerPassword[] = "what a worker knows";
constexpr client::UserOptions kPatiently{.timeout = std::chrono::seconds(20)};

client::Credentials by_certificate(const fs::path& folder, const std::string& name) {
  return {.authority_file = folder / "tls/ca.crt",
          .certificate_file = folder / "tls" / (name + ".crt"),
          .key_file = folder / "tls" / (name + ".key")};
}

void run_program(const std::vector<std::string>& argv) {
  const e2e::Result result = e2e::run({.argv = argv});
  if (result.code != 0)
    throw std::runtime_error(absl::StrCat(absl::StrJoin(argv, " "), " failed: ", result.err));
}

}  // namespace

client::Credentials admin_of(const fs::path& folder) { return by_certificate(folder, "root"); }

client::Credentials worker_of(const fs::path& folder, std::uint32_t number) {
  if (number % 2 == 1) return by_certificate(folder, "worker");
  return {.authority_file = folder / "tls/ca.crt", .user = "worker", .password = kWorkerPassword};
}

Security::Security(fs::path folder, std::vector<std::string> addresses,
                   std::vector<std::string> buckets)
    : folder_(std::move(folder)), addresses_(std::move(addresses)), buckets_(std::move(buckets)) {
  const auto make = [this](std::vector<std::string> what) {
    what.insert(what.begin(), {KV_CERTIFICATES_SCRIPT, "--dir", folder_ / "tls"});
    run_program(what);
  };
  make({"authority"});
  // One for all nodes, since they share a file of settings.
  std::vector<std::string> nodes{"node", "nodes"};
  for (const std::string& address : addresses_)
    nodes.push_back(address.substr(0, address.rfind(':')));
  make(nodes);
  make({"user", "root"});
  make({"user", "worker"});
}

std::string Security::settings(const std::string& required) const {
  const client::Credentials files = by_certificate(folder_, "nodes");
  return absl::StrCat("[tls]\ncertificate = \"", files.certificate_file, "\"\nkey = \"",
                      files.key_file, "\"\nauthority = \"", files.authority_file,
                      "\"\nrequired = \"", required, "\"\n");
}

client::Credentials Security::stranger() const {
  return {.authority_file = folder_ / "tls/ca.crt"};
}

void Security::add_users() const {
  std::vector<client::Right> rights(buckets_.size());
  for (std::size_t i = 0; i < rights.size(); ++i)
    rights[i] = {.bucket = buckets_[i], .write = true};
  const auto anybody =
      client::Client::create({.endpoints = addresses_, .credentials = stranger()}).value();
  for (const client::UserChange& user :
       {client::UserChange{.name = "root", .admin = true},
        {.name = "worker", .rights = rights, .password = kWorkerPassword}})
    if (const auto added = anybody->add_user(user, kPatiently); !added.ok())
      throw std::runtime_error("no user " + user.name + ": " + added.failure().message);
  await_answer(admin_of(folder_), "default", absl::StatusCode::kOk);
  await_answer(worker_of(folder_, 0), "foreign", absl::StatusCode::kPermissionDenied);
}

void Security::require_login(bool is_required) const {
  const auto admin =
      client::Client::create({.endpoints = addresses_, .credentials = admin_of(folder_)}).value();
  if (const auto failure = admin->require_login(is_required, kPatiently))
    throw std::runtime_error("cannot set whether authentication is required: " + failure->message);
  await_answer(stranger(), "default",
               is_required ? absl::StatusCode::kUnauthenticated : absl::StatusCode::kOk);
}

void Security::expect_closed() const {
  await_answer({}, "default", absl::StatusCode::kUnavailable);
  await_answer(stranger(), "default", absl::StatusCode::kUnauthenticated);
  await_answer(worker_of(folder_, 1), "foreign", absl::StatusCode::kPermissionDenied);
}

void Security::await_answer(const client::Credentials& as, const std::string& bucket,
                            absl::StatusCode code) const {
  for (const std::string& address : addresses_) {
    const auto asker = client::Client::create({.endpoints = {address}, .credentials = as}).value();
    absl::Status answer;
    const bool came = e2e::eventually([&] {
      const auto got = asker->get("k", {.bucket = bucket, .level = client::Level::kOne});
      answer =
          got.ok() ? absl::OkStatus() : absl::Status(got.failure().code, got.failure().message);
      return answer.code() == code;
    });
    if (!came)
      throw std::runtime_error(absl::StrCat(address, " should answer a get in ", bucket, " with ",
                                            absl::StatusCodeToString(code), ", and says ",
                                            answer.ToString()));
  }
}

}  // namespace kv::jepsen
