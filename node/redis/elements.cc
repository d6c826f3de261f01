// What the collections of a key hold.
#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/hash.h"
#include "node/redis/arguments.h"
#include "node/redis/key.h"
#include "node/redis/names.h"

namespace kv::redis {

void Key::visit_fields(const storage::KeyRange& range, const VisitField& visit) {
  std::optional<std::pair<std::string, std::string>> last;
  bool was_added = false;  // what was added to a field comes before what was set
  bool goes_on = true;
  const auto give = [&] {
    if (last.has_value() && goes_on)
      goes_on = visit(std::move(last->first), std::move(last->second));
  };
  Key::visit(range, [&](const std::string& key, const std::string& value) {
    auto leaf = storage::leaf_of(key);
    if (!leaf.has_value() || leaf->path.size() != 2) return true;
    if (was_added && last->first == leaf->path[1]) {
      last->second = *joined(value, last->second);
    } else {
      give();
      last.emplace(std::move(leaf->path[1]), value);
    }
    was_added = leaf->policy == PolicyKind::kCounter;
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

std::vector<std::pair<std::string, std::string>> Key::fields(char kind) {
  if (gathered_ == nullptr) return elements_after(kind, "", kAll).elements;
  // What there was has gone since the last turn.
  if (is_expired() || gathered_->ended != ended()) *gathered_ = {{}, "", ended()};
  ElementPage page = elements_after(kind, gathered_->last, orders_->left());
  if (!status_.ok()) return {};
  orders_->spend(page.elements.size());
  std::move(page.elements.begin(), page.elements.end(), std::back_inserter(gathered_->fields));
  gathered_->last = std::move(page.last);
  if (page.has_more) put_off();
  if (!status_.ok()) return {};
  gathered_->last.clear();
  return std::exchange(gathered_->fields, {});
}

// What all leaves of the kind begin with.
std::string Key::prefix_of(char kind) const {
  return storage::ordered_prefix(storage::leaves_under(database_, name_, {}).from, kind);
}

std::size_t Key::size() {
  const auto* const kind = std::find_if(kCollections.begin(), kCollections.end(),
                                        [&](const auto& each) { return each.second == type(); });
  if (kind == kCollections.end()) return 0;
  return order(type() == Type::kStream ? storage::kStreamEntries : kind->first).size();
}

bool Key::is_in_memory(char kind) const {
  return orders_ != nullptr && orders_->has(prefix_of(kind));
}

// Of a large key that was deleted, where many leaves may come before the first that is there.
bool Key::has_any(char kind) {
  if (kind != storage::kStreamField) return order(kind).size() > 0;
  return has_summary() || order(storage::kStreamEntries).size() > 0 ||
         order(storage::kStreamGroups).size() > 0;
}

const Order& Key::order(char kind) {
  static const Order kEmpty;
  if (is_expired() || !status_.ok()) return kEmpty;
  const std::string prefix = prefix_of(kind);
  const Order* order = orders_->current(
      prefix,
      {[&](Order& into, const std::string& from, std::size_t& left) {
         return read_some(kind, into, from, left);
       },
       [&](Order& into, const std::string& leaf) { read_again(kind, into, leaf); }},
      at_once_);
  if (order != nullptr && status_.ok()) return *order;
  if (!status_.ok()) orders_->drop(prefix);
  if (status_.ok()) put_off();
  return kEmpty;
}

void Key::put_off() {
  is_being_read_ = true;
  status_ = absl::UnavailableError("the key is large and has yet to be read");
}

std::optional<std::string> Key::read_some(char kind, Order& order, const std::string& from,
                                          std::size_t& left) {
  std::vector<Item> items;
  bool more = false;
  const std::string end = storage::prefix_end(prefix_of(kind));
  const absl::Status read = replica_.read_range(view_, from, end, left, kBytesAtOnce, items, more);
  if (!read.ok()) status_ = read;
  if (!read.ok()) return std::nullopt;
  left -= std::min(left, items.size());
  std::pair<std::string, std::string> added;  // a member, and what was added to its score
  for (Item& item : items) {
    const auto leaf = storage::leaf_of(item.key);
    std::optional<std::string> value = shown(storage::policy_of(item.key), std::move(item.object));
    if (!leaf.has_value() || !value.has_value()) continue;
    if (kind == storage::kSetField) order.put(leaf->element, 0);
    if (kind == storage::kSetField || leaf->path.size() != 2) continue;
    const std::string& name = leaf->path[1];
    if (kind != storage::kSortedField) {
      order.put(name, 0);
      continue;
    }
    // What was set comes after it, perhaps on the next page.
    const bool is_added = leaf->policy == PolicyKind::kCounter;
    const bool is_cut = is_added && more && &item == &items.back();
    if (is_cut) value = Key::value({leaf->path});
    if (!is_added && added.first == name) value = joined(std::move(value), added.second);
    if (const auto score = to_score(value.value_or("")); score.has_value()) order.put(name, *score);
    if (is_cut) return storage::leaves_under(database_, name_, leaf->path).end;
    if (is_added) added = {name, *std::move(value)};
  }
  return more ? std::optional(storage::next_key(items.back().key)) : std::nullopt;
}

void Key::read_again(char kind, Order& order, const std::string& storage_key) {
  const auto leaf = storage::leaf_of(storage_key);
  if (!leaf.has_value() || leaf->path.size() > 2) return;
  if (kind == storage::kSetField)
    return shown(*leaf).has_value() ? order.put(leaf->element, 0) : order.erase(leaf->element);
  if (leaf->path.size() < 2) return;
  const std::string& name = leaf->path[1];
  const std::optional<std::string> stored = value({leaf->path});
  const std::optional<double> score =
      kind != storage::kSortedField ? std::optional(0.0) : to_score(stored.value_or(""));
  stored.has_value() && score.has_value() ? order.put(name, *score) : order.erase(name);
}

std::string Key::element(const std::string& position) {
  return shown({element_place(position).path, PolicyKind::kRegister, ""}).value_or("");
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
  for (Order::Element& each : order.in({from, end})) {
    std::string value =
        kind == storage::kListField ? element(each.name) : part(each.name).value_or("");
    elements.emplace_back(std::move(each.name), std::move(value));
  }
  if (end < span.end && status_.ok()) put_off();
  if (!status_.ok()) return {};
  return std::exchange(elements, {});
}

bool Key::has_member(const std::string& member) {
  return !is_expired() && shown(member_leaf(member)).has_value();
}

std::vector<std::string> Key::members() {
  const Order& names = member_names();
  std::vector<std::string> members;
  members.reserve(names.size());
  for (std::size_t i = 0; i < names.size(); ++i) members.push_back(whole_name(names.at(i).name));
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
  const auto add = [&](std::string name, std::string value) {
    if (page.elements.size() == count) {
      page.has_more = true;
      return false;
    }
    page.last = name;
    page.elements.emplace_back(whole_name(std::move(name)), std::move(value));
    return true;
  };
  // Between those that are shown there may be many that are not.
  if (kind != storage::kStreamField && !ended().empty() && order(kind).size() <= kFew) {
    const Order& all = order(kind);
    std::vector<Order::Element> next;
    if (kind == storage::kSortedField) {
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
      if (!add(std::move(each.name), std::move(value))) break;
    }
    return page;
  }
  storage::KeyRange range = storage::leaves_under(database_, name_, {field_of(kind)});
  if (!after.empty()) range.from = leaves_of(kind, after).end;
  if (kind == storage::kSetField)
    visit(range, [&](const std::string& key, const std::string&) {
      auto leaf = storage::leaf_of(key);
      return !leaf.has_value() || add(std::move(leaf->element), "");
    });
  else
    visit_fields(range, add);
  return page;
}

// In any order, for there are several ways to find them.
void Key::add_dots(const storage::KeyRange& range, std::uint64_t& digest) {
  std::string from = range.from;
  for (bool more = status_.ok(); more;) {
    std::vector<Item> items;
    const absl::Status read =
        replica_.read_range(view_, from, range.end, kItemsAtOnce, kBytesAtOnce, items, more);
    if (!read.ok()) status_ = read;
    if (!read.ok()) return;
    for (const Item& item : items)
      for (const Version& version : item.object.versions)
        if (is_value(version) && !ended().has(storage::policy_of(item.key), version))
          digest += stable_hash(to_string(version.dot));
    if (!items.empty()) from = storage::next_key(items.back().key);
  }
}

std::size_t Key::others_with(const Clock& dots) const {
  const auto& peers = replica_.peers();
  return static_cast<std::size_t>(std::count_if(peers.begin(), peers.end(), [&](const auto& peer) {
    return peer.second.applied.covers(dots);
  }));
}

std::uint64_t Key::digest() {
  if (is_expired()) return 0;
  std::uint64_t digest = 0;
  for (const char field : {storage::kExpiryField, storage::kStringField})
    add_dots(storage::leaves_under(database_, name_, {field_of(field)}), digest);
  for (const auto& [kind, type] : kCollections) {
    if (kind == storage::kStreamField) {  // whatever changes its entries changes a part before them
      add_dots(range_of_parts("", field_of(storage::kStreamEntries)), digest);
      continue;
    }
    if (ended().empty() || order(kind).size() > kFew) {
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
