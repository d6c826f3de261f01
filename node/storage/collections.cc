#include "node/storage/collections.h"

#include "node/base/check.h"
#include "node/base/hash.h"
#include "node/base/limits.h"
#include "proto/shared/hash_slot.h"

namespace kv::storage {
namespace {

constexpr char kZero = '\0';
constexpr char kEscaped = '\xff';  // after a zero byte: it is part of the component
constexpr char kNext = '\1';       // another component follows
constexpr char kEnd = '\0';        // the path ends

void append_escaped(std::string& out, std::string_view component) {
  for (std::size_t zero = component.find(kZero); zero != std::string_view::npos;
       zero = component.find(kZero)) {
    out.append(component.substr(0, zero + 1)).push_back(kEscaped);
    component.remove_prefix(zero + 1);
  }
  out.append(component);
}

void append_component(std::string& out, std::string_view component, char separator) {
  append_escaped(out, component);
  out.push_back(kZero);
  out.push_back(separator);
}

// Takes the component at the start of `rest` off it, with its separator, which it returns; none if there is no whole one.
// `component`: receives it, or null. `size`: likewise its size.
std::optional<char> take_component(std::string_view& rest, std::string* component,
                                   std::size_t* size = nullptr) {
  if (size != nullptr) *size = 0;
  while (true) {
    const std::size_t zero = rest.find(kZero);
    if (zero == std::string_view::npos || zero + 1 == rest.size()) return std::nullopt;
    const char separator = rest[zero + 1];
    const std::size_t taken = separator == kEscaped ? zero + 1 : zero;
    if (component != nullptr) component->append(rest.data(), taken);
    if (size != nullptr) *size += taken;
    rest.remove_prefix(zero + 2);
    if (separator != kEscaped) return separator;
  }
}

// What follows bucket and user key; none if there is no whole user key.
[[gnu::flatten]] std::optional<std::string_view> after_user_key(std::string_view storage_key,
                                                                std::string* user_key) {
  const std::size_t zero = storage_key.find(kZero, 1);
  if (zero == std::string_view::npos) return std::nullopt;
  std::string_view rest = storage_key.substr(zero + 1);
  if (rest.starts_with(kSlotted)) rest.remove_prefix(kSlotted.size());
  if (take_component(rest, user_key) != kNext) return std::nullopt;
  return rest;
}

std::string_view marker_of(BucketLayout layout) {
  if (layout == BucketLayout::kHashed) return "";
  return layout == BucketLayout::kSingle ? kWhole : kSlotted;
}

KeyPlacement in_slot_of(std::string_view user_key) {
  return {hash_slot(user_key == kEmptyUserKey ? "" : user_key), true};
}

std::string start_of(const Bucket& bucket, std::size_t more_bytes = 0) {
  std::string out;
  out.reserve(2 + bucket.name.size() + kWhole.size() + more_bytes);
  out.push_back(static_cast<char>(bucket.policy));
  out.append(bucket.name).push_back(kZero);
  out.append(marker_of(bucket.layout));
  return out;
}

bool is_size(std::size_t bytes, std::size_t limit) { return bytes >= 1 && bytes <= limit; }

// Whether it is what follows the user key in a map. `leaf`: receives it, or null.
bool read_leaf_in_map(std::string_view rest, Leaf* leaf) {
  std::size_t fields = 0;
  for (std::optional<char> separator = kNext; separator != kEnd;) {
    std::size_t size = 0;
    separator = take_component(rest, leaf == nullptr ? nullptr : &leaf->path.emplace_back(), &size);
    const char found = separator.value_or(kEscaped);  // which no component ends with
    if (found != kNext && found != kEnd) return false;
    if (!is_size(size, kMaxFieldBytes) || ++fields > kMaxPathFields) return false;
  }
  if (rest.empty() || !is_policy(rest.front())) return false;
  const PolicyKind policy{rest.front()};
  const std::string_view element = rest.substr(1);
  if (leaf != nullptr) {
    leaf->policy = policy;
    leaf->element = element;
  }
  return is_leaf_policy(policy) &&
         (policy == PolicyKind::kSet ? is_size(element.size(), kMaxKeyBytes) : element.empty());
}

// The same of a whole storage key.
bool read_leaf(std::string_view storage_key, Leaf* leaf) {
  const std::size_t zero = storage_key.find(kZero, 1);
  if (zero == std::string_view::npos) return false;
  const PolicyKind policy{storage_key.front()};
  std::string_view rest = storage_key.substr(zero + 1);
  rest.remove_prefix(marker_of(layout_of(storage_key)).size());
  std::size_t size = 0;
  if (take_component(rest, nullptr, &size) != kNext || !is_size(size, kMaxKeyBytes)) return false;
  if (has_paths(policy)) return read_leaf_in_map(rest, leaf);
  if (leaf != nullptr) leaf->element = rest;
  return is_size(rest.size(), kMaxKeyBytes);
}

}  // namespace

bool is_collection(PolicyKind policy) { return policy == PolicyKind::kSet || has_paths(policy); }

bool has_paths(PolicyKind policy) { return policy == PolicyKind::kMap || is_tagged_map(policy); }

bool is_leaf_policy(PolicyKind policy) { return kv::policy(policy).is_in_maps(); }

std::string leaf_key(const Bucket& bucket, std::string_view user_key, const Leaf& leaf) {
  std::string out = prefix_of(bucket, user_key);
  if (bucket.policy == PolicyKind::kSet) {
    KV_CHECK(leaf.path.empty() && leaf.policy == PolicyKind::kSet, "a set holds elements");
    return out.append(leaf.element);
  }
  KV_CHECK(has_paths(bucket.policy) && !leaf.path.empty() && is_leaf_policy(leaf.policy),
           "a map holds leaves");
  append_leaf(out, leaf.path, leaf.policy, leaf.element);
  return out;
}

[[gnu::flatten]] void append_leaf(std::string& out, const Path& path, PolicyKind policy,
                                  std::string_view element) {
  for (std::size_t i = 0; i < path.size(); ++i)
    append_component(out, path[i], i + 1 < path.size() ? kNext : kEnd);
  out.push_back(static_cast<char>(policy));
  out.append(element);
}

std::string prefix_of(const Bucket& bucket, std::string_view user_key) {
  constexpr std::size_t kUsualPath = 32;  // mostly one follows
  std::string out = start_of(bucket, user_key.size() + kUsualPath);
  append_component(out, user_key, kNext);
  return out;
}

KeyRange leaves_under(const Bucket& bucket, std::string_view user_key, const Path& path) {
  std::string prefix = prefix_of(bucket, user_key);
  if (path.empty()) return {prefix, prefix_end(prefix)};
  for (std::size_t i = 0; i < path.size(); ++i)
    append_component(prefix, path[i], i + 1 < path.size() ? kNext : kEnd);
  std::string end = prefix;
  end.back() = kNext + 1;
  return {std::move(prefix), std::move(end)};
}

std::optional<Leaf> leaf_of(std::string_view storage_key) {
  Leaf leaf;
  return read_leaf(storage_key, &leaf) ? std::optional(std::move(leaf)) : std::nullopt;
}

bool is_leaf_key(std::string_view storage_key) { return read_leaf(storage_key, nullptr); }

std::optional<Leaf> leaf_named(std::string_view name) {
  Leaf leaf;
  leaf.path.reserve(2);
  return read_leaf_in_map(name, &leaf) ? std::optional(std::move(leaf)) : std::nullopt;
}

std::optional<PolicyKind> leaf_policy(std::string_view storage_key) {
  const auto name = after_user_key(storage_key, nullptr);
  return name.has_value() ? policy_of_name(*name) : std::nullopt;
}

[[gnu::flatten]] std::optional<PolicyKind> policy_of_name(std::string_view name) {
  std::optional<char> separator = kNext;
  while (separator == kNext) separator = take_component(name, nullptr);
  if (separator != kEnd || name.empty() || !is_policy(name.front())) return std::nullopt;
  return PolicyKind{name.front()};
}

std::string collection_of(std::string_view storage_key) {
  std::string user_key;
  const bool is_valid = after_user_key(storage_key, &user_key).has_value();
  KV_CHECK(is_valid, "what is stored was checked");
  if (layout_of(storage_key) == BucketLayout::kSingle) user_key.erase(0, kWhole.size());
  return user_key;
}

std::string client_key_of(std::string_view storage_key) {
  return is_collection(PolicyKind{storage_key.front()}) ? collection_of(storage_key)
                                                        : std::string(user_key_of(storage_key));
}

KeyRange keys_with_prefix(const Bucket& bucket, std::string_view prefix) {
  std::string from = start_of(bucket);
  if (is_collection(bucket.policy))
    append_escaped(from, prefix);
  else
    from.append(prefix);
  return {from, prefix_end(from)};
}

KeyRange keys_of(const Bucket& bucket, std::string_view user_key) {
  if (is_collection(bucket.policy)) return leaves_under(bucket, user_key, {});
  std::string from = storage_key(bucket, user_key);
  return {from, next_key(from)};
}

BucketLayout layout_of(std::string_view storage_key) {
  if (!is_tagged_map(PolicyKind{storage_key.front()})) return BucketLayout::kHashed;
  const std::string_view rest = user_key_of(storage_key);
  if (rest.starts_with(kWhole)) return BucketLayout::kSingle;
  return rest.starts_with(kSlotted) ? BucketLayout::kSlots : BucketLayout::kHashed;
}

KeyPlacement placement_of(std::string_view storage_key) {
  if (layout_of(storage_key) == BucketLayout::kSlots) return in_slot_of(collection_of(storage_key));
  const std::string_view prefix = collection_prefix(storage_key);
  if (!is_tagged_map(PolicyKind{storage_key.front()})) return {stable_hash(prefix)};
  const std::string_view user_key = user_key_of(prefix);
  const std::string_view tag = hash_tag(user_key);
  if (tag.size() == user_key.size()) return {stable_hash(prefix)};
  // The tag is hashed like a user key of that name.
  std::string hashed(prefix.substr(0, prefix.size() - user_key.size()));
  return {stable_hash(hashed.append(tag).append(prefix.substr(prefix.size() - 2)))};
}

KeyPlacement placement_of(const Bucket& bucket, std::string_view user_key) {
  if (bucket.layout == BucketLayout::kSlots) return in_slot_of(user_key);
  if (!bucket.separator.empty()) user_key = user_key.substr(0, user_key.find(bucket.separator));
  if (!is_collection(bucket.policy)) return {stable_hash(storage_key(bucket, user_key))};
  const std::string prefix = prefix_of(bucket, user_key);
  return is_tagged_map(bucket.policy) ? placement_of(prefix) : KeyPlacement{stable_hash(prefix)};
}

[[gnu::flatten]] std::string_view collection_prefix(std::string_view storage_key) {
  if (!is_collection(PolicyKind{storage_key.front()})) return storage_key;
  const auto rest = after_user_key(storage_key, nullptr);
  return rest.has_value() ? storage_key.substr(0, storage_key.size() - rest->size()) : storage_key;
}

}  // namespace kv::storage
