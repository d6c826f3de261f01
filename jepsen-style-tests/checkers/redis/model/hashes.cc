// Hashes.
#include <utility>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/checkers/redis/model/words.h"

namespace kv::check::model {
namespace {

// HSCAN asks for more than a hash has.
std::string read_hash(const Call& call) {
  const Words& args = call.args;
  const std::string& name = args[0];
  Items fields = call.keys.copy_of(args[1], Type::kHash).items;
  if (name == "HLEN") return absl::StrCat(fields.size());
  if (name == "HEXISTS") return one_if(fields.contains(args[2]));
  if (name == "HSTRLEN") return absl::StrCat(fields[args[2]].size());
  if (name == "HRANDFIELD") return listed(picked(names_of(fields), call));
  Words shown;
  if (name == "HGET" || name == "HMGET") {
    for (std::size_t i = 2; i < args.size(); ++i)
      shown.push_back(fields.contains(args[i]) ? fields[args[i]] : kNil);
    return name == "HGET" ? shown[0] : listed(shown);
  }
  for (const auto& [field, text] : fields) {
    if (name != "HVALS") shown.push_back(field);
    if (name != "HKEYS") shown.push_back(text);
  }
  return name == "HSCAN" ? listed({"0", listed(shown)}) : listed(shown);
}

std::string write_hash(const Call& call) {
  const Words& args = call.args;
  const std::string& name = args[0];
  Value hash = call.keys.copy_of(args[1], Type::kHash);
  Items& fields = hash.items;
  const std::size_t before = fields.size();
  std::string answer;
  if (name.starts_with("HINCRBY")) {
    std::string& text = fields.try_emplace(args[2], "0").first->second;
    text = name == "HINCRBY" ? added(text, number(args[3])) : added_decimals(text, args[3]);
    answer = text;
  } else if (name == "HDEL") {
    for (std::size_t i = 2; i < args.size(); ++i) fields.erase(args[i]);
    answer = absl::StrCat(before - fields.size());
  } else {
    for (std::size_t i = 2; i < args.size(); i += 2)
      if (name != "HSETNX" || !fields.contains(args[i])) fields[args[i]] = args[i + 1];
    answer = name == "HMSET" ? kOk : absl::StrCat(fields.size() - before);
  }
  call.keys.store(args[1], std::move(hash));
  return answer;
}

}  // namespace

std::vector<Family> hash_commands() {
  return {{read_hash, "HEXISTS HGET HGETALL HKEYS HLEN HMGET HRANDFIELD HSCAN HSTRLEN HVALS"},
          {write_hash, "", "HDEL HINCRBY HINCRBYFLOAT HMSET HSET HSETNX"}};
}

}  // namespace kv::check::model
