#include "client/cli/commands/cluster/kubernetes/quantity.h"

#include <absl/strings/numbers.h>
#include <absl/strings/strip.h>

#include <cmath>

namespace kv::cli::kubernetes {

std::optional<double> parse_quantity(const std::string& text) {
  absl::string_view number = text;
  const bool is_binary = absl::ConsumeSuffix(&number, "i");
  const absl::string_view prefixes = is_binary ? "KMGTPE" : "kMGTPE";
  const std::size_t prefix = number.empty() ? prefixes.npos : prefixes.find(number.back());
  double unit = 1;
  if (prefix != prefixes.npos) {
    unit = std::pow(is_binary ? 1024.0 : 1000.0, static_cast<double>(prefix + 1));
    number.remove_suffix(1);
  } else if (is_binary) {
    return std::nullopt;
  } else if (absl::ConsumeSuffix(&number, "m")) {  // The API server writes "1.1Gi" in this unit.
    unit = 0.001;
  }
  double value = 0;
  if (!absl::SimpleAtod(number, &value) || !std::isfinite(value)) return std::nullopt;
  return std::round(value * unit);
}

}  // namespace kv::cli::kubernetes
