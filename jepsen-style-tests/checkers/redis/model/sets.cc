// Sets.
#include <utility>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/checkers/redis/model/words.h"

namespace kv::check::model {
namespace {

// SSCAN asks for more than a set has.
std::string read_set(const Call& call) {
  const Words& args = call.args;
  const Items members = call.keys.copy_of(args[1], Type::kSet).items;
  if (args[0] == "SCARD") return absl::StrCat(members.size());
  if (args[0] == "SMEMBERS") return listed(names_of(members));
  if (args[0] == "SSCAN") return listed({"0", listed(names_of(members))});
  Words shown;
  for (std::size_t i = 2; i < args.size(); ++i) shown.push_back(one_if(members.contains(args[i])));
  return args[0] == "SISMEMBER" ? shown[0] : listed(shown);
}

std::string write_set(const Call& call) {
  const Words& args = call.args;
  Value value = call.keys.copy_of(args[1], Type::kSet);
  std::size_t changed = 0;
  for (std::size_t i = 2; i < args.size(); ++i) {
    if (args[0] == "SREM")
      changed += value.items.erase(args[i]);
    else if (value.items.emplace(args[i], "").second)
      ++changed;
  }
  call.keys.store(args[1], std::move(value));
  return absl::StrCat(changed);
}

std::string move_member(const Call& call) {
  const Words& args = call.args;
  if (!call.keys.copy_of(args[1], Type::kSet).items.contains(args[3])) return "0";
  write_set({call.keys, {"SADD", args[2], args[3]}});
  return write_set({call.keys, {"SREM", args[1], args[3]}});
}

std::string pick_members(const Call& call) {
  const Words& args = call.args;
  const Words chosen = picked(names_of(call.keys.copy_of(args[1], Type::kSet).items), call);
  if (args[0] == "SPOP")
    for (const std::string& member : chosen) write_set({call.keys, {"SREM", args[1], member}});
  if (args.size() > 2) return listed(chosen);
  return chosen.empty() ? kNil : chosen[0];
}

std::string combine_sets(const Call& call) {
  const Words& args = call.args;
  const std::string& name = args[0];
  const bool stores = name.ends_with("STORE");
  const std::size_t first = stores || name == "SINTERCARD" ? 2 : 1;
  Items members = call.keys.copy_of(args[first], Type::kSet).items;
  for (std::size_t i = first + 1; i < args.size(); ++i) {
    Items next = call.keys.copy_of(args[i], Type::kSet).items;
    if (name.starts_with("SUNION"))
      members.merge(next);
    else
      std::erase_if(members, [&](const auto& member) {
        return next.contains(member.first) == name.starts_with("SDIFF");
      });
  }
  if (stores) return call.keys.store(args[1], {.type = Type::kSet, .items = members});
  return name == "SINTERCARD" ? absl::StrCat(members.size()) : listed(names_of(members));
}

}  // namespace

std::vector<Family> set_commands() {
  return {{read_set, "SCARD SISMEMBER SMEMBERS SMISMEMBER SSCAN"},
          {write_set, "", "SADD SREM"},
          {move_member, "", "SMOVE"},
          {pick_members, "SRANDMEMBER", "SPOP"},
          {combine_sets, "SDIFF SINTER SINTERCARD SUNION", "SDIFFSTORE SINTERSTORE SUNIONSTORE"}};
}

}  // namespace kv::check::model
