#include "jepsen-style-tests/checkers/redis/one_server.h"

#include <algorithm>
#include <array>
#include <bit>
#include <stdexcept>
#include <string_view>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace kv::check {
namespace {

using Words = OneServer::Args;

// A command that its key, or the value there, does not fit. It has changed nothing.
struct Unfit : std::runtime_error {
  using std::runtime_error::runtime_error;
};

constexpr char kNil[] = "nil";
constexpr char kOk[] = "OK";

std::int64_t number(const std::string& text) {
  std::int64_t value = 0;
  if (!absl::SimpleAtoi(text, &value) || absl::StrCat(value) != text) throw Unfit("no number");
  return value;
}

std::string added(const std::string& text, std::int64_t amount) {
  std::int64_t sum = 0;
  if (__builtin_add_overflow(number(text), amount, &sum)) throw Unfit("overflow");
  return absl::StrCat(sum);
}

std::string one_if(bool is_so) { return is_so ? "1" : "0"; }

std::string listed(const Words& items) { return absl::StrCat("[", absl::StrJoin(items, " "), "]"); }

Words names_of(const std::map<std::string, std::string>& items) {
  Words names;
  names.reserve(items.size());
  for (const auto& [name, item] : items) names.push_back(name);
  return names;
}

// Members of a sorted set, the lowest score first.
Words ranked(const std::map<std::string, std::string>& scores) {
  Words members = names_of(scores);
  std::stable_sort(members.begin(), members.end(), [&](const std::string& a, const std::string& b) {
    return number(scores.at(a)) < number(scores.at(b));
  });
  return members;
}

// From args[2] to args[3], or from where `at` says; -1 is the last.
Words range_of(const Words& items, const Words& args, std::size_t at = 2) {
  const auto size = static_cast<std::int64_t>(items.size());
  const std::int64_t first = std::min(number(args[at]), size);
  const std::int64_t end = args[at + 1] == "-1" ? size : std::min(number(args[at + 1]) + 1, size);
  return {items.begin() + first, items.begin() + std::max(first, end)};
}

OneServer::Moment later(OneServer::Moment moment, std::int64_t ms) {
  return {moment.from_ms + ms, moment.to_ms + ms};
}

std::string id_of(std::int64_t id) { return absl::StrCat("0-", id); }

std::string entry_in_words(std::int64_t id, const std::string& text) {
  return listed({id_of(id), listed({"f", text})});
}

std::logic_error no_such_command(const Words& args) {
  return std::logic_error(absl::StrCat("no command ", args[0]));
}

bool is_among(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

}  // namespace

bool OneServer::is_read(const Args& args) {
  return is_among(args[0],
                  {"EXISTS", "TOUCH",  "TYPE",     "GET",      "MGET",  "GETRANGE",  "STRLEN",
                   "GETBIT", "HGET",   "BITCOUNT", "PFCOUNT",  "HMGET", "HGETALL",   "HKEYS",
                   "HVALS",  "HLEN",   "HEXISTS",  "LRANGE",   "LLEN",  "LINDEX",    "LPOS",
                   "SCARD",  "SUNION", "SINTER",   "SMEMBERS", "SDIFF", "SISMEMBER", "SMISMEMBER",
                   "ZRANGE", "ZSCORE", "ZCARD",    "ZRANK",    "XLEN",  "ZCOUNT",    "XRANGE"});
}

bool OneServer::has_changed_nothing(const Args& args, const std::string& answer) {
  const std::string& name = args[0];
  if (answer == "error" || is_read(args)) return true;
  if (name == "SETBIT") return answer == "1" && args[3] == "1";
  if (answer == kNil) return name != "GETSET" && args.back() != "GET";
  if (answer == "[]") return name.starts_with("ZPOP");
  if (answer == "-1") return name == "LINSERT";
  return answer == "0" &&
         (name.starts_with("ZREM") ||
          is_among(name, {"DEL",    "UNLINK", "EXPIRE", "PEXPIRE", "PERSIST", "RENAMENX",
                          "COPY",   "SETNX",  "MSETNX", "HSETNX",  "HDEL",    "LPUSHX",
                          "RPUSHX", "LREM",   "SADD",   "SREM",    "SMOVE",   "LINSERT",
                          "XDEL",   "XTRIM",  "XACK",   "PFADD"}));
}

std::string OneServer::run(const Args& args, Moment now) {
  const std::string& name = args[0];
  try {
    if (is_among(name, {"DEL", "UNLINK", "EXISTS", "TOUCH", "TYPE", "EXPIRE", "PEXPIRE", "PERSIST",
                        "RENAME", "RENAMENX", "COPY"}))
      return about_keys(args, now);
    if (is_among(name, {"SET", "SETNX", "SETEX", "PSETEX", "MSET", "MSETNX", "MGET"}))
      return about_whole_strings(args, now);
    if (name.find("BIT") != std::string::npos) return about_bits(args);
    if (name.starts_with("PF")) return about_hyperloglogs(args);
    if (name[0] == 'H') return about_hashes(args);
    if (name[0] == 'L' || name[0] == 'R' || name == "SORT") return about_lists(args);
    if (name[0] == 'S' && name != "SETRANGE" && name != "STRLEN") return about_sets(args);
    if (name[0] == 'Z') return about_sorted_sets(args);
    return name[0] == 'X' ? about_streams(args) : about_strings(args);
  } catch (const Unfit&) {
    return "error";
  }
}

std::optional<OneServer::Moment> OneServer::expires(const std::string& key) const {
  const auto value = values_.find(key);
  return value == values_.end() ? std::nullopt : value->second.expires;
}

void OneServer::put_back(const std::string& key, const OneServer& earlier) {
  values_.emplace(key, earlier.values_.at(key));
}

std::string OneServer::state() const {
  std::string out;
  for (const auto& [key, value] : values_) {
    absl::StrAppend(&out, key, " (type ", static_cast<int>(value.type), "):");
    for (const std::string& item : value.list) absl::StrAppend(&out, " ", item);
    for (const auto& [name, item] : value.items) absl::StrAppend(&out, " ", name, "=", item);
    if (value.type == Type::kStream) {
      const Stream& stream = value.stream;
      for (const auto& [id, text] : stream.entries) absl::StrAppend(&out, " ", id, "=", text);
      absl::StrAppend(&out, ", last ", stream.last, ", given ", stream.given.value_or(-1),
                      ", pending ", absl::StrJoin(stream.pending, "+"));
    }
    if (value.expires.has_value())
      absl::StrAppend(&out, ", expires ", value.expires->from_ms, "-", value.expires->to_ms, " ms");
    out += "; ";
  }
  return out;
}

OneServer::Value* OneServer::find(const std::string& key, Type type) {
  const auto value = values_.find(key);
  if (value == values_.end()) return nullptr;
  if (value->second.type != type) throw Unfit("another type");
  return &value->second;
}

OneServer::Value& OneServer::make(const std::string& key, Type type) {
  Value* there = find(key, type);
  return there != nullptr ? *there : values_.emplace(key, Value{.type = type}).first->second;
}

OneServer::Value OneServer::copy_of(const std::string& key, Type type) {
  const Value* there = find(key, type);
  return there != nullptr ? *there : Value{.type = type};
}

void OneServer::set(const std::string& key, const std::string& text,
                    std::optional<Moment> expires) {
  values_[key] = {.list = {text}, .expires = expires};
}

std::string OneServer::store(const std::string& key, Value value) {
  const std::size_t size = value.list.size() + value.items.size();
  values_[key] = std::move(value);
  if (size == 0) values_.erase(key);
  return absl::StrCat(size);
}

// ---- Keys and strings -----------------------------------------------------------------------------------------------------

std::string OneServer::about_keys(const Args& args, Moment now) {
  const std::string& name = args[0];
  if (is_among(name, {"DEL", "UNLINK", "EXISTS", "TOUCH"})) {
    std::size_t count = 0;
    for (std::size_t i = 1; i < args.size(); ++i)
      count += is_read(args) ? values_.count(args[i]) : values_.erase(args[i]);
    return absl::StrCat(count);
  }
  const auto found = values_.find(args[1]);
  if (found == values_.end()) {
    if (name.starts_with("RENAME")) throw Unfit("no such key");
    return name == "TYPE" ? "none" : "0";
  }
  Value& value = found->second;
  constexpr std::array kTypes{"string", "list", "set", "hash", "zset", "stream", "string"};
  if (name == "TYPE") return kTypes.at(static_cast<std::size_t>(value.type));
  if (name == "PERSIST") return one_if(std::exchange(value.expires, std::nullopt).has_value());
  if (name.ends_with("EXPIRE")) {
    if (args.back() == "NX" && value.expires.has_value()) return "0";
    value.expires = later(now, number(args[2]) * (name == "EXPIRE" ? 1000 : 1));
    return "1";
  }
  if (name != "RENAME" && args.back() != "REPLACE" && values_.contains(args[2])) return "0";
  values_[args[2]] = value;
  if (name != "COPY") values_.erase(found);
  return name == "RENAME" ? kOk : "1";
}

// Those that take a key of any type.
std::string OneServer::about_whole_strings(const Args& args, Moment now) {
  const std::string& name = args[0];
  const std::string& key = args[1];
  if (name == "MGET") {
    Args texts;
    for (std::size_t i = 1; i < args.size(); ++i) {
      const auto value = values_.find(args[i]);
      const bool is_string = value != values_.end() && value->second.type == Type::kString;
      texts.push_back(is_string ? value->second.list[0] : kNil);
    }
    return listed(texts);
  }
  if (name.ends_with("SETEX")) {
    set(key, args[3], later(now, number(args[2]) * (name == "SETEX" ? 1000 : 1)));
    return kOk;
  }
  if (name != "SET") {
    for (std::size_t i = 1; name != "MSET" && i < args.size(); i += 2)
      if (values_.contains(args[i])) return "0";
    for (std::size_t i = 1; i < args.size(); i += 2) set(args[i], args[i + 1]);
    return name == "MSET" ? kOk : "1";
  }
  const std::string how = args.size() > 3 ? args[3] : "";
  if (how == "GET") return about_strings({"GETSET", key, args[2]});
  if (how == (values_.contains(key) ? "NX" : "XX")) return kNil;
  std::optional<Moment> end;
  if (how == "KEEPTTL") end = expires(key);
  if (how == "PX") end = later(now, number(args[4]));
  set(key, args[2], end);
  return kOk;
}

std::string OneServer::about_strings(const Args& args) {
  const std::string& name = args[0];
  const std::string& key = args[1];
  Value* value = find(key, Type::kString);
  const bool is_there = value != nullptr;
  std::string text = is_there ? value->list[0] : "";
  if (name == "STRLEN") return absl::StrCat(text.size());
  if (name == "GETRANGE") return text.substr(0, static_cast<std::size_t>(number(args[3]) + 1));
  if (is_among(name, {"GET", "GETSET", "GETDEL", "GETEX"})) {
    if (name == "GETEX" && is_there) value->expires.reset();
    if (name == "GETDEL") erase(key);
    if (name == "GETSET") set(key, args[2]);
    return is_there ? text : kNil;
  }
  if (name == "APPEND" || name == "SETRANGE") {
    text.replace(name == "APPEND" ? text.size() : 0, args.back().size(), args.back());
    set(key, text, expires(key));
    return absl::StrCat(text.size());
  }
  if (!is_among(name, {"INCR", "INCRBY", "DECR", "DECRBY"})) throw no_such_command(args);
  const std::int64_t amount = args.size() > 2 ? number(args[2]) : 1;
  text = added(is_there ? text : "0", name[0] == 'I' ? amount : -amount);
  set(key, text, expires(key));
  return text;
}

std::string OneServer::about_bits(const Args& args) {
  const std::string& name = args[0];
  const auto bytes_of = [this](const std::string& key) {
    const Value* value = find(key, Type::kString);
    return value == nullptr ? std::string() : value->list[0];
  };
  if (name == "BITOP") {
    std::string a = bytes_of(args[3]);
    std::string b = bytes_of(args[4]);
    a.resize(std::max(a.size(), b.size()));
    b.resize(a.size());
    for (std::size_t i = 0; i < a.size(); ++i)
      a[i] = static_cast<char>(args[1] == "OR" ? a[i] | b[i] : a[i] ^ b[i]);
    a.empty() ? erase(args[2]) : set(args[2], a);
    return absl::StrCat(a.size());
  }
  std::string bytes = bytes_of(args[1]);
  if (name == "BITCOUNT") {
    int count = 0;
    for (const char byte : bytes) count += std::popcount(static_cast<unsigned char>(byte));
    return absl::StrCat(count);
  }
  const auto bit = static_cast<std::size_t>(number(args[2]));
  bytes.resize(std::max(bytes.size(), bit / 8 + 1));
  char& byte = bytes[bit / 8];
  const int mask = 0x80 >> bit % 8;
  const bool was_set = (byte & mask) != 0;
  if (name == "GETBIT") return one_if(was_set);
  if (name != "SETBIT") throw no_such_command(args);
  byte = static_cast<char>(args[3] == "1" ? byte | mask : byte & ~mask);
  set(args[1], bytes, expires(args[1]));
  return one_if(was_set);
}

// Of so few elements the count is exact.
std::string OneServer::about_hyperloglogs(const Args& args) {
  const std::string& name = args[0];
  Value all = copy_of(args[1], Type::kHyperLogLog);
  const std::size_t before = all.items.size();
  for (std::size_t i = 2; i < args.size(); ++i)
    all.items.merge(name == "PFADD" ? Items{{args[i], ""}}
                                    : copy_of(args[i], Type::kHyperLogLog).items);
  if (name == "PFCOUNT") return absl::StrCat(all.items.size());
  values_[args[1]] = all;
  return name == "PFADD" ? one_if(all.items.size() > before) : kOk;
}

// ---- Collections ----------------------------------------------------------------------------------------------------------

std::string OneServer::about_hashes(const Args& args) {
  const std::string& name = args[0];
  Value hash = copy_of(args[1], Type::kHash);
  Items& fields = hash.items;
  const std::size_t before = fields.size();
  Args shown;
  if (name == "HLEN") return absl::StrCat(before);
  if (name == "HEXISTS") return one_if(fields.contains(args[2]));
  if (name == "HGET" || name == "HMGET") {
    for (std::size_t i = 2; i < args.size(); ++i)
      shown.push_back(fields.contains(args[i]) ? fields[args[i]] : kNil);
    return name == "HGET" ? shown[0] : listed(shown);
  }
  if (is_read(args)) {
    for (const auto& [field, text] : fields) {
      if (name != "HVALS") shown.push_back(field);
      if (name != "HKEYS") shown.push_back(text);
    }
    return listed(shown);
  }
  std::string answer;
  if (name == "HINCRBY") {
    answer = added(fields.contains(args[2]) ? fields[args[2]] : "0", number(args[3]));
    fields[args[2]] = answer;
  } else if (name == "HDEL") {
    for (std::size_t i = 2; i < args.size(); ++i) fields.erase(args[i]);
    answer = absl::StrCat(before - fields.size());
  } else if (is_among(name, {"HSET", "HMSET", "HSETNX"})) {
    for (std::size_t i = 2; i < args.size(); i += 2)
      if (name != "HSETNX" || !fields.contains(args[i])) fields[args[i]] = args[i + 1];
    answer = name == "HMSET" ? kOk : absl::StrCat(fields.size() - before);
  } else {
    throw no_such_command(args);
  }
  store(args[1], std::move(hash));
  return answer;
}

std::string OneServer::about_lists(const Args& args) {
  const std::string& name = args[0];
  if (name == "LMOVE" || name == "RPOPLPUSH") return move_element(args);
  Value value = copy_of(args[1], Type::kList);
  Args& list = value.list;
  const auto stored = [&](std::string answer) {
    store(args[1], value);
    return answer;
  };
  if (name == "LLEN") return absl::StrCat(list.size());
  if (name == "LRANGE") return listed(range_of(list, args));
  if (name == "LINDEX") {
    const auto index = static_cast<std::size_t>(number(args[2]));
    return index < list.size() ? list[index] : kNil;
  }
  if (name == "LPOS") {
    const auto found = std::find(list.begin(), list.end(), args[2]);
    return found == list.end() ? kNil : absl::StrCat(found - list.begin());
  }
  if (name == "SORT") {
    std::sort(list.begin(), list.end());
    return store(args.back(), {.type = Type::kList, .list = list});
  }
  if (name == "LREM") return stored(absl::StrCat(std::erase(list, args[3])));
  if (name == "LTRIM") {
    list = range_of(list, args);
    return stored(kOk);
  }
  if (list.empty() && name == "LSET") throw Unfit("no such key");
  if (list.empty() && !name.ends_with("PUSH")) return name.ends_with("POP") ? kNil : "0";
  if (name == "LSET") {
    list[0] = args[3];
    return stored(kOk);
  }
  if (name.ends_with("POP")) {
    const auto taken = name == "LPOP" ? list.begin() : list.end() - 1;
    std::string item = *taken;
    list.erase(taken);
    return stored(std::move(item));
  }
  if (name == "LINSERT") {
    const auto pivot = std::find(list.begin(), list.end(), args[3]);
    if (pivot == list.end()) return "-1";
    list.insert(pivot, args[4]);
    return store(args[1], value);
  }
  if (name.find("PUSH") != 1) throw no_such_command(args);
  for (std::size_t i = 2; i < args.size(); ++i)
    list.insert(name[0] == 'L' ? list.begin() : list.end(), args[i]);
  return store(args[1], value);
}

std::string OneServer::move_element(const Args& args) {
  if (find(args[1], Type::kList) == nullptr) return kNil;
  find(args[2], Type::kList);
  const bool has_sides = args[0] == "LMOVE";
  std::string item = about_lists({has_sides && args[3] == "LEFT" ? "LPOP" : "RPOP", args[1]});
  about_lists({has_sides && args[4] == "RIGHT" ? "RPUSH" : "LPUSH", args[2], item});
  return item;
}

std::string OneServer::about_sets(const Args& args) {
  const std::string& name = args[0];
  if (name.starts_with("SUNION") || name.starts_with("SINTER") || name.starts_with("SDIFF"))
    return combine_sets(args);
  Value value = copy_of(args[1], Type::kSet);
  Items& members = value.items;
  const std::size_t before = members.size();
  if (name == "SCARD") return absl::StrCat(before);
  if (name == "SMEMBERS") return listed(names_of(members));
  if (name.ends_with("ISMEMBER")) {
    Args shown;
    for (std::size_t i = 2; i < args.size(); ++i)
      shown.push_back(one_if(members.contains(args[i])));
    return name == "SISMEMBER" ? shown[0] : listed(shown);
  }
  if (name == "SMOVE") {
    if (!members.contains(args[3])) return "0";
    about_sets({"SADD", args[2], args[3]});
    return about_sets({"SREM", args[1], args[3]});
  }
  if (name != "SADD" && name != "SREM") throw no_such_command(args);
  std::size_t changed = 0;
  for (std::size_t i = 2; i < args.size(); ++i)
    changed += name == "SREM"                        ? members.erase(args[i])
               : members.emplace(args[i], "").second ? 1
                                                     : 0;
  store(args[1], std::move(value));
  return absl::StrCat(changed);
}

std::string OneServer::combine_sets(const Args& args) {
  const std::string& name = args[0];
  const bool stores = name.ends_with("STORE");
  const std::size_t first = stores ? 2 : 1;
  Items members = copy_of(args[first], Type::kSet).items;
  for (std::size_t i = first + 1; i < args.size(); ++i) {
    Items next = copy_of(args[i], Type::kSet).items;
    if (name.starts_with("SUNION"))
      members.merge(next);
    else
      std::erase_if(members, [&](const auto& member) {
        return next.contains(member.first) == name.starts_with("SDIFF");
      });
  }
  return stores ? store(args[1], {.type = Type::kSet, .items = members})
                : listed(names_of(members));
}

// Scores are whole numbers.
std::string OneServer::about_sorted_sets(const Args& args) {
  const std::string& name = args[0];
  if (name.ends_with("STORE")) return combine_sorted_sets(args);
  Value value = copy_of(args[1], Type::kSorted);
  Items& scores = value.items;
  const std::size_t before = scores.size();
  if (name == "ZCARD") return absl::StrCat(before);
  if (name == "ZSCORE") return scores.contains(args[2]) ? scores[args[2]] : kNil;
  if (name == "ZINCRBY") {
    std::string score = added(scores.contains(args[3]) ? scores[args[3]] : "0", number(args[2]));
    scores[args[3]] = score;
    store(args[1], value);
    return score;
  }
  if (name == "ZADD") {
    for (std::size_t i = 2; i < args.size(); i += 2) scores[args[i + 1]] = args[i];
    store(args[1], value);
    return absl::StrCat(scores.size() - before);
  }
  Args chosen = ranked(scores);
  if (name == "ZRANK") {
    const auto found = std::find(chosen.begin(), chosen.end(), args[2]);
    return found == chosen.end() ? kNil : absl::StrCat(found - chosen.begin());
  }
  if (name == "ZRANGE" || name == "ZREMRANGEBYRANK")
    chosen = range_of(chosen, args);
  else if (name == "ZCOUNT" || name == "ZREMRANGEBYSCORE")
    std::erase_if(chosen, [&](const std::string& member) {
      return number(scores[member]) < number(args[2]) || number(scores[member]) > number(args[3]);
    });
  else if (name == "ZREM")
    std::erase_if(chosen, [&](const std::string& member) {
      return std::find(args.begin() + 2, args.end(), member) == args.end();
    });
  else if (!name.starts_with("ZPOP"))
    throw no_such_command(args);
  else if (!chosen.empty())
    chosen = Args{name == "ZPOPMIN" ? chosen.front() : chosen.back()};
  Args shown;
  for (const std::string& member : chosen) {
    shown.insert(shown.end(), {member, scores[member]});
    scores.erase(member);
  }
  if (!is_read(args)) store(args[1], std::move(value));
  return name == "ZRANGE" || name.starts_with("ZPOP") ? listed(shown) : absl::StrCat(chosen.size());
}

// Of two keys, with AGGREGATE MAX.
std::string OneServer::combine_sorted_sets(const Args& args) {
  Items scores;
  if (args[0] == "ZRANGESTORE") {
    Items all = copy_of(args[2], Type::kSorted).items;
    for (const std::string& member : range_of(ranked(all), args, 3)) scores[member] = all[member];
  } else {
    scores = copy_of(args[3], Type::kSorted).items;
    Items second = copy_of(args[4], Type::kSorted).items;
    if (args[0] == "ZUNIONSTORE")
      scores.insert(second.begin(), second.end());
    else
      std::erase_if(scores, [&](const auto& member) { return !second.contains(member.first); });
    for (auto& [member, score] : scores)
      if (second.contains(member) && number(second[member]) > number(score)) score = second[member];
  }
  return store(args[1], {.type = Type::kSorted, .items = scores});
}

std::string OneServer::about_streams(const Args& args) {
  const std::string& name = args[0];
  const std::string& key = args[name == "XGROUP" ? 2 : name == "XREADGROUP" ? args.size() - 2 : 1];
  if (name == "XADD") {
    Stream& stream = make(key, Type::kStream).stream;
    stream.entries[++stream.last] = args.back();
    return id_of(stream.last);
  }
  if (name == "XGROUP") {
    Stream& stream = make(key, Type::kStream).stream;
    if (stream.given.has_value()) throw Unfit("there is such a group");
    stream.given = 0;
    return kOk;
  }
  Value* value = find(key, Type::kStream);
  Stream none;
  Stream& stream = value == nullptr ? none : value->stream;
  if (name == "XREADGROUP") {
    if (!stream.given.has_value()) throw Unfit("no such group");
    const auto next = stream.entries.upper_bound(*stream.given);
    if (next == stream.entries.end()) return kNil;
    stream.given = next->first;
    stream.pending.insert(next->first);
    return listed({listed({key, listed({entry_in_words(next->first, next->second)})})});
  }
  if (name == "XLEN") return absl::StrCat(stream.entries.size());
  if (name == "XRANGE") {
    Args entries;
    for (const auto& [id, text] : stream.entries) entries.push_back(entry_in_words(id, text));
    return listed(entries);
  }
  if (name == "XTRIM") {
    const std::size_t before = stream.entries.size();
    while (stream.entries.size() > static_cast<std::size_t>(number(args[3])))
      stream.entries.erase(stream.entries.begin());
    return absl::StrCat(before - stream.entries.size());
  }
  if (name != "XACK" && name != "XDEL") throw no_such_command(args);
  const std::int64_t id = number(args.back().substr(2));
  return absl::StrCat(name == "XACK" ? stream.pending.erase(id) : stream.entries.erase(id));
}

}  // namespace kv::check
