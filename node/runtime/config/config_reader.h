// Takes values out of a TOML tree and collects everything that is wrong with them.
//
// Every key that a caller asks for becomes known; finish() then finds the keys that nobody asked
// for, so the code that reads a configuration is its schema. A value that is wrong or absent leaves
// the caller's variable as it was.
//
// Not thread-safe. The tree outlives the reader.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "node/runtime/config/rules.h"
#include "node/runtime/config/toml_tree.h"

namespace kv {

class ConfigReader {
 public:
  // Some table of the document, or one that is absent and all of whose keys are.
  struct Section {
    std::string name;  // empty for the root
    const TomlValue* table = nullptr;
    int line = 1;
    bool is_partial = false;  // what is required elsewhere may be absent
  };

  // `variables`: whose settings are in the tree, too (environment.h).
  ConfigReader(const TomlValue& root, std::string filename,
               std::vector<std::string> variables = {});

  Section root() const { return root_; }
  Section section(const std::string& name);                // [name]
  std::vector<Section> sections(const std::string& name);  // [[name]], each

  void read(const Section& section, const std::string& key, const rule::Text& rule,
            std::string& out);
  void read(const Section& section, const std::string& key, const rule::Numbers& rule,
            std::set<std::uint32_t>& out);
  void read(const Section& section, const std::string& key, const rule::Hosts& rule,
            std::set<std::string>& out);
  void read(const Section& section, const std::string& key, const rule::Flag& rule, bool& out);
  void read(const Section& section, const std::string& key, const rule::Bytes& rule,
            std::size_t& out);

  template <typename Integer>
  void read(const Section& section, const std::string& key, const rule::Number& rule,
            Integer& out) {
    if (const auto value = integer(section, key, rule)) out = static_cast<Integer>(*value);
  }

  template <typename Enum>
  void read(const Section& section, const std::string& key, const rule::Choice<Enum>& rule,
            Enum& out) {
    const TomlMember* member = consume(section, key);
    if (member == nullptr) return;
    for (const auto& [name, value] : rule)
      if (member->value.kind == TomlValue::Kind::kString && member->value.text == name) {
        out = value;
        return;
      }
    refuse(section, *member, "one of " + rule::allowed(rule));
  }

  // 0 if the key is absent.
  static int line_of(const Section& section, std::string_view key);
  int line_of(const std::string& section, std::string_view key) const;

  // "FILE:12", or the name of a variable.
  std::string place(int line) const;

  void add_error(int line, const std::string& found, const std::string& expected);

  // Adds unknown keys to the errors. OK if there are none, else INVALID_ARGUMENT with one per line.
  absl::Status finish();

 private:
  struct Error {
    int line = 0;
    std::string message;
  };

  const TomlMember* consume(const Section& section, const std::string& key);
  void refuse(const Section& section, const TomlMember& member, const std::string& expected);
  std::optional<std::int64_t> integer(const Section& section, const std::string& key,
                                      const rule::Number& rule);
  void find_unknown_keys(const Section& section);
  std::string advice_for(const Section& section, const std::string& key) const;

  const std::string filename_;
  const std::vector<std::string> variables_;
  const Section root_;
  std::vector<Section> sections_;  // all that were asked for and are there
  std::map<std::string, std::vector<std::string>, std::less<>> known_;  // keys by section
  std::vector<Error> errors_;
};

}  // namespace kv
