#pragma once

#include <optional>
#include <string>

namespace kv::cli::kubernetes {

// Returns the value of a Kubernetes quantity such as "10Gi", "1.5T" or "5e9", if `text` is one.
std::optional<double> parse_quantity(const std::string& text);

}  // namespace kv::cli::kubernetes
