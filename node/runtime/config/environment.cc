#include "node/runtime/config/environment.h"

#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/runtime/config/config.h"
#include "node/runtime/config/sample.h"

namespace kv {
namespace {

constexpr std::string_view kPrefix = "DUNLIN_";

// Kubernetes tells every container about every service: of one that is called "dunlin", in variables such as DUNLIN_PORT_7101_TCP.
bool is_of_kubernetes(const std::string& name) {
  return absl::StrContains(name, "_PORT") || absl::StrContains(name, "_SERVICE_HOST");
}

TomlMember& member_of(TomlValue& table, const std::string& key, int line) {
  const auto at = std::find_if(table.members.begin(), table.members.end(),
                               [&key](const TomlMember& member) { return member.key == key; });
  if (at != table.members.end()) return *at;
  table.members.push_back({key, line, {}});
  table.members.back().value.line = line;
  return table.members.back();
}

// A text needs no quotes. The others are written as in a file.
TomlValue value_of(const std::string& text, bool is_quoted) {
  if (!is_quoted && text.size() < kMaxConfigLineBytes) {
    const auto line = parse_toml(absl::StrCat("value = ", text), "");
    if (line.ok() && line->members.size() == 1) return line->members.front().value;
  }
  TomlValue value;
  value.kind = TomlValue::Kind::kString;
  value.text = text;
  return value;
}

struct Place {
  TomlValue* table;
  std::string key;
  std::string section;
};

TomlValue* node_of(TomlValue& root, std::size_t number, int line) {
  TomlValue& nodes = member_of(root, "node", line).value;
  if (nodes.elements.empty()) nodes.kind = TomlValue::Kind::kArray;
  while (nodes.elements.size() < number) {
    nodes.elements.emplace_back();
    nodes.elements.back().line = line;
  }
  return &nodes.elements[number - 1];
}

// `path`: the name in small letters, without its beginning.
Place place_of(const std::string& path, TomlValue& root, int line) {
  const std::size_t section_end = std::min(path.find('_'), path.size());
  const std::string section = path.substr(0, section_end);
  const bool is_section =
      section_end < path.size() && std::ranges::any_of(setting_rows(), [&](const SettingRow& row) {
        return row.section == section;
      });
  if (!is_section) return {&root, path, ""};
  const std::string key = path.substr(section_end + 1);
  if (section != "node") return {&member_of(root, section, line).value, key, section};
  const std::size_t digits = std::min(key.find('_'), key.size());
  std::size_t number = 0;
  if (digits == key.size() || !absl::SimpleAtoi(key.substr(0, digits), &number) || number == 0 ||
      number > kMaxNodes)
    return {&root, path, ""};
  return {node_of(root, number, line), key.substr(digits + 1), section};
}

bool is_text(const Place& place) {
  return std::ranges::any_of(setting_rows(), [&](const SettingRow& row) {
    return row.section == place.section && row.name == place.key && row.value.starts_with('"');
  });
}

}  // namespace

std::vector<Variable> settings_in_environment(const std::set<std::string>& others) {
  std::vector<Variable> found;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    const std::size_t equals = std::min(text.find('='), text.size());
    const std::string name(text.substr(0, equals));
    if (!name.starts_with(kPrefix) || others.contains(name) || is_of_kubernetes(name)) continue;
    found.push_back({name, std::string(text.substr(std::min(equals + 1, text.size())))});
  }
  std::ranges::sort(found, {}, &Variable::name);
  return found;
}

void add_variables(const std::vector<Variable>& variables, TomlValue& root) {
  int line = kFirstVariable;
  for (const Variable& variable : variables) {
    const std::string path = absl::AsciiStrToLower(variable.name.substr(kPrefix.size()));
    const Place place = place_of(path, root, line);
    TomlMember& member = member_of(*place.table, place.key, line);
    member.line = line++;
    member.value = value_of(variable.value, is_text(place));
    member.value.line = member.line;
  }
}

}  // namespace kv
