#include "node/redis/exec.h"

#include <cstddef>
#include <string_view>

#include "node/redis/database/all_keys.h"
#include "node/redis/generic/key_info.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

// It stands where older nodes expect the number of watched keys.
constexpr std::string_view kExtendedMark = "extended";

}  // namespace

bool is_extended_part(const Args& command) {
  return is_about_all(command) || is_key_info(command) ||
         (command.front() == kListKeys && command.size() == 4);
}

bool is_extended_exec(const Args& args) {
  return args.size() > 2 && args[2] == kExtendedMark && args.front() == kExec;
}

Args encode(const Exec& exec) {
  const Args& first = exec.commands.front();
  Args args{kExec, first.size() > 1 ? routing_key(first) : "", std::to_string(exec.watched.size())};
  if (exec.is_extended) args.emplace(args.begin() + 2, kExtendedMark);
  for (const auto& [key, digest] : exec.watched) {
    args.push_back(key);
    args.push_back(digest);
  }
  for (const Args& command : exec.commands) {
    args.push_back(std::to_string(command.size()));
    args.insert(args.end(), command.begin(), command.end());
  }
  return args;
}

std::optional<Exec> decode(const Args& args) {
  Exec exec;
  exec.is_extended = is_extended_exec(args);
  std::size_t at = exec.is_extended ? 3 : 2;
  // How many of so many items each come next, none if they are not there.
  const auto take_count = [&](std::size_t items) -> std::optional<std::size_t> {
    const auto count = at < args.size() ? to_number(args[at++]) : std::nullopt;
    if (!count.has_value() || *count < 0) return std::nullopt;
    const auto wanted = static_cast<std::size_t>(*count);
    return wanted > (args.size() - at) / items ? std::nullopt : std::optional(wanted);
  };
  const auto watched = take_count(2);
  if (!watched.has_value()) return std::nullopt;
  for (std::size_t i = 0; i < *watched; ++i, at += 2)
    exec.watched.emplace_back(args[at], args[at + 1]);
  while (at < args.size()) {
    const auto size = take_count(1);
    if (!size.has_value() || *size == 0) return std::nullopt;
    const auto begin = args.begin() + static_cast<std::ptrdiff_t>(at);
    exec.commands.emplace_back(begin, begin + static_cast<std::ptrdiff_t>(*size));
    if (*size == 1 && !(exec.is_extended && is_about_all(exec.commands.back())))
      return std::nullopt;
    at += *size;
  }
  return exec;
}

}  // namespace kv::redis
