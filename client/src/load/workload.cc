#include "client/src/load/workload.h"

#include <map>

namespace kv::client::load {

absl::string_view name_of(Kind kind) {
  constexpr std::array<absl::string_view, kKinds> kNames = {"get", "put", "insert", "scan",
                                                            "read_modify_write"};
  return kNames[static_cast<std::size_t>(kind)];
}

std::optional<Mix> mix_of(absl::string_view workload) {
  //                                     get put ins scan rmw
  static const std::map<absl::string_view, Mix> kMixes = {
      {"put", {.percent = {0, 100, 0, 0, 0}, .keys = Keys::kUniform}},
      {"get", {.percent = {100, 0, 0, 0, 0}, .keys = Keys::kUniform}},
      {"mixed", {.percent = {50, 50, 0, 0, 0}, .keys = Keys::kUniform}},
      {"group", {.percent = {0, 0, 0, 100, 0}, .keys = Keys::kUniform, .is_grouped = true}},
      {"a", {.percent = {50, 50, 0, 0, 0}, .keys = Keys::kZipfian}},
      {"b", {.percent = {95, 5, 0, 0, 0}, .keys = Keys::kZipfian}},
      {"c", {.percent = {100, 0, 0, 0, 0}, .keys = Keys::kZipfian}},
      {"d", {.percent = {95, 0, 5, 0, 0}, .keys = Keys::kLatest}},
      {"e", {.percent = {0, 0, 5, 95, 0}, .keys = Keys::kZipfian}},
      {"f", {.percent = {50, 0, 0, 0, 50}, .keys = Keys::kZipfian}}};
  const auto found = kMixes.find(workload);
  return found == kMixes.end() ? std::nullopt : std::optional(found->second);
}

Operation Workload::next(Random& random) {
  constexpr std::uint32_t kMaxScan = 100;
  constexpr std::uint32_t kGroupScan = 10;
  int draw = std::uniform_int_distribution<int>(0, 99)(random);
  std::size_t kind = 0;
  while (draw >= mix_.percent[kind]) draw -= mix_.percent[kind++];
  Operation operation{.kind = static_cast<Kind>(kind)};
  if (operation.kind == Kind::kInsert) {
    operation.record = next_.fetch_add(1, std::memory_order_relaxed);
    return operation;
  }
  operation.record = keys_(random, records());
  if (operation.kind == Kind::kScan)
    operation.length = mix_.is_grouped
                           ? kGroupScan
                           : std::uniform_int_distribution<std::uint32_t>(1, kMaxScan)(random);
  return operation;
}

void write_key(std::uint64_t record, std::string& key) {
  key.assign("user000000000000");
  for (std::size_t i = kKeyBytes; record > 0; record /= 10)
    key[--i] = static_cast<char>('0' + record % 10);
}

void write_grouped_key(std::uint64_t record, std::string& key) {
  write_key(record, key);
  key.insert(kKeyBytes - 2, kGroupSeparator);
  key.erase(key.find('0'), 1);
}

std::string group_prefix(std::uint64_t record) {
  std::string key;
  write_grouped_key(record, key);
  return key.substr(0, key.find(kGroupSeparator) + 1);
}

}  // namespace kv::client::load
