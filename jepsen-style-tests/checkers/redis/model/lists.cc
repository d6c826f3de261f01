// Lists. A blocking command that times out is one that found nothing.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/checkers/redis/model/words.h"

namespace kv::check::model {
namespace {

std::string read_list(const Call& call) {
  const Words& args = call.args;
  const Words list = call.keys.copy_of(args[1], Type::kList).list;
  if (args[0] == "LLEN") return absl::StrCat(list.size());
  if (args[0] == "LRANGE") return listed(range_of(list, args[2], args[3]));
  if (args[0] == "LINDEX") {
    const auto index = static_cast<std::size_t>(number(args[2]));
    return index < list.size() ? list[index] : kNil;
  }
  const auto found = std::find(list.begin(), list.end(), args[2]);
  return found == list.end() ? kNil : absl::StrCat(found - list.begin());
}

// With ALPHA.
std::string sort_list(const Call& call) {
  const Words& args = call.args;
  Words list = call.keys.copy_of(args[1], Type::kList).list;
  std::sort(list.begin(), list.end());
  if (has_word(args, "DESC")) std::reverse(list.begin(), list.end());
  list = limited(list, args);
  return args[0] == "SORT_RO" ? listed(list)
                              : call.keys.store(args.back(), {.type = Type::kList, .list = list});
}

std::string edit_list(const Call& call) {
  const Words& args = call.args;
  const std::string& name = args[0];
  Value value = call.keys.copy_of(args[1], Type::kList);
  Words& list = value.list;
  std::string answer = kOk;
  if (name == "LREM") answer = absl::StrCat(std::erase(list, args[3]));
  if (name == "LTRIM") list = range_of(list, args[2], args[3]);
  if (name == "LSET") {
    if (list.empty()) throw Unfit("no such key");
    list[0] = args[3];
  }
  if (name == "LINSERT") {
    const auto pivot = std::find(list.begin(), list.end(), args[3]);
    if (pivot == list.end()) return list.empty() ? "0" : "-1";
    list.insert(args[2] == "BEFORE" ? pivot : pivot + 1, args[4]);
    answer = absl::StrCat(list.size());
  }
  call.keys.store(args[1], std::move(value));
  return answer;
}

std::string push(const Call& call) {
  const Words& args = call.args;
  Value value = call.keys.copy_of(args[1], Type::kList);
  if (value.list.empty() && args[0].ends_with('X')) return "0";
  for (std::size_t i = 2; i < args.size(); ++i)
    value.list.insert(args[0][0] == 'L' ? value.list.begin() : value.list.end(), args[i]);
  return call.keys.store(args[1], std::move(value));
}

Words take_elements(Keyspace& keys, const std::string& key, bool is_left, std::int64_t count) {
  Value value = keys.copy_of(key, Type::kList);
  Words taken;
  for (; count > 0 && !value.list.empty(); --count) {
    const auto element = is_left ? value.list.begin() : value.list.end() - 1;
    taken.push_back(*element);
    value.list.erase(element);
  }
  keys.store(key, std::move(value));
  return taken;
}

std::string pop(const Call& call) {
  const Words& args = call.args;
  const bool blocks = args[0][0] == 'B';
  const bool has_count = !blocks && args.size() > 2;
  const Words taken =
      take_elements(call.keys, args[1], args[0].ends_with("LPOP"), has_count ? number(args[2]) : 1);
  if (taken.empty()) return kNil;
  if (blocks) return listed({args[1], taken[0]});
  return has_count ? listed(taken) : taken[0];
}

// It ends with the side, COUNT and a number.
std::string pop_first_list(const Call& call) {
  const Words& args = call.args;
  for (std::size_t i = args[0] == "LMPOP" ? 2 : 3; i + 3 < args.size(); ++i) {
    const Words taken =
        take_elements(call.keys, args[i], has_word(args, "LEFT"), number(args.back()));
    if (!taken.empty()) return listed({args[i], listed(taken)});
  }
  return kNil;
}

std::string move_element(const Call& call) {
  const Words& args = call.args;
  if (call.keys.find(args[1], Type::kList) == nullptr) return kNil;
  call.keys.find(args[2], Type::kList);
  const bool has_sides = args[0].ends_with("LMOVE");
  std::string item = take_elements(call.keys, args[1], has_sides && args[3] == "LEFT", 1)[0];
  push({call.keys, {has_sides && args[4] == "RIGHT" ? "RPUSH" : "LPUSH", args[2], item}});
  return item;
}

}  // namespace

std::vector<Family> list_commands() {
  return {{read_list, "LINDEX LLEN LPOS LRANGE"},
          {sort_list, "SORT_RO", "SORT"},
          {edit_list, "", "LINSERT LREM LSET LTRIM"},
          {push, "", "LPUSH LPUSHX RPUSH RPUSHX"},
          {pop, "", "BLPOP BRPOP LPOP RPOP"},
          {pop_first_list, "", "BLMPOP LMPOP"},
          {move_element, "", "BLMOVE BRPOPLPUSH LMOVE RPOPLPUSH"}};
}

}  // namespace kv::check::model
