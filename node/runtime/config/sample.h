// The settings as a list (settings.h), and as a file to begin with. Pure functions.
#pragma once

#include <string>
#include <vector>

namespace kv {

struct SettingRow {
  std::string section;  // "" before the first one
  std::string name;
  std::string absent;  // what counts without it
  std::string value;   // the default as a file has it, or an example if there is no such value
  std::string allowed;
  std::string sentence;
  bool is_required = false;
};

// In the order of the manual.
std::vector<SettingRow> setting_rows();

// A configuration of one node, which shows every setting. What is optional is commented out, at its default.
std::string sample_config();

}  // namespace kv
