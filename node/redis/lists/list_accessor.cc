#include "node/redis/lists/list_accessor.h"

#include <optional>
#include <string_view>
#include <utility>

#include "node/base/limits.h"

namespace kv::redis {

std::string ListAccessor::get(const std::string& position) {
  return view_.value(view_.leaf_at(element_place(position).path, PolicyKind::kRegister))
      .value_or("");
}

std::vector<RedisReply> ListAccessor::values_in(Order::Span span) {
  std::vector<RedisReply> values;
  if (!elements_.fits_in_turn(span.size()) || span.size() == 0 || view_.may_hide_many()) {
    for (auto& [position, value] : elements_.in_span(span, layout::kListField))
      values.push_back(RedisReply::of(std::move(value)));
    return values;
  }
  const Order& order = positions();
  if (!view_.status().ok()) return values;
  elements_.charge(span.size());
  values.reserve(span.size());
  elements_.visit_list(order.at(span.first).name, [&](std::string_view, std::string_view value) {
    RedisReply& reply = values.emplace_back();
    reply.kind = RedisReply::Kind::kText;
    reply.text = value;
    return values.size() < span.size();
  });
  return values;
}

void ListAccessor::put(const std::string& position, std::string value) {
  writes_.check_size("element", value.size(), kMaxValueBytes);
  writes_.check_size("position", position.size(), kMaxFieldBytes);
  writes_.put(view_.leaf_at(element_place(position).path, PolicyKind::kRegister), std::move(value));
}

void ListAccessor::remove(const std::string& position) {
  writes_.put(view_.leaf_at(element_place(position).path, PolicyKind::kRegister), std::nullopt);
}

void ListAccessor::reserve(const std::string& position, std::int64_t ms) {
  orders_.shared().reserve(list_element_key(view_, position), WallMs{view_.now().ms + ms});
}

bool ListAccessor::is_reserved(const std::string& position) const {
  return orders_.shared().has_reserved() &&
         orders_.shared().is_reserved(list_element_key(view_, position), view_.now());
}

}  // namespace kv::redis
