#include <algorithm>
#include <utility>

#include "node/redis/generic/pick.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;

RedisReply sadd(Call& call) {
  if (call.key.view().is_other_than(KeyType::kSet)) return wrong_type();
  const bool is_new = call.key.view().type() == KeyType::kNone;
  std::int64_t added = 0;
  for (const std::string& member : members_in(call.args)) {
    const bool is_added = is_new || !call.key.set().contains(member);
    // Another region may have removed it already, and that must not undo this command.
    if (is_added || call.key.region() != 0) call.key.set().add(member);
    if (is_added) ++added;
  }
  return RedisReply::of(added);
}

// A key exists as long as it holds something, and its time goes with it.
void remove_members(Key& key, const std::vector<std::string>& members) {
  if (key.writes().must_clear_when_empty() && members.size() == key.set().names().size())
    return key.writes().clear_key();
  for (const std::string& member : members) key.set().remove(member);
}

RedisReply srem(Call& call) {
  if (call.key.view().is_other_than(KeyType::kSet)) return wrong_type();
  std::vector<std::string> members = members_in(call.args);
  std::erase_if(members,
                [&](const std::string& member) { return !call.key.set().contains(member); });
  if (!members.empty()) remove_members(call.key, members);
  return RedisReply::of(static_cast<std::int64_t>(members.size()));
}

RedisReply sismember(Call& call) {
  if (call.key.view().is_other_than(KeyType::kSet)) return wrong_type();
  return RedisReply::of(call.key.set().contains(call.args[2]) ? 1 : 0);
}

RedisReply smismember(Call& call) {
  if (call.key.view().is_other_than(KeyType::kSet)) return wrong_type();
  std::vector<RedisReply> answers;
  for (std::size_t i = 2; i < call.args.size(); ++i)
    answers.push_back(RedisReply::of(call.key.set().contains(call.args[i]) ? 1 : 0));
  return RedisReply::list(Kind::kArray, std::move(answers));
}

RedisReply smembers(Call& call) {
  return call.key.view().is_other_than(KeyType::kSet)
             ? wrong_type()
             : RedisReply::texts(Kind::kSet, call.key.set().members());
}

RedisReply scard(Call& call) {
  if (call.key.view().is_other_than(KeyType::kSet)) return wrong_type();
  return RedisReply::of(static_cast<std::int64_t>(call.key.set().names().size()));
}

RedisReply sscan(Call& call) {
  return call.key.view().is_other_than(KeyType::kSet) ? wrong_type()
                                                      : scanned(call, layout::kSetField);
}

// One member as a text or null if no number is given, else several.
RedisReply picked(Call& call, bool removes) {
  if (call.key.view().is_other_than(KeyType::kSet)) return wrong_type();
  if (call.args.size() > 3) return syntax_error();
  const bool is_one = call.args.size() == 2;
  const auto count = is_one ? std::optional<std::int64_t>(1) : to_number(call.args[2]);
  if (!count.has_value()) return not_a_number();
  if (removes && *count < 0)
    return RedisReply::error("ERR value is out of range, must be positive");
  const Order& members = call.key.set().names();
  const auto places = pick(*count, members.size(), call.rng);
  if (!places.has_value()) return out_of_range();
  std::vector<std::string> chosen;
  for (const std::size_t place : *places)
    chosen.push_back(call.key.elements().full_name(members.at(place).name));
  if (removes && !chosen.empty()) remove_members(call.key, chosen);
  if (!is_one) return RedisReply::texts(removes ? Kind::kSet : Kind::kArray, std::move(chosen));
  return chosen.empty() ? RedisReply{} : RedisReply::of(std::move(chosen.front()));
}
RedisReply spop(Call& call) { return picked(call, true); }
RedisReply srandmember(Call& call) { return picked(call, false); }

}  // namespace

std::vector<Command> set_commands() {
  return {
      {"SADD", -3, kWrite, sadd},
      {"SREM", -3, kWrite | kFreesSpace, srem},
      {"SISMEMBER", 3, kRead, sismember},
      {"SMISMEMBER", -3, kRead, smismember},
      {"SMEMBERS", 2, kRead | kReadsWholeKey, smembers},
      {"SCARD", 2, kRead, scard},
      {"SSCAN", -3, kRead, sscan},
      {"SPOP", -2, kWrite | kFreesSpace, spop},
      {"SRANDMEMBER", -2, kRead, srandmember},
  };
}

}  // namespace kv::redis
