#include "client/cli/commands/users/openness.h"

#include <absl/strings/str_cat.h>

#include <cstdint>

namespace kv::cli {
namespace {

void add_warnings(const client::NodeReport& report, std::vector<std::string>& lines) {
  constexpr std::int64_t kDayMs = 86'400'000;
  if (report.users_unknown)
    lines.push_back(report.id + " rejects all clients until it has the users from the others");
  const std::int64_t left_ms = report.certificate_expires_ms.value_or(INT64_MAX);
  if (left_ms >= 14 * kDayMs) return;
  lines.push_back(absl::StrCat(
      "the certificate of ", report.id,
      left_ms <= 0       ? " has expired"
      : left_ms < kDayMs ? " expires within a day"
                         : absl::StrCat(" expires within ", left_ms / kDayMs + 1, " days")));
}

}  // namespace

std::vector<std::string> openness(const std::vector<client::NodeStatus>& nodes) {
  std::vector<std::string> lines;
  std::string open_at;
  bool is_known = false;
  bool plain_peers = false;
  bool plain_clients = false;
  for (const client::NodeStatus& node : nodes) {
    if (!node.report.has_value()) continue;
    const client::NodeReport& report = *node.report;
    add_warnings(report, lines);
    is_known |= !report.users_unknown;
    if (!report.login_required && !report.users_unknown && open_at.empty()) open_at = node.address;
    plain_clients |= report.tls_required != "everything";
    plain_peers |= report.tls_required != "everything" && report.tls_required != "nodes";
  }
  if (!is_known) return lines;
  lines.push_back(!open_at.empty()
                      ? "open to everybody who reaches " + open_at + "; see kv login --help"
                  : plain_peers   ? "clients must authenticate, but anyone who reaches a peer port "
                                    "counts as a node; set required = \"nodes\" under [tls]"
                  : plain_clients ? "clients must authenticate, and may connect without TLS"
                                  : "clients must authenticate, and all connections use TLS");
  return lines;
}

}  // namespace kv::cli
