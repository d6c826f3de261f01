#include "jepsen-style-tests/checkers/redis/model/keyspace.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/checkers/redis/model/words.h"

namespace kv::check::model {

Value* Keyspace::find(const std::string& key, Type type) {
  const auto value = values.find(key);
  if (value == values.end()) return nullptr;
  if (value->second.type != type) throw Unfit("another type");
  return &value->second;
}

Value& Keyspace::make(const std::string& key, Type type) {
  Value* there = find(key, type);
  return there != nullptr ? *there : values.emplace(key, Value{.type = type}).first->second;
}

Value Keyspace::copy_of(const std::string& key, Type type) {
  const Value* there = find(key, type);
  return there != nullptr ? *there : Value{.type = type};
}

void Keyspace::set(const std::string& key, const std::string& text, std::optional<Moment> end) {
  values[key] = {.list = {text}, .expires = end};
}

std::string Keyspace::store(const std::string& key, Value value) {
  const std::size_t size = value.list.size() + value.items.size();
  values[key] = std::move(value);
  if (size == 0) values.erase(key);
  return absl::StrCat(size);
}

std::optional<Moment> Keyspace::expires(const std::string& key) const {
  const auto value = values.find(key);
  return value == values.end() ? std::nullopt : value->second.expires;
}

void Keyspace::expire(const std::string& key, std::string_view option, const std::string& time,
                      Moment now) {
  const std::int64_t ms = number(time) * (option.starts_with('P') ? 1 : 1000);
  if (!option.ends_with("AT"))
    values.at(key).expires = Moment{now.from_ms + ms, now.to_ms + ms};
  else if (ms > kLatestTodayMs)
    values.at(key).expires = Moment{ms, ms};
  else
    values.erase(key);
}

}  // namespace kv::check::model
