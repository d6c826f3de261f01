// The parts that a stream is made of, as a key holds them.
#include <algorithm>
#include <utility>

#include "node/redis/key/key.h"

namespace kv::redis {
namespace {

storage::Leaf part_leaf(const std::string& name) {
  return {{field_of(storage::kStreamField), name}, PolicyKind::kRegister, ""};
}

// What is missing before what is there of the same actor.
Clock gaps_in(const Clock& clock) {
  Clock gaps;
  Clock::Run last;
  for (const Clock::Run& run : clock.runs()) {
    const std::uint64_t next = run.actor == last.actor ? last.last + 1 : 1;
    if (next < run.first) gaps.append({run.actor, next, run.first - 1});
    last = run;
  }
  return gaps;
}

}  // namespace

std::vector<std::string> Key::values_of_part(const std::string& name) {
  std::vector<std::string> values;
  if (is_expired()) return values;
  for (Version& version : read(part_leaf(name)).versions)
    if (version.value.has_value()) values.push_back(*std::move(version.value));
  return values;
}

std::optional<std::string> Key::part(const std::string& name) {
  return is_expired() ? std::nullopt : shown(part_leaf(name));
}

// What all others lack, too, though they have what came later, is lost.
bool Key::lacks_some(const std::string& part, const std::function<bool(std::uint64_t)>& matters) {
  const Clock& here = replica_.clock();
  const Object object = read(part_leaf(part));
  const Clock gaps = gaps_in(here);
  const Clock named = object.context.minus(here);
  Clock missing;
  Clock later;
  for (const Clock::Run& gap : gaps.runs()) {
    if (!matters(gap.actor.id)) continue;
    missing.add_run(gap);
    later.add({gap.actor, gap.last + 1});
  }
  for (const Clock::Run& run : named.runs()) {
    if (!matters(run.actor.id)) continue;
    missing.add_run(run);
    later.join(dots_of(object));
  }
  return !missing.empty() &&
         std::any_of(replica_.peers().begin(), replica_.peers().end(), [&](const auto& peer) {
           const Clock& there = peer.second.applied;
           return !there.covers(later) || !there.intersect(missing).empty();
         });
}

bool Key::follows_gap(const std::string& part) {
  const Object object = read(part_leaf(part));
  return std::any_of(object.versions.begin(), object.versions.end(), [&](const Version& version) {
    return version.dot.counter > replica_.clock().base(version.dot.actor);
  });
}

bool Key::has_summary() { return part(storage::kStreamSummary).has_value(); }

void Key::put_part(const std::string& name, std::string value) {
  check_size("value", value.size(), kMaxValueBytes);
  check_size("name", name.size(), kMaxFieldBytes);
  change(part_leaf(name), std::move(value));
}

void Key::remove_part(const std::string& name) { change(part_leaf(name), std::nullopt); }

// Precondition: the names hold no zero bytes, as those of parts do not.
storage::KeyRange Key::range_of_parts(const std::string& from, const std::string& end) const {
  std::string all = storage::ordered_prefix(prefix_, storage::kStreamField);
  all.push_back('\1');  // a leaf further below
  return {all + from, all + end};
}

Key::Parts Key::parts(const std::string& from, const std::string& end, std::size_t count,
                      bool with_values) {
  Parts parts;
  if (is_expired() || from >= end) return parts;
  const bool is_large = gathered_ != nullptr && count > kItemsAtOnce;
  if (is_large && gathered_->ended != ended()) *gathered_ = {{}, "", ended()};
  if (is_large) parts.found = std::exchange(gathered_->fields, {});
  const std::size_t most =
      is_large ? parts.found.size() + std::min(count - parts.found.size(), orders_->left()) : count;
  const std::size_t before = parts.found.size();
  // A name that goes on after a given one does so with \1 or more.
  const std::string next = before == 0 ? from : parts.found.back().first + "\1";
  visit(range_of_parts(next, end), [&](std::string_view leaf, std::string_view value) {
    parts.has_more = parts.found.size() == most;
    if (parts.has_more) return false;
    if (auto name = element_of(leaf); name.has_value())
      parts.found.emplace_back(*std::move(name), with_values ? value : "");
    return true;
  });
  if (!is_large) return parts;
  orders_->spend(parts.found.size() - before);
  if (!parts.has_more || parts.found.size() == count) return parts;
  gathered_->fields = std::move(parts.found);
  put_off();
  return {};
}

}  // namespace kv::redis
