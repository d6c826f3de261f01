#include "node/redis/generic/scan.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "node/base/hash.h"
#include "node/redis/glob.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

// A small collection is shown at once.
constexpr std::int64_t kLeast = 128;
constexpr std::int64_t kMost = 10'000;

constexpr std::size_t kBytesOfCursor = 144;  // beside its name
constexpr std::size_t kBytesOfLatestCursors = 512 * 1024;

std::uint64_t cursor_of_element(const std::string& name) {
  return std::max<std::uint64_t>(stable_hash(name) % kCursorLimit, 1);
}

// The name of an element by its cursor; none: it is not there any more.
std::optional<std::string> find(Call& call, char kind, std::uint64_t cursor) {
  if (auto known = call.cursors.use(cursor); known.has_value()) return known;
  const Order& order = call.key.orders().of(kind);
  constexpr std::size_t kNamesPerRead = 1024;
  for (std::size_t first = 0; first < order.size(); first += kNamesPerRead)
    for (Order::Element& each : order.in({first, std::min(first + kNamesPerRead, order.size())}))
      if (cursor_of_element(each.name) == cursor) return std::move(each.name);
  return std::nullopt;
}

}  // namespace

void ScanCursors::Latest::put(std::uint64_t cursor, std::string name) {
  take(cursor);
  bytes_ += name.size() + kBytesOfCursor;
  by_cursor_[cursor] = names_.emplace(names_.end(), cursor, std::move(name));
  while (bytes_ > kBytesOfLatestCursors) take(names_.front().first);
}

std::optional<std::string> ScanCursors::Latest::take(std::uint64_t cursor) {
  const auto it = by_cursor_.find(cursor);
  if (it == by_cursor_.end()) return std::nullopt;
  std::string name = std::move(it->second->second);
  bytes_ -= name.size() + kBytesOfCursor;
  names_.erase(it->second);
  by_cursor_.erase(it);
  return name;
}

void ScanCursors::keep(std::uint64_t cursor, std::string name) {
  unused_.put(cursor, std::move(name));
}

std::optional<std::string> ScanCursors::use(std::uint64_t cursor) {
  std::optional<std::string> name = unused_.take(cursor);
  if (!name.has_value()) name = used_.take(cursor);
  if (name.has_value()) used_.put(cursor, *name);
  return name;
}

RedisReply share_cursor(Call& call) {
  const auto cursor_at = [&](std::size_t i) {
    return static_cast<std::uint64_t>(to_number(call.args[i]).value_or(0));
  };
  std::optional<std::string> name = call.cursors.use(cursor_at(2));
  if (call.args.size() == 5) call.cursors.keep(cursor_at(3), call.args[4]);
  return name.has_value() ? RedisReply::of(*std::move(name)) : RedisReply{};
}

RedisReply read_scan_words(const Args& args, std::size_t first, bool takes_type, ScanWords& out) {
  for (std::size_t i = first; i < args.size(); i += 2) {
    if (i + 1 == args.size()) return syntax_error();
    if (is_word(args[i], "MATCH")) {
      out.pattern = args[i + 1];
    } else if (is_word(args[i], "COUNT")) {
      const auto count = to_number(args[i + 1]);
      if (!count.has_value()) return not_a_number();
      if (*count < 1) return syntax_error();
      out.count = *count;
    } else if (takes_type && is_word(args[i], "TYPE")) {
      out.type = args[i + 1];
    } else {
      return syntax_error();
    }
  }
  return {};
}

RedisReply scanned(Call& call, char kind) {
  ScanWords words;
  const auto cursor = to_number(call.args[2]);
  if (!cursor.has_value() || *cursor < 0) return RedisReply::error("ERR invalid cursor");
  if (RedisReply error = read_scan_words(call.args, 3, false, words); error.is_error())
    return error;
  std::string after;
  if (*cursor > 0) after = find(call, kind, static_cast<std::uint64_t>(*cursor)).value_or("");
  auto page = call.key.elements().page_after(
      kind, after, static_cast<std::size_t>(std::clamp(words.count, kLeast, kMost)));
  std::vector<RedisReply> found;
  for (auto& [name, value] : page.elements) {
    if (words.pattern.has_value() && !matches(*words.pattern, name)) continue;
    found.push_back(RedisReply::of(std::move(name)));
    if (kind == layout::kSortedField) value = from_score(to_score(value).value_or(0));
    if (kind != layout::kSetField) found.push_back(RedisReply::of(std::move(value)));
  }
  const std::uint64_t next = page.has_more ? cursor_of_element(page.last) : 0;
  if (page.has_more) call.cursors.keep(next, std::move(page.last));
  return scan_reply(next, std::move(found));
}

RedisReply scan_reply(std::uint64_t next, std::vector<RedisReply> found) {
  RedisReply reply = RedisReply::texts(RedisReply::Kind::kArray, {std::to_string(next)});
  reply.items.push_back(RedisReply::list(RedisReply::Kind::kArray, std::move(found)));
  return reply;
}

}  // namespace kv::redis
