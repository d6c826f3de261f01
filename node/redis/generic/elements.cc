// What the collections of a key hold.
#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/redis/key/key.h"
#include "node/redis/key/names.h"
#include "node/redis/table/arguments.h"
#include "node/storage/field_times.h"

namespace kv::redis {

void Key::visit_fields(const storage::KeyRange& range, VisitField visit) {
  std::optional<std::pair<std::string, std::string>> last;
  bool was_added = false;  // what was added to a field comes before what was set
  bool goes_on = true;
  std::int64_t expires_ms = 0;  // of the last one
  const auto give = [&] {
    if (last.has_value() && goes_on)
      goes_on =
          visit(std::move(last->first), std::move(last->second), std::exchange(expires_ms, 0));
  };
  Key::visit(range, [&](std::string_view leaf, std::string_view value) {
    if (storage::is_field_time_name(leaf) && last.has_value() &&
        element_of(storage::field_value_beside(leaf, PolicyKind::kRegister)) == last->first)
      expires_ms = field_expiry(leaf);
    std::optional<std::string> name = element_of(leaf);
    if (!name.has_value()) return true;
    if (was_added && last->first == *name) {
      last->second = *joined(std::string(value), last->second);
    } else {
      give();
      last.emplace(*std::move(name), value);
    }
    was_added = policy_named(leaf) == PolicyKind::kCounter;
    return goes_on;
  });
  give();
}

std::string Key::whole_name(std::string stored) {
  if (!is_shortened(stored)) return stored;
  return shown(name_leaf(stored)).value_or(stored);
}

std::vector<Order::Element> Key::named(std::vector<Order::Element> members) {
  for (Order::Element& member : members) member.name = whole_name(std::move(member.name));
  return members;
}

std::vector<std::pair<std::string, std::string>> Key::fields(char kind, Expiries* expiries) {
  if (gathered_ == nullptr) {
    ElementPage all = elements_after(kind, "", kAll);
    if (expiries != nullptr) *expiries = std::move(all.expiries);
    return std::move(all.elements);
  }
  // What there was has gone since the last turn.
  if (is_expired() || gathered_->ended != ended()) *gathered_ = {{}, "", ended()};
  ElementPage page = elements_after(kind, gathered_->last, orders_->left());
  if (!status_.ok()) return {};
  orders_->spend(page.has_more ? orders_->left() : page.elements.size());
  if (expiries != nullptr)
    for (const auto& [place, ms] : page.expiries)
      gathered_->expiries.emplace_back(gathered_->fields.size() + place, ms);
  std::move(page.elements.begin(), page.elements.end(), std::back_inserter(gathered_->fields));
  gathered_->last = std::move(page.last);
  if (page.has_more) put_off();
  if (!status_.ok()) return {};
  gathered_->last.clear();
  if (expiries != nullptr) *expiries = std::exchange(gathered_->expiries, {});
  return std::exchange(gathered_->fields, {});
}

// What all leaves of the kind begin with.
std::string Key::prefix_of(char kind) const { return storage::ordered_prefix(prefix_, kind); }

std::size_t Key::size() {
  const auto* const kind = std::find_if(kCollections.begin(), kCollections.end(),
                                        [&](const auto& each) { return each.second == type(); });
  if (kind == kCollections.end()) return 0;
  return order(type() == Type::kStream ? storage::kStreamEntries : kind->first).size();
}

bool Key::is_in_memory(char kind) const {
  return Orders::has(replica_.residents(), {replica_.partition(), prefix_}, kind);
}

// Of a large key that was deleted, where many leaves may come before the first that is there.
bool Key::has_any(char kind) {
  if (kind == storage::kHashField) return has_live_field("");
  if (kind != storage::kStreamField) return order(kind).size() > 0;
  return has_summary() || order(storage::kStreamEntries).size() > 0 ||
         order(storage::kStreamGroups).size() > 0;
}

const Order& Key::order(char kind) {
  static const Order kEmpty;
  if (is_expired() || !status_.ok()) return kEmpty;
  const auto some = [&](Order& into, const std::string& from, std::size_t& left) {
    return read_some(kind, into, from.empty() ? prefix_of(kind) : from, left);
  };
  const auto again = [&](Order& into, std::string_view leaf) { read_again(kind, into, leaf); };
  const Residents::Name key{replica_.partition(), prefix_};
  const Order* order =
      orders_->current({replica_.residents(), key, kind, some, again}, indexes_, at_once_);
  if (order != nullptr && status_.ok()) return *order;
  if (!status_.ok()) replica_.residents().lose_indexes(key);
  if (status_.ok()) put_off();
  return kEmpty;
}

void Key::put_off() {
  is_being_read_ = true;
  status_ = absl::UnavailableError("the key is large and has yet to be read");
}

std::optional<std::string> Key::read_some(char kind, Order& order, const std::string& from,
                                          std::size_t& left) {
  std::optional<std::string> next;
  std::size_t bytes = 0;
  std::string made;
  std::pair<std::string, std::string> added;  // a member, and what was added to its score
  const auto add = [&](std::string_view leaf, std::string_view record) {
    const PolicyKind policy = policy_named(leaf);
    std::optional<std::string> name = element_of(leaf);
    // What was set stays with what was added, which comes before it.
    if (bytes > 0 && (left == 0 || bytes >= kBytesAtOnce) && name != added.first) {
      next = storage_key({leaf, policy});
      return false;
    }
    left -= std::min<std::size_t>(left, 1);
    bytes += leaf.size() + record.size();
    const auto value = shown_in(policy, record, made);
    if (!value.has_value()) return status_.ok();
    if (storage::is_field_time_name(leaf)) read_again(kind, order, leaf);
    if (kind == storage::kSetField) name = storage::leaf_named(leaf).value().element;
    if (!name.has_value()) return true;
    if (kind != storage::kSortedField) {
      order.put(*name, 0);
      return true;
    }
    std::optional<std::string> whole(value);
    if (policy == PolicyKind::kCounter)
      added = {*name, *whole};
    else if (added.first == *name)
      whole = joined(std::move(whole), added.second);
    if (const auto score = to_score(whole.value_or("")); score.has_value())
      order.put(*name, *score);
    return true;
  };
  visit_records({from, storage::prefix_end(prefix_of(kind))}, add);
  return status_.ok() ? next : std::nullopt;
}

void Key::read_again(char kind, Order& order, std::string_view changed) {
  auto leaf = storage::leaf_named(changed);
  if (leaf.has_value() && storage::is_field_time_name(changed)) leaf->path.pop_back();
  if (!leaf.has_value() || leaf->path.size() > 2) return;
  if (kind == storage::kSetField)
    return is_shown(leaf_at(*leaf)) ? order.put(leaf->element, 0) : order.erase(leaf->element);
  if (leaf->path.size() < 2) return;
  const std::string& name = leaf->path[1];
  std::optional<double> score;
  if (kind == storage::kSortedField)
    score = to_score(value({leaf->path}).value_or(""));
  else if (is_shown(leaf_at(leaf->path, PolicyKind::kRegister)) ||
           is_shown(leaf_at(leaf->path, PolicyKind::kCounter)))
    score = kind == storage::kHashField
                ? static_cast<double>(field_expiry(field_time_leaf({leaf->path}).name))
                : 0;
  score.has_value() ? order.put(name, *score) : order.erase(name);
}

std::string Key::element(const std::string& position) {
  return shown(leaf_at(element_place(position).path, PolicyKind::kRegister)).value_or("");
}

std::vector<std::pair<std::string, std::string>> Key::elements_in(Order::Span span, char kind) {
  const Order& order = Key::order(kind);
  if (!status_.ok()) return {};
  Gathered whole;
  auto& elements = gathered_ == nullptr ? whole.fields : gathered_->fields;
  // Another node may have changed the list since the last turn. Then all is read at once, or it might never end.
  const std::size_t known = elements.size();
  const bool has_changed =
      known > span.size() ||
      (known > 0 && order.at(span.first + known - 1).name != elements.back().first);
  if (has_changed) elements.clear();
  const std::size_t from = span.first + elements.size();
  const std::size_t end =
      gathered_ == nullptr || has_changed ? span.end : std::min(span.end, from + orders_->left());
  if (gathered_ != nullptr) orders_->spend(end - from);
  const std::size_t wanted = elements.size() + end - from;
  if (kind == storage::kListField && from < end && !may_hide_many()) {
    elements.reserve(gathered_ == nullptr || end == span.end ? wanted : 0);
    visit_elements(order.at(from).name, [&](std::string_view leaf, std::string_view value) {
      if (auto name = element_of(leaf); name.has_value())
        elements.emplace_back(*std::move(name), value);
      return elements.size() < wanted;
    });
  } else {  // between those that are shown there may be many that are not
    for (Order::Element& each : order.in({from, end})) {
      std::string value =
          kind == storage::kListField ? element(each.name) : part(each.name).value_or("");
      elements.emplace_back(std::move(each.name), std::move(value));
    }
  }
  if (end < span.end && status_.ok()) put_off();
  if (!status_.ok()) return {};
  return std::exchange(elements, {});
}

void Key::visit_elements(const std::string& first, ResidentKey::Visitor visit) {
  Key::visit({element_key(first), storage::prefix_end(prefix_of(storage::kListField))}, visit);
}

std::vector<RedisReply> Key::values_in(Order::Span span) {
  std::vector<RedisReply> values;
  const bool takes_turns =
      gathered_ != nullptr && (!gathered_->fields.empty() || span.size() > orders_->left());
  if (takes_turns || span.size() == 0 || may_hide_many()) {
    for (auto& [position, value] : elements_in(span))
      values.push_back(RedisReply::of(std::move(value)));
    return values;
  }
  const Order& order = positions();
  if (!status_.ok()) return values;
  if (gathered_ != nullptr) orders_->spend(span.size());
  values.reserve(span.size());
  visit_elements(order.at(span.first).name, [&](std::string_view, std::string_view value) {
    RedisReply& reply = values.emplace_back();
    reply.kind = RedisReply::Kind::kText;
    reply.text = value;
    return values.size() < span.size();
  });
  return values;
}

bool Key::has_member(const std::string& member) {
  return !is_expired() && is_shown(leaf_at(member_leaf(member)));
}

std::vector<std::string> Key::members() {
  const Order& names = member_names();
  std::vector<std::string> members;
  members.reserve(names.size());
  for (Order::Element& each : names.in({0, names.size()}))
    members.push_back(whole_name(std::move(each.name)));
  return members;
}

// Of one element.
storage::KeyRange Key::leaves_of(char kind, const std::string& name) const {
  if (kind != storage::kSetField)
    return storage::leaves_under(database_, name_, {field_of(kind), name});
  std::string leaf =
      storage::leaf_key(database_, name_, {{field_of(kind)}, PolicyKind::kSet, name});
  std::string end = storage::next_key(leaf);
  return {std::move(leaf), std::move(end)};
}

Key::ElementPage Key::elements_after(char kind, const std::string& after, std::size_t count) {
  ElementPage page;
  if (is_expired()) return page;
  std::size_t found = 0;
  const auto add = [&](std::string name, std::string value, std::int64_t expires_ms) {
    if (found++ == count) {
      page.has_more = true;
      return false;
    }
    page.last = name;
    if (is_over(expires_ms)) return true;
    if (expires_ms != 0) page.expiries.emplace_back(page.elements.size(), expires_ms);
    page.elements.emplace_back(whole_name(std::move(name)), std::move(value));
    return true;
  };
  // Between those that are shown there may be many that are not.
  if (kind != storage::kStreamField && may_hide_many() && order(kind).size() <= kFew) {
    const Order& all = order(kind);
    std::vector<Order::Element> next;
    if (kind == storage::kSortedField || (all.size() > 0 && all.at(all.size() - 1).score != 0)) {
      next = all.in({0, all.size()});
      std::erase_if(next, [&](const Order::Element& each) { return each.name <= after; });
      std::sort(next.begin(), next.end(),
                [](const auto& a, const auto& b) { return a.name < b.name; });
    } else {
      const std::size_t first = after.empty() ? 0 : all.count_before(0, storage::next_key(after));
      next = all.in({first, first + std::min(all.size() - first, count) +
                                (all.size() - first > count ? 1 : 0)});
    }
    for (Order::Element& each : next) {
      std::string value =
          kind == storage::kSetField ? "" : Key::value({{field_of(kind), each.name}}).value_or("");
      const auto expires_ms =
          static_cast<std::int64_t>(kind == storage::kHashField ? each.score : 0);
      if (!add(std::move(each.name), std::move(value), expires_ms)) break;
    }
    return page;
  }
  storage::KeyRange range = storage::leaves_under(database_, name_, {field_of(kind)});
  if (!after.empty()) range.from = leaves_of(kind, after).end;
  if (kind == storage::kSetField)
    visit(range, [&](std::string_view name, std::string_view) {
      auto leaf = storage::leaf_named(name);
      return !leaf.has_value() || add(std::move(leaf->element), "", 0);
    });
  else
    visit_fields(range, add);
  return page;
}

// In any order, for there are several ways to find them.
void Key::add_dots(const storage::KeyRange& range, std::uint64_t& digest) {
  visit_records(range, [&](std::string_view leaf, std::string_view record) {
    for (const Version& version : decode(policy_named(leaf), record).versions)
      if (is_value(version)) digest += storage::digest_of_version(version.dot);
    return status_.ok();
  });
}

std::size_t Key::others_with(const Clock& dots) const {
  const auto& peers = replica_.peers();
  return static_cast<std::size_t>(std::count_if(peers.begin(), peers.end(), [&](const auto& peer) {
    return peer.second.applied.covers(dots);
  }));
}

std::uint64_t Key::digest() {
  if (is_expired()) return 0;
  if (ended().empty() && status_.ok()) {
    const auto all = replica_.digest(view_, prefix_);
    status_ = all.status();
    return all.value_or(0) - digest_of_other_segments();
  }
  std::uint64_t digest = 0;
  for (const char field : {storage::kExpiryField, storage::kStringField})
    add_dots(storage::leaves_under(database_, name_, {field_of(field)}), digest);
  const std::string segments = shown_segments();
  add_dots({segments, storage::prefix_end(segments)}, digest);
  for (const auto& [kind, type] : kCollections) {
    if (kind == storage::kStreamField) {  // whatever changes its entries changes a part before them
      add_dots(range_of_parts("", field_of(storage::kStreamEntries)), digest);
      continue;
    }
    if (!may_hide_many() || order(kind).size() > kFew) {
      storage::KeyRange all = storage::leaves_under(database_, name_, {field_of(kind)});
      add_dots(all, digest);
      continue;
    }
    const Order& elements = order(kind);
    for (std::size_t i = 0; i < elements.size(); ++i)
      add_dots(leaves_of(kind, elements.at(i).name), digest);
  }
  return status_.ok() ? digest : 0;
}

}  // namespace kv::redis
