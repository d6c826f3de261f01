// Commands about keys of any type.
#include <algorithm>
#include <array>
#include <cstdlib>
#include <utility>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/checkers/redis/model/words.h"

namespace kv::check::model {
namespace {

constexpr std::array kTypeNames{"string", "list", "set", "hash", "zset", "stream", "string"};

std::string count_keys(const Call& call) {
  auto& values = call.keys.values;
  const bool deletes = is_among(call.args[0], {"DEL", "UNLINK"});
  std::size_t count = 0;
  for (std::size_t i = 1; i < call.args.size(); ++i)
    count += deletes ? values.erase(call.args[i]) : values.count(call.args[i]);
  return absl::StrCat(count);
}

std::string flush(const Call& call) {
  call.keys.values.clear();
  return kOk;
}

std::string type_of_key(const Call& call) {
  const auto found = call.keys.values.find(call.args[1]);
  if (found == call.keys.values.end()) return "none";
  return kTypeNames.at(static_cast<std::size_t>(found->second.type));
}

std::string copy_key(const Call& call) {
  const Words& args = call.args;
  const std::string& name = args[0];
  auto& values = call.keys.values;
  if (!values.contains(args[1])) return name == "COPY" ? "0" : throw Unfit("no such key");
  if (name != "RENAME" && args.back() != "REPLACE" && values.contains(args[2])) return "0";
  values[args[2]] = values[args[1]];
  if (name != "COPY") values.erase(args[1]);
  return name == "RENAME" ? kOk : "1";
}

// GT and LT come only with dates, which compare with any moment.
std::string set_expiry(const Call& call) {
  const Words& args = call.args;
  const std::string& name = args[0];
  if (!call.keys.values.contains(args[1])) return "0";
  std::optional<Moment>& end = call.keys.values[args[1]].expires;
  if (name == "PERSIST") return one_if(std::exchange(end, std::nullopt).has_value());
  const std::int64_t ms = number(args[2]) * (name[0] == 'P' ? 1 : 1000);
  const std::int64_t old_ms = end.has_value() ? end->from_ms : INT64_MAX;
  const std::string& how = args.back();
  if (how == (end.has_value() ? "NX" : "XX") || (how == "GT" && ms <= old_ms) ||
      (how == "LT" && ms >= old_ms))
    return "0";
  call.keys.expire(args[1], name, args[2], call.now);
  return "1";
}

std::string show_expiry(const Call& call) {
  const std::string& name = call.args[0];
  if (!call.keys.values.contains(call.args[1])) return "-2";
  const std::optional<Moment> end = call.keys.expires(call.args[1]);
  if (!end.has_value()) return "-1";
  const bool is_date = end->from_ms > kLatestTodayMs;
  Moment possible = *end;
  if (name.ends_with("TTL") && is_date)
    possible = {end->from_ms - kLatestTodayMs, end->to_ms - kEarliestTodayMs};
  else if (name.ends_with("TTL"))
    possible = {std::max<std::int64_t>(0, end->from_ms - call.now.to_ms - call.slack_ms),
                std::max<std::int64_t>(0, end->to_ms - call.now.from_ms + call.slack_ms)};
  else if (!is_date)
    possible = {kEarliestTodayMs, kLatestTodayMs};
  const std::int64_t unit = name[0] == 'P' ? 1 : 1000;
  const std::int64_t told = std::strtoll(std::string(call.told).c_str(), nullptr, 10);
  return absl::StrCat(
      std::clamp(told, (possible.from_ms + unit / 2) / unit, (possible.to_ms + unit / 2) / unit));
}

// A payload has many encodings. Dunlin's holds each string, element, member and field as it is.
std::string dump_key(const Call& call) {
  const auto found = call.keys.values.find(call.args[1]);
  if (found == call.keys.values.end()) return kNil;
  const Value& value = found->second;
  Words texts = value.list;
  for (const auto& [name, item] : value.items) {
    if (value.type != Type::kHyperLogLog) texts.push_back(name);
    if (value.type == Type::kHash) texts.push_back(item);
  }
  const bool holds_all = std::all_of(texts.begin(), texts.end(), [&](const std::string& text) {
    return call.told.find(as_word(text)) != std::string_view::npos;
  });
  const bool is_payload = call.told.starts_with('%');  // its type is no printable byte
  return is_payload && holds_all ? std::string(call.told) : "payload";
}

// The payload is in words, as workloads/commands.h describes it.
std::string restore_key(const Call& call) {
  const Words& args = call.args;
  if (call.keys.values.contains(args[1]) && !has_word(args, "REPLACE")) throw Unfit("it is there");
  const auto of = std::find(args.begin(), args.end(), "OF");
  const Words texts(of + 2, args.end());
  Value value{.type = static_cast<Type>(std::find(kTypeNames.begin(), kTypeNames.end(), of[1]) -
                                        kTypeNames.begin())};
  if (value.type == Type::kString || value.type == Type::kList) value.list = texts;
  for (std::size_t i = 0; i < texts.size() && value.list.empty(); ++i) {
    std::string& item = value.items[texts[i]];
    if (value.type != Type::kSet) item = texts[++i];
  }
  call.keys.store(args[1], std::move(value));
  if (args[2] != "0") call.keys.expire(args[1], "PX", args[2], call.now);
  return kOk;
}

}  // namespace

std::vector<Family> key_commands() {
  return {{count_keys, "EXISTS TOUCH", "DEL UNLINK"},
          {flush, "", "FLUSHDB"},
          {type_of_key, "TYPE"},
          {copy_key, "", "COPY RENAME RENAMENX"},
          {set_expiry, "", "EXPIRE EXPIREAT PERSIST PEXPIRE PEXPIREAT"},
          {show_expiry, "EXPIRETIME PEXPIRETIME PTTL TTL"},
          {dump_key, "DUMP"},
          {restore_key, "", "RESTORE"}};
}

}  // namespace kv::check::model
