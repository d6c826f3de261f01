#include "node/redis/key/order.h"

#include <algorithm>

namespace kv::redis {

Order::Span span_of(std::int64_t first, std::int64_t last, std::size_t size) {
  const auto count = static_cast<std::int64_t>(size);
  const auto place = [count](std::int64_t at) { return at < 0 ? at + count : at; };
  const std::int64_t begin = std::max<std::int64_t>(place(first), 0);
  const std::int64_t end = std::min(place(last), count - 1) + 1;
  if (begin >= end) return {};
  return {static_cast<std::size_t>(begin), static_cast<std::size_t>(end)};
}

bool Orders::is_reserved(const std::string& storage_key, WallMs now) {
  std::erase_if(reserved_, [&](const auto& each) { return each.second.ms <= now.ms; });
  return reserved_.contains(storage_key);
}

}  // namespace kv::redis
