#include "jepsen-style-tests/checkers/redis/one_server.h"

#include <stdexcept>
#include <unordered_map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace kv::check {
namespace {

struct ModelCommand {
  std::string (*run)(const model::Call& call) = nullptr;
  bool is_read = false;
};

std::unordered_map<std::string, ModelCommand> model_commands() {
  std::unordered_map<std::string, ModelCommand> all;
  for (const auto families :
       {model::key_commands, model::string_commands, model::bitmap_commands, model::hash_commands,
        model::list_commands, model::set_commands, model::sorted_set_commands, model::geo_commands,
        model::stream_commands})
    for (const model::Family& family : families())
      for (const bool is_read : {true, false})
        for (const absl::string_view name :
             absl::StrSplit(is_read ? family.reads : family.writes, ' ', absl::SkipEmpty()))
          all[std::string(name)] = {family.run, is_read};
  return all;
}

const ModelCommand& model_command(const std::string& name) {
  static const auto all = model_commands();
  const auto found = all.find(name);
  if (found == all.end()) throw std::logic_error(absl::StrCat("no command ", name));
  return found->second;
}

}  // namespace

bool OneServer::is_read(const Args& args) { return model_command(args[0]).is_read; }

bool OneServer::has_changed_nothing(const Args& args, const std::string& answer) {
  const std::string& name = args[0];
  if (answer == "error" || is_read(args)) return true;
  if (name == "SETBIT") return answer == "1" && args[3] == "1";
  if (name == "XAUTOCLAIM") return answer == "[0-0 [] []]";
  if (answer == model::kNil) return name != "GETSET" && args.back() != "GET";
  if (answer == "[]") return name.starts_with("ZPOP") || name == "SPOP";
  if (answer == "-1") return name == "LINSERT";
  return answer == "0" &&
         (name.starts_with("ZREM") || name.find("EXPIRE") != std::string::npos ||
          model::has_word(args, "CH") ||
          model::is_among(name,
                          {"DEL",    "UNLINK",  "PERSIST", "RENAMENX", "COPY", "SETNX",  "MSETNX",
                           "HSETNX", "HDEL",    "LPUSHX",  "RPUSHX",   "LREM", "SADD",   "SREM",
                           "SMOVE",  "LINSERT", "XDEL",    "XTRIM",    "XACK", "XGROUP", "PFADD"}));
}

std::string OneServer::run(const Args& args, Moment now, std::string_view told,
                           std::int64_t slack_ms) {
  try {
    return model_command(args[0]).run({keys_, args, now, told, slack_ms});
  } catch (const model::Unfit&) {
    return "error";
  }
}

// Only SPOP has several. It takes one member or two.
std::vector<std::string> OneServer::choices(const Args& args) const {
  if (args[0] != "SPOP" || !keys_.values.contains(args[1])) return {""};
  const Args members = model::names_of(keys_.values.at(args[1]).items);
  if (members.size() < 2) return {""};
  if (args.size() == 2) return members;
  std::vector<std::string> pairs;
  for (const std::string& first : members)
    for (const std::string& second : members)
      if (first < second) pairs.push_back(model::listed({first, second}));
  return pairs;
}

std::optional<OneServer::Moment> OneServer::expires(const std::string& key) const {
  const std::optional<Moment> end = keys_.expires(key);
  return end.has_value() && end->from_ms > model::kLatestTodayMs ? std::nullopt : end;
}

void OneServer::put_back(const std::string& key, const OneServer& earlier) {
  keys_.values.emplace(key, earlier.keys_.values.at(key));
}

std::string OneServer::state() const {
  std::string out;
  for (const auto& [key, value] : keys_.values) {
    absl::StrAppend(&out, key, " (type ", static_cast<int>(value.type), "):");
    for (const std::string& item : value.list) absl::StrAppend(&out, " ", item);
    for (const auto& [name, item] : value.items) absl::StrAppend(&out, " ", name, "=", item);
    if (value.type == model::Type::kStream) {
      const model::Stream& stream = value.stream;
      for (const auto& [id, text] : stream.entries) absl::StrAppend(&out, " ", id, "=", text);
      absl::StrAppend(&out, ", last ", stream.last, ", given ", stream.given.value_or(-1));
      for (const auto& [id, consumer] : stream.pending)
        absl::StrAppend(&out, ", ", id, " pending for ", consumer);
    }
    if (value.expires.has_value())
      absl::StrAppend(&out, ", expires ", value.expires->from_ms, "-", value.expires->to_ms, " ms");
    out += "; ";
  }
  return out;
}

}  // namespace kv::check
