#include "node/redis/key/leaves.h"

#include <utility>

#include "node/redis/key/names.h"
#include "node/redis/strings/hyperloglog.h"
#include "proto/shared/fixed_point.h"

namespace kv::redis {
namespace {

Place named_place(char kind, std::string name) {
  Place place;
  place.path.reserve(2);
  place.path.push_back(layout::field_of(kind));
  place.path.push_back(stored_name(name));
  if (place.path.back() != name) place.full_name = std::move(name);
  return place;
}

}  // namespace

storage::Leaf register_leaf(char field) {
  return {{layout::field_of(field)}, PolicyKind::kRegister, ""};
}

storage::Leaf member_leaf(const std::string& member) {
  return {
      {layout::field_of(layout::kSetField)}, PolicyKind::kSet, stored_name(member, kMaxKeyBytes)};
}

storage::Leaf name_leaf(const std::string& stored) {
  return {{layout::field_of(layout::kNameField), stored}, PolicyKind::kRegister, ""};
}

Place string_place() { return {{layout::field_of(layout::kStringField)}}; }
Place field_place(std::string field) { return named_place(layout::kHashField, std::move(field)); }
Place score_place(std::string member) {
  return named_place(layout::kSortedField, std::move(member));
}
Place element_place(std::string position) {
  return {{layout::field_of(layout::kListField), std::move(position)}};
}

std::string list_element_key(const KeyView& view, const std::string& position) {
  return storage::leaf_key(view.database(), view.stored_name(),
                           {element_place(position).path, PolicyKind::kRegister, ""});
}

storage::KeyRange leaves_of_element(const KeyView& view, char kind, const std::string& name) {
  if (kind != layout::kSetField) return view.leaves_under({layout::field_of(kind), name});
  std::string leaf = storage::leaf_key(view.database(), view.stored_name(),
                                       {{layout::field_of(kind)}, PolicyKind::kSet, name});
  std::string end = storage::next_key(leaf);
  return {std::move(leaf), std::move(end)};
}

std::optional<std::string> read_value(KeyView& view, const Place& place) {
  if (view.is_expired()) return std::nullopt;
  std::optional<std::string> assigned = view.value(view.leaf_at(place.path, PolicyKind::kRegister));
  return with_increments(std::move(assigned),
                         view.value(view.leaf_at(place.path, PolicyKind::kCounter)));
}

std::string merged_string(std::string latest, const std::vector<Version>& concurrent) {
  bool is_sound = true;
  auto all = HyperLogLog::of(latest, is_sound);
  if (!all.has_value()) return latest;
  for (const Version& version : concurrent)
    if (const auto other = HyperLogLog::of(version.value.value_or(""), is_sound); other.has_value())
      all->join(*other);
  return all->to_text();
}

}  // namespace kv::redis
