// Sorted sets, whose scores are whole numbers. A blocking command that times out is one that found nothing.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/checkers/redis/model/words.h"

namespace kv::check::model {
namespace {

// The lowest score first.
Words ranked(const Items& scores) {
  Words members = names_of(scores);
  std::stable_sort(members.begin(), members.end(), [&](const std::string& a, const std::string& b) {
    return number(scores.at(a)) < number(scores.at(b));
  });
  return members;
}

Words with_scores(const Words& members, const Items& scores) {
  Words shown;
  for (const std::string& member : members) shown.insert(shown.end(), {member, scores.at(member)});
  return shown;
}

// Those between args[at] and args[at + 1], as the command's name or options say. Both bounds count; names have "[" before them.
Words members_in_range(const Items& scores, const Words& args, std::size_t at) {
  const std::string& name = args[0];
  const bool is_reversed = name.starts_with("ZREV") || has_word(args, "REV");
  const bool by_name = name.find("LEX") != std::string::npos || has_word(args, "BYLEX");
  const bool by_score = name.ends_with("BYSCORE") || name == "ZCOUNT" || has_word(args, "BYSCORE");
  Words members = ranked(scores);
  if (is_reversed) std::reverse(members.begin(), members.end());
  if (!by_name && !by_score) return range_of(members, args[at], args[at + 1]);
  const std::string& low = args[is_reversed ? at + 1 : at];
  const std::string& high = args[is_reversed ? at : at + 1];
  std::erase_if(members, [&](const std::string& member) {
    if (by_name)
      return (low != "-" && member < low.substr(1)) || (high != "+" && member > high.substr(1));
    const std::int64_t score = number(scores.at(member));
    return score < number(low) || (high != "+inf" && score > number(high));
  });
  return limited(members, args);
}

std::string about_range(const Call& call) {
  const Words& args = call.args;
  const std::string& name = args[0];
  const std::size_t from = name == "ZRANGESTORE" ? 2 : 1;
  Value value = call.keys.copy_of(args[from], Type::kSorted);
  const Words members = members_in_range(value.items, args, from + 1);
  if (name == "ZRANGESTORE") {
    std::erase_if(value.items, [&](const auto& item) { return !has_word(members, item.first); });
    return call.keys.store(args[1], {.type = Type::kSorted, .items = value.items});
  }
  if (name.starts_with("ZREM")) {
    for (const std::string& member : members) value.items.erase(member);
    call.keys.store(args[1], std::move(value));
    return absl::StrCat(members.size());
  }
  if (name.ends_with("COUNT")) return absl::StrCat(members.size());
  return listed(args.back() == "WITHSCORES" ? with_scores(members, value.items) : members);
}

// ZSCAN asks for more than a set has.
std::string read_sorted_set(const Call& call) {
  const Words& args = call.args;
  const std::string& name = args[0];
  const Items scores = call.keys.copy_of(args[1], Type::kSorted).items;
  if (name == "ZCARD") return absl::StrCat(scores.size());
  if (name == "ZSCAN") return listed({"0", listed(with_scores(names_of(scores), scores))});
  if (name == "ZRANDMEMBER") return listed(picked(names_of(scores), call));
  if (name.ends_with("RANK")) {
    const Words members = ranked(scores);
    const auto found = std::find(members.begin(), members.end(), args[2]);
    if (found == members.end()) return kNil;
    return absl::StrCat(name == "ZRANK" ? found - members.begin() : members.end() - found - 1);
  }
  Words shown;
  for (std::size_t i = 2; i < args.size(); ++i)
    shown.push_back(scores.contains(args[i]) ? scores.at(args[i]) : kNil);
  return name == "ZSCORE" ? shown[0] : listed(shown);
}

// With NX, XX or GT comes CH, and one member.
std::string add_if(Items& scores, const Words& args) {
  const auto old = scores.find(args[5]);
  if (old == scores.end() ? args[2] == "XX"
                          : args[2] == "NX" || old->second == args[4] ||
                                (args[2] == "GT" && number(args[4]) < number(old->second)))
    return "0";
  scores[args[5]] = args[4];
  return "1";
}

std::string write_sorted_set(const Call& call) {
  const Words& args = call.args;
  Value value = call.keys.copy_of(args[1], Type::kSorted);
  Items& scores = value.items;
  const std::size_t before = scores.size();
  std::string answer;
  if (args[0] == "ZINCRBY") {
    std::string& score = scores.try_emplace(args[3], "0").first->second;
    answer = score = added(score, number(args[2]));
  } else if (args[0] == "ZREM") {
    for (std::size_t i = 2; i < args.size(); ++i) scores.erase(args[i]);
    answer = absl::StrCat(before - scores.size());
  } else if (has_word(args, "CH")) {
    answer = add_if(scores, args);
  } else {
    for (std::size_t i = 2; i < args.size(); i += 2) scores[args[i + 1]] = args[i];
    answer = absl::StrCat(scores.size() - before);
  }
  call.keys.store(args[1], std::move(value));
  return answer;
}

// Members and scores.
Words take_members(Keyspace& keys, const std::string& key, bool lowest, const std::string& count) {
  Value value = keys.copy_of(key, Type::kSorted);
  Words members = ranked(value.items);
  if (!lowest) std::reverse(members.begin(), members.end());
  members = range_of(members, "0", added(count, -1));
  Words taken = with_scores(members, value.items);
  for (const std::string& member : members) value.items.erase(member);
  keys.store(key, std::move(value));
  return taken;
}

std::string pop_members(const Call& call) {
  const Words& args = call.args;
  const bool blocks = args[0][0] == 'B';
  const Words taken = take_members(call.keys, args[1], args[0].ends_with("MIN"),
                                   !blocks && args.size() > 2 ? args[2] : "1");
  if (!blocks) return listed(taken);
  return taken.empty() ? kNil : listed({args[1], taken[0], taken[1]});
}

// It ends with MIN or MAX.
std::string pop_first_sorted_set(const Call& call) {
  const Words& args = call.args;
  for (std::size_t i = args[0] == "ZMPOP" ? 2 : 3; i + 1 < args.size(); ++i) {
    const Words taken = take_members(call.keys, args[i], args.back() == "MIN", "1");
    if (!taken.empty()) return listed({args[i], listed({listed(taken)})});
  }
  return kNil;
}

// Of two keys. Only reads add scores up; others come with AGGREGATE MAX.
std::string combine_sorted_sets(const Call& call) {
  const Words& args = call.args;
  const std::string& name = args[0];
  const bool stores = name.ends_with("STORE");
  Items scores = call.keys.copy_of(args[stores ? 3 : 2], Type::kSorted).items;
  const Items second = call.keys.copy_of(args[stores ? 4 : 3], Type::kSorted).items;
  for (auto& [member, score] : scores) {
    if (!second.contains(member)) continue;
    const std::int64_t other = number(second.at(member));
    score = stores ? absl::StrCat(std::max(number(score), other)) : added(score, other);
  }
  if (name.starts_with("ZUNION"))
    scores.insert(second.begin(), second.end());
  else
    std::erase_if(scores, [&](const auto& member) {
      return second.contains(member.first) == name.starts_with("ZDIFF");
    });
  if (stores) return call.keys.store(args[1], {.type = Type::kSorted, .items = scores});
  return name == "ZINTERCARD" ? absl::StrCat(scores.size())
                              : listed(with_scores(ranked(scores), scores));
}

}  // namespace

std::vector<Family> sorted_set_commands() {
  return {{about_range,
           "ZCOUNT ZLEXCOUNT ZRANGE ZRANGEBYLEX ZRANGEBYSCORE ZREVRANGE ZREVRANGEBYLEX "
           "ZREVRANGEBYSCORE",
           "ZRANGESTORE ZREMRANGEBYLEX ZREMRANGEBYRANK ZREMRANGEBYSCORE"},
          {read_sorted_set, "ZCARD ZMSCORE ZRANDMEMBER ZRANK ZREVRANK ZSCAN ZSCORE"},
          {write_sorted_set, "", "ZADD ZINCRBY ZREM"},
          {pop_members, "", "BZPOPMAX BZPOPMIN ZPOPMAX ZPOPMIN"},
          {pop_first_sorted_set, "", "BZMPOP ZMPOP"},
          {combine_sorted_sets, "ZDIFF ZINTER ZINTERCARD ZUNION",
           "ZDIFFSTORE ZINTERSTORE ZUNIONSTORE"}};
}

}  // namespace kv::check::model
