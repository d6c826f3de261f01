#include "node/redis/key/element_reader.h"

#include <algorithm>
#include <iterator>
#include <string_view>

#include "node/redis/key/leaves.h"
#include "node/redis/key/names.h"
#include "proto/shared/fixed_point.h"

namespace kv::redis {
namespace {

// Returns the elements whose names follow `after`, sorted by name. If more than `count` exist, the
// result has more than `count` too.
std::vector<Order::Element> names_after(const Order& all, char kind, const std::string& after,
                                        std::size_t count) {
  const bool has_scores =
      kind == layout::kSortedField || (all.size() > 0 && all.at(all.size() - 1).score != 0);
  if (!has_scores) {
    const std::size_t first = after.empty() ? 0 : all.count_before(0, storage::next_key(after));
    return all.in({first, all.size() - first > count ? first + count + 1 : all.size()});
  }
  std::vector<Order::Element> next = all.in({0, all.size()});
  std::erase_if(next, [&](const Order::Element& each) { return each.name <= after; });
  std::sort(next.begin(), next.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
  return next;
}

}  // namespace

std::string ElementReader::full_name(std::string stored) {
  if (!is_shortened(stored)) return stored;
  return view_.value(view_.leaf_at(name_leaf(stored))).value_or(stored);
}

std::vector<Order::Element> ElementReader::with_full_names(std::vector<Order::Element> elements) {
  for (Order::Element& each : elements) each.name = full_name(std::move(each.name));
  return elements;
}

NamedValues ElementReader::all(char kind, FieldExpiries* expiries) {
  if (partial_ == nullptr) {
    ElementPage whole = page_after(kind, "", kNoLimit);
    if (expiries != nullptr) *expiries = std::move(whole.expiries);
    return std::move(whole.elements);
  }
  // Start over if the key has expired or was deleted since the last turn.
  if (view_.is_expired() || partial_->hidden != view_.hidden())
    *partial_ = {.hidden = view_.hidden()};
  ElementPage page = page_after(kind, partial_->last, orders_.shared().left());
  if (!view_.status().ok()) return {};
  orders_.shared().spend(page.has_more ? orders_.shared().left() : page.elements.size());
  if (expiries != nullptr)
    for (const auto& [place, ms] : page.expiries)
      partial_->expiries.emplace_back(partial_->elements.size() + place, ms);
  std::move(page.elements.begin(), page.elements.end(), std::back_inserter(partial_->elements));
  partial_->last = std::move(page.last);
  if (page.has_more) orders_.defer();
  if (!view_.status().ok()) return {};
  partial_->last.clear();
  if (expiries != nullptr) *expiries = std::exchange(partial_->expiries, {});
  return std::exchange(partial_->elements, {});
}

ElementPage ElementReader::page_after(char kind, const std::string& after, std::size_t count) {
  ElementPage page;
  if (view_.is_expired()) return page;
  std::size_t found = 0;
  const auto add = [&](std::string name, std::string value, std::int64_t expires_ms) {
    if (found++ == count) {
      page.has_more = true;
      return false;
    }
    page.last = name;
    if (view_.has_expired(expires_ms)) return true;
    if (expires_ms != 0) page.expiries.emplace_back(page.elements.size(), expires_ms);
    page.elements.emplace_back(full_name(std::move(name)), std::move(value));
    return true;
  };
  // The order saves stepping over the hidden leaves.
  if (kind != layout::kStreamField && view_.may_hide_many() &&
      orders_.of(kind).size() <= kMaxElementLookups) {
    for (Order::Element& each : names_after(orders_.of(kind), kind, after, count)) {
      std::string value =
          kind == layout::kSetField
              ? ""
              : read_value(view_, {{layout::field_of(kind), each.name}}).value_or("");
      const auto expires_ms =
          static_cast<std::int64_t>(kind == layout::kHashField ? each.score : 0);
      if (!add(std::move(each.name), std::move(value), expires_ms)) break;
    }
    return page;
  }
  storage::KeyRange range = view_.leaves_under({layout::field_of(kind)});
  if (!after.empty()) range.from = leaves_of_element(view_, kind, after).end;
  if (kind == layout::kSetField)
    view_.visit_values(range, [&](std::string_view name, std::string_view) {
      auto leaf = storage::leaf_named(name);
      return !leaf.has_value() || add(std::move(leaf->element), "", 0);
    });
  else
    view_.visit_elements(range, [&](KeyView::Element& each) {
      return add(std::move(each.name), *with_increments(std::move(each.assigned), each.increment),
                 each.expires_ms);
    });
  return page;
}

NamedValues ElementReader::in_span(Order::Span span, char kind) {
  const Order& order = orders_.of(kind);
  if (!view_.status().ok()) return {};
  NamedValues whole;
  auto& elements = partial_ == nullptr ? whole : partial_->elements;
  // Another node may have changed the list since the last turn. The read then starts over and
  // finishes in this turn, since it might otherwise never end.
  const std::size_t known = elements.size();
  const bool has_changed =
      known > span.size() ||
      (known > 0 && order.at(span.first + known - 1).name != elements.back().first);
  if (has_changed) elements.clear();
  const std::size_t from = span.first + elements.size();
  const std::size_t end = partial_ == nullptr || has_changed
                              ? span.end
                              : std::min(span.end, from + orders_.shared().left());
  charge(end - from);
  const std::size_t wanted = elements.size() + end - from;
  if (kind == layout::kListField && from < end && !view_.may_hide_many()) {
    elements.reserve(partial_ == nullptr || end == span.end ? wanted : 0);
    visit_list(order.at(from).name, [&](std::string_view leaf, std::string_view value) {
      if (auto name = layout::element_of(leaf); name.has_value())
        elements.emplace_back(*std::move(name), value);
      return elements.size() < wanted;
    });
  } else {
    // Looking up each element saves stepping over hidden leaves.
    const std::string field =
        layout::field_of(kind == layout::kListField ? kind : layout::kStreamField);
    for (Order::Element& each : order.in({from, end})) {
      std::string value =
          view_.value(view_.leaf_at({field, each.name}, PolicyKind::kRegister)).value_or("");
      elements.emplace_back(std::move(each.name), std::move(value));
    }
  }
  if (end < span.end && view_.status().ok()) orders_.defer();
  if (!view_.status().ok()) return {};
  return std::exchange(elements, {});
}

ElementPage ElementReader::in_range(const std::string& prefix, const std::string& from,
                                    const std::string& end, std::size_t count, bool with_values) {
  constexpr std::size_t kItemsAtOnce = 256;
  ElementPage page;
  if (view_.is_expired() || from >= end) return page;
  const bool is_large = partial_ != nullptr && count > kItemsAtOnce;
  if (is_large && partial_->hidden != view_.hidden()) *partial_ = {.hidden = view_.hidden()};
  if (is_large) page.elements = std::exchange(partial_->elements, {});
  const std::size_t most = is_large ? page.elements.size() + std::min(count - page.elements.size(),
                                                                      orders_.shared().left())
                                    : count;
  const std::size_t before = page.elements.size();
  // Names contain no zero bytes, so appending \1 gives the least name after the last one.
  const std::string next = before == 0 ? from : page.elements.back().first + "\1";
  view_.visit_values({prefix + next, prefix + end},
                     [&](std::string_view leaf, std::string_view value) {
                       page.has_more = page.elements.size() == most;
                       if (page.has_more) return false;
                       if (auto name = layout::element_of(leaf); name.has_value())
                         page.elements.emplace_back(*std::move(name), with_values ? value : "");
                       return true;
                     });
  if (!is_large) return page;
  orders_.shared().spend(page.elements.size() - before);
  if (!page.has_more || page.elements.size() == count) return page;
  partial_->elements = std::move(page.elements);
  orders_.defer();
  return {};
}

bool ElementReader::fits_in_turn(std::size_t count) const {
  return partial_ == nullptr || (partial_->elements.empty() && count <= orders_.shared().left());
}

void ElementReader::charge(std::size_t count) {
  if (partial_ != nullptr) orders_.shared().spend(count);
}

void ElementReader::visit_list(const std::string& position, CachedKey::Visitor visit) {
  view_.visit_values({list_element_key(view_, position), storage::prefix_end(layout::ordered_prefix(
                                                             view_.prefix(), layout::kListField))},
                     visit);
}

}  // namespace kv::redis
