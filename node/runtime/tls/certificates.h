// A node's certificate, its key and the authority, checked and ready for connections. They never change. Thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

struct ssl_ctx_st;
struct x509_st;

namespace kv::tls {

struct File {
  static absl::StatusOr<File> read(const std::string& path);
  bool operator==(const File&) const = default;

  std::string path{};
  std::string text{};
};

struct Files {
  bool operator==(const Files&) const = default;

  File certificate{};
  File key{};
  File authority{};
};

class Certificates {
 public:
  // Refuses what other nodes would refuse now. The error names the file and says why.
  static absl::StatusOr<std::shared_ptr<const Certificates>> make(Files files);

  const Files& files() const { return files_; }
  // When the first ends of those from the node's up to the authority's, since 1970-01-01 UTC.
  std::int64_t ends_ms() const { return ends_ms_; }
  ssl_ctx_st* context() const { return context_.get(); }
  // For the log, if the files trust more CAs than is probably meant; else empty.
  const std::string& warning() const { return warning_; }
  bool is_for_host(std::string_view host) const;  // by the DNS names in the node's certificate

 private:
  Files files_;
  std::int64_t ends_ms_ = 0;
  std::string warning_;
  std::shared_ptr<ssl_ctx_st> context_;
};

std::string common_name_in(const x509_st* certificate);  // empty: it has none, or is null

// Why OpenSSL has just failed on this thread; empty: it does not say.
std::string pop_openssl_error();

}  // namespace kv::tls
