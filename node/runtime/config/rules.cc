#include "node/runtime/config/rules.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/runtime/config/values.h"

namespace kv::rule {
namespace {

// In the largest unit that holds it as an integer.
std::string size_text(std::uint64_t bytes, const char* space, std::size_t units) {
  constexpr const char* kUnits[] = {"", "KiB", "MiB", "GiB", "TiB"};
  std::size_t unit = 0;
  for (; unit + 1 < units && bytes != 0 && bytes % 1024 == 0; ++unit) bytes /= 1024;
  return unit == 0 ? absl::StrCat(bytes) : absl::StrCat(bytes, space, kUnits[unit]);
}

bool is_zone(std::string_view text) { return text.empty() || is_name(text); }
bool is_path(std::string_view text) { return !text.empty(); }

}  // namespace

Text name(const char* example) {
  return {is_name, "a name of 1 to 64 characters: A-Z, a-z, 0-9, '.', '_', '-'", "a name", example};
}

Text zone(const char* example) {
  return {is_zone, "\"\" for none, or a name of up to 64 characters: A-Z, a-z, 0-9, '.', '_', '-'",
          "a name", example};
}

Text address(const char* example, const char* absent) {
  return {is_address, "\"host:port\" with a port from 1 to 65535", "\"host:port\"", example,
          absent};
}

Text file(const char* example) { return {is_path, "the path of a file", "a path", example}; }

std::string allowed(const Number& rule) {
  return absl::StrCat(rule.min, " to ", rule.max, rule.unit);
}

std::string allowed(const Bytes& rule) {
  return absl::StrCat(size_text(rule.min, " ", 5), " to ", size_text(rule.max, " ", 5));
}

std::string allowed(const Numbers& rule) {
  return absl::StrCat("a list of ", rule.min, " to ", rule.max);
}

std::string allowed(const Hosts& /*rule*/) { return "a list of host names"; }

std::string allowed(const Flag& /*rule*/) { return "true, false"; }

std::string allowed(const Text& rule) { return rule.allowed; }

std::string allowed(const std::vector<const char*>& names) {
  return absl::StrCat("\"", absl::StrJoin(names, "\", \""), "\"");
}

std::string written(const Number& /*rule*/, std::int64_t value) { return absl::StrCat(value); }

std::string written(const Bytes& /*rule*/, std::uint64_t value) {
  return absl::StrCat("\"", size_text(value, "", 4), "\"");
}

std::string written(const Numbers& /*rule*/, const std::set<std::uint32_t>& value) {
  return absl::StrCat("[", absl::StrJoin(value, ", "), "]");
}

std::string written(const Hosts& /*rule*/, const std::set<std::string>& value) {
  return value.empty() ? "[]" : absl::StrCat("[\"", absl::StrJoin(value, "\", \""), "\"]");
}

std::string written(const Flag& /*rule*/, bool value) { return value ? "true" : "false"; }

std::string written(const Text& /*rule*/, const std::string& value) {
  return absl::StrCat("\"", value, "\"");
}

}  // namespace kv::rule
