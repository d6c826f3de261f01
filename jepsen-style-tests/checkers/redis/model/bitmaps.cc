// Bitmaps and HyperLogLogs.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/checkers/redis/model/words.h"

namespace kv::check::model {
namespace {

std::string bytes_at(Keyspace& keys, const std::string& key) {
  const Value* value = keys.find(key, Type::kString);
  return value == nullptr ? std::string() : value->list[0];
}

bool bit_of(const std::string& bytes, std::size_t bit) {
  return bit / 8 < bytes.size() && (bytes[bit / 8] & 0x80 >> bit % 8) != 0;
}

void put_bit(std::string& bytes, std::size_t bit, bool is_set) {
  bytes.resize(std::max(bytes.size(), bit / 8 + 1));
  const int mask = 0x80 >> bit % 8;
  bytes[bit / 8] = static_cast<char>(is_set ? bytes[bit / 8] | mask : bytes[bit / 8] & ~mask);
}

std::string combine_bits(const Call& call) {
  const Words& args = call.args;
  const std::string a = bytes_at(call.keys, args[3]);
  const std::string b = bytes_at(call.keys, args.back());
  std::string bytes;
  for (std::size_t bit = 0; bit < 8 * std::max(a.size(), b.size()); ++bit) {
    const int ones = (bit_of(a, bit) ? 1 : 0) + (bit_of(b, bit) ? 1 : 0);
    const int wanted = args[1] == "AND" ? 2 : args[1] == "XOR" ? 1 : 0;
    put_bit(bytes, bit, args[1] == "OR" ? ones > 0 : ones == wanted);
  }
  call.keys.values.erase(args[2]);
  if (!bytes.empty()) call.keys.set(args[2], bytes);
  return absl::StrCat(bytes.size());
}

// BITPOS looks for a 1.
std::string about_bits(const Call& call) {
  const Words& args = call.args;
  std::string bytes = bytes_at(call.keys, args[1]);
  std::vector<std::size_t> ones;
  for (std::size_t bit = 0; bit < 8 * bytes.size(); ++bit)
    if (bit_of(bytes, bit)) ones.push_back(bit);
  if (args[0] == "BITCOUNT") return absl::StrCat(ones.size());
  if (args[0] == "BITPOS") return ones.empty() ? "-1" : absl::StrCat(ones[0]);
  const auto bit = static_cast<std::size_t>(number(args[2]));
  const bool was_set = bit_of(bytes, bit);
  if (args[0] == "SETBIT") {
    put_bit(bytes, bit, args[3] == "1");
    call.keys.set(args[1], bytes, call.keys.expires(args[1]));
  }
  return one_if(was_set);
}

// One GET, SET or INCRBY of an unsigned field, which wraps around.
std::string about_bit_field(const Call& call) {
  const Words& args = call.args;
  std::string bytes = bytes_at(call.keys, args[1]);
  const auto width = static_cast<std::size_t>(number(args[3].substr(1)));
  const auto first = static_cast<std::size_t>(number(args[4]));
  std::int64_t old = 0;
  for (std::size_t i = 0; i < width; ++i) old = 2 * old + (bit_of(bytes, first + i) ? 1 : 0);
  if (args[2] == "GET") return listed({absl::StrCat(old)});
  const std::int64_t field = (number(args[5]) + (args[2] == "SET" ? 0 : old)) % (1LL << width);
  for (std::size_t i = 0; i < width; ++i)
    put_bit(bytes, first + i, (field >> (width - 1 - i) & 1) != 0);
  call.keys.set(args[1], bytes, call.keys.expires(args[1]));
  return listed({absl::StrCat(args[2] == "SET" ? old : field)});
}

// Of so few elements the count is exact.
std::string about_hyperloglogs(const Call& call) {
  const Words& args = call.args;
  const std::string& name = args[0];
  Value all = call.keys.copy_of(args[1], Type::kHyperLogLog);
  const std::size_t before = all.items.size();
  for (std::size_t i = 2; i < args.size(); ++i)
    all.items.merge(name == "PFADD" ? Items{{args[i], ""}}
                                    : call.keys.copy_of(args[i], Type::kHyperLogLog).items);
  if (name == "PFCOUNT") return absl::StrCat(all.items.size());
  call.keys.values[args[1]] = all;
  return name == "PFADD" ? one_if(all.items.size() > before) : kOk;
}

}  // namespace

std::vector<Family> bitmap_commands() {
  return {{combine_bits, "", "BITOP"},
          {about_bits, "BITCOUNT BITPOS GETBIT", "SETBIT"},
          {about_bit_field, "BITFIELD_RO", "BITFIELD"},
          {about_hyperloglogs, "PFCOUNT", "PFADD PFMERGE"}};
}

}  // namespace kv::check::model
