// What a setting may be: how ConfigReader takes it, and how a list of settings shows it. settings.h says it in these words.
//
// Pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace kv::rule {

struct Number {
  std::int64_t min = 0;
  std::int64_t max = 0;
  const char* unit = "";
  // What counts without the setting, if the default is no value of its own; then with an example.
  const char* absent = "";
  std::int64_t example = 0;
};

struct Bytes {
  std::uint64_t min = 0;
  std::uint64_t max = 0;
  const char* absent = "";
  std::uint64_t example = 0;
};

struct Numbers {  // a list
  std::uint32_t min = 0;
  std::uint32_t max = 0;
};

struct Hosts {};  // a list

struct Flag {};

template <typename Enum>
using Choice = std::vector<std::pair<const char*, Enum>>;

struct Text {
  bool (*accepts)(std::string_view) = nullptr;
  const char* expected = "";  // in an error
  const char* allowed = "";   // in a list
  const char* example = "";
  const char* absent = "none";
  bool is_required = false;
};

constexpr Number number(std::int64_t min, std::int64_t max, const char* absent = "",
                        std::int64_t example = 0) {
  return {min, max, "", absent, example};
}
constexpr Number ms(std::int64_t min, std::int64_t max) { return {min, max, " ms", "", 0}; }
constexpr Bytes bytes(std::uint64_t min, std::uint64_t max, const char* absent = "",
                      std::uint64_t example = 0) {
  return {min, max, absent, example};
}
constexpr Numbers numbers(std::uint32_t min, std::uint32_t max) { return {min, max}; }
constexpr Hosts hosts() { return {}; }
constexpr Flag flag() { return {}; }

template <typename Enum>
Choice<Enum> one_of(std::initializer_list<std::pair<const char*, Enum>> values) {
  return values;
}

Text name(const char* example);
Text zone(const char* example);  // a name, or nothing
Text address(const char* example, const char* absent = "none");
Text file(const char* example);

constexpr Text required(Text rule) {
  rule.absent = "required";
  rule.is_required = true;
  return rule;
}

// "1 to 100 ms", "1 MiB to 4 GiB".
std::string allowed(const Number& rule);
std::string allowed(const Bytes& rule);
std::string allowed(const Numbers& rule);
std::string allowed(const Hosts& rule);
std::string allowed(const Flag& rule);
std::string allowed(const Text& rule);
std::string allowed(const std::vector<const char*>& names);
template <typename Enum>
std::string allowed(const Choice<Enum>& rule) {
  std::vector<const char*> names;
  for (const auto& [name, value] : rule) names.push_back(name);
  return allowed(names);
}

// As a file has it.
std::string written(const Number& rule, std::int64_t value);
std::string written(const Bytes& rule, std::uint64_t value);
std::string written(const Numbers& rule, const std::set<std::uint32_t>& value);
std::string written(const Hosts& rule, const std::set<std::string>& value);
std::string written(const Flag& rule, bool value);
std::string written(const Text& rule, const std::string& value);
template <typename Enum>
std::string written(const Choice<Enum>& rule, Enum value) {
  for (const auto& [name, each] : rule)
    if (each == value) return '"' + std::string(name) + '"';
  return "";
}

}  // namespace kv::rule
