#include "node/runtime/config/sample.h"

#include "absl/strings/str_cat.h"
#include "node/runtime/config/config.h"
#include "node/runtime/config/rules.h"

namespace kv {
namespace {

SettingRow row_of(const auto& rule, const auto& initial) {
  SettingRow row;
  row.absent = row.value = rule::written(rule, initial);
  row.allowed = rule::allowed(rule);
  if constexpr (requires { rule.absent; }) {
    if (*rule.absent == '\0') return row;
    if constexpr (requires { initial.empty(); }) {
      if (!initial.empty() && !rule.is_required) return row;
    }
    row.absent = rule.absent;
    row.value = rule::written(rule, rule.example);
  }
  if constexpr (requires { rule.is_required; }) row.is_required = rule.is_required;
  return row;
}

// What is optional is commented out.
void add_lines(const SettingRow& row, std::string& text) {
  absl::StrAppend(&text, "# ", row.sentence, " Takes ", row.allowed);
  if (row.absent != row.value && !row.is_required)
    absl::StrAppend(&text, "; without it: ", row.absent);
  absl::StrAppend(&text, "\n", row.is_required ? "" : "#", row.name, " = ", row.value, "\n");
}

}  // namespace

std::vector<SettingRow> setting_rows() {
  std::vector<SettingRow> rows;
  std::string section;
  const auto add = [&](const char* name, SettingRow row, const char* sentence) {
    row.section = section;
    row.name = name;
    row.sentence = sentence;
    rows.push_back(std::move(row));
  };
#define KV_ROW(type, name, initial, rule, sentence) \
  add(#name, row_of(rule, type(initial)), sentence);
#define KV_ROWS(name, list) \
  section = #name;          \
  list(KV_ROW)
  KV_CLUSTER_SETTINGS(KV_ROW)
  KV_ROWS(node, KV_NODE_SETTINGS)
  KV_SECTIONS(KV_ROWS)
  return rows;
}

std::string sample_config() {
  std::string text =
      "# Every setting, with what it may be. To change one, remove the # before its name. As it "
      "is, "
      "this file starts one node.\n";
  std::string section;
  for (const SettingRow& row : setting_rows()) {
    if (row.section != section)
      absl::StrAppend(&text, "\n",
                      row.section == "node" ? "[[node]]" : absl::StrCat("[", row.section, "]"),
                      "\n");
    section = row.section;
    add_lines(row, text);
  }
  return text;
}

}  // namespace kv
