// Strings.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/checkers/redis/model/words.h"

namespace kv::check::model {
namespace {

std::string get_several(const Call& call) {
  Words texts;
  for (std::size_t i = 1; i < call.args.size(); ++i) {
    const auto value = call.keys.values.find(call.args[i]);
    const bool is_string = value != call.keys.values.end() && value->second.type == Type::kString;
    texts.push_back(is_string ? value->second.list[0] : kNil);
  }
  return listed(texts);
}

std::string set_several(const Call& call) {
  const Words& args = call.args;
  for (std::size_t i = 1; args[0] != "MSET" && i < args.size(); i += 2)
    if (call.keys.values.contains(args[i])) return "0";
  for (std::size_t i = 1; i < args.size(); i += 2) call.keys.set(args[i], args[i + 1]);
  return args[0] == "MSET" ? kOk : "1";
}

std::string get_string(const Call& call) {
  const Words& args = call.args;
  const std::string& key = args[1];
  Value* value = call.keys.find(key, Type::kString);
  std::string text = value != nullptr ? value->list[0] : kNil;
  if (args[0] == "GETEX" && value != nullptr)
    args[2] == "PERSIST" ? value->expires.reset()
                         : call.keys.expire(key, args[2], args[3], call.now);
  if (args[0] == "GETDEL") call.keys.values.erase(key);
  if (args[0] == "GETSET") call.keys.set(key, args[2]);
  return text;
}

std::string set_string(const Call& call) {
  const Words& args = call.args;
  const std::string& key = args[1];
  Keyspace& keys = call.keys;
  if (args[0] != "SET") {
    keys.set(key, args[3]);
    keys.expire(key, args[0] == "SETEX" ? "EX" : "PX", args[2], call.now);
    return kOk;
  }
  const std::string how = args.size() > 3 ? args[3] : "";
  if (how == "GET") return get_string({keys, {"GETSET", key, args[2]}});
  if (how == (keys.values.contains(key) ? "NX" : "XX")) return kNil;
  keys.set(key, args[2], how == "KEEPTTL" ? keys.expires(key) : std::nullopt);
  if (args.size() > 4) keys.expire(key, how, args[4], call.now);
  return kOk;
}

std::string about_text(const Call& call) {
  const Words& args = call.args;
  const std::string& name = args[0];
  const Value* value = call.keys.find(args[1], Type::kString);
  std::string text = value != nullptr ? value->list[0] : "";
  if (name == "STRLEN") return absl::StrCat(text.size());
  if (name == "GETRANGE" || name == "SUBSTR")  // from 0
    return text.substr(0, static_cast<std::size_t>(number(args[3]) + 1));
  text.replace(name == "APPEND" ? text.size() : 0, args.back().size(), args.back());
  call.keys.set(args[1], text, call.keys.expires(args[1]));
  return absl::StrCat(text.size());
}

std::string increment(const Call& call) {
  const Words& args = call.args;
  const Value* value = call.keys.find(args[1], Type::kString);
  std::string text = value != nullptr ? value->list[0] : "0";
  const std::string amount = args.size() > 2 ? args[2] : "1";
  text = args[0] == "INCRBYFLOAT" ? added_decimals(text, amount)
                                  : added(text, number(amount) * (args[0][0] == 'I' ? 1 : -1));
  call.keys.set(args[1], text, call.keys.expires(args[1]));
  return text;
}

// With LEN.
std::string common_subsequence(const Call& call) {
  const Words a = call.keys.copy_of(call.args[1], Type::kString).list;
  const Words b = call.keys.copy_of(call.args[2], Type::kString).list;
  if (a.empty() || b.empty()) return "0";
  std::vector<int> longest(b[0].size() + 1);  // by the length of b's beginning
  for (const char letter : a[0]) {
    const std::vector<int> before = longest;
    for (std::size_t i = 0; i < b[0].size(); ++i)
      longest[i + 1] = letter == b[0][i] ? before[i] + 1 : std::max(before[i + 1], longest[i]);
  }
  return absl::StrCat(longest.back());
}

}  // namespace

std::vector<Family> string_commands() {
  return {{get_several, "MGET"},
          {set_several, "", "MSET MSETNX SETNX"},
          {get_string, "GET", "GETDEL GETEX GETSET"},
          {set_string, "", "PSETEX SET SETEX"},
          {about_text, "GETRANGE STRLEN SUBSTR", "APPEND SETRANGE"},
          {increment, "", "DECR DECRBY INCR INCRBY INCRBYFLOAT"},
          {common_subsequence, "LCS"}};
}

}  // namespace kv::check::model
