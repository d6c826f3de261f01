#include "jepsen-style-tests/simulation/judges/merge_table.h"

#include <algorithm>
#include <array>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace kv::sim {
namespace {

constexpr std::size_t kMostRegions = 3;
constexpr std::int64_t kClockTickUs = 2'000;  // clocks count milliseconds

}  // namespace

std::string described(const MergeTable::Command& command) {
  return absl::StrCat("'", command.words, "' (region ", command.region, ", ",
                      command.start_us / 1000, " ms)");
}

std::int64_t MergeTable::increment_of(std::size_t region) {
  constexpr std::array<std::int64_t, kMostRegions> kIncrements{1, 1'000, 1'000'000};
  return kIncrements.at(region);
}

MergeTable::MergeTable(const World& world, const std::vector<Command>& commands)
    : world_(world), commands_(commands) {
  for (const Command& command : commands) {
    if (command.reading.has_value()) keys_[command.reading->key];
    for (const Effect& effect : command.effects) keys_[effect.key];
  }
  for (const Command& command : commands)
    for (const Effect& effect : command.effects)
      for (auto& [name, key] : keys_) {
        if (effect.key != name && effect.key != kEvery) continue;
        key.all.push_back({&command, &effect});
        if (effect.kind == Effect::kSet || effect.kind == Effect::kAdd)
          key.slots[effect.slot].push_back({{&command, &effect}});
      }
  for (auto& [name, key] : keys_)
    for (auto& [slot, writes] : key.slots)
      for (Write& write : writes) find_removers(key, write);
}

// ---- Who has seen what --------------------------------------------------------------------------

bool MergeTable::must_see(const Command& command, const Command& write) {
  if (!write.is_answered || !command.is_answered) return false;
  if (command.is_final) return true;
  if (command.last_write > 0 && command.writer == write.writer)
    return write.last_write < command.last_write;
  if (command.region == write.region && write.end_us < command.start_us &&
      command.end_us < write.hidden_from_us)
    return true;
  const auto had = command.had.find(write.writer);
  return had != command.had.end() && had->second >= write.last_write;
}

bool MergeTable::may_see(const Command& command, const Command& write) const {
  if (&command == &write) return false;
  if (command.last_write > 0 && command.writer == write.writer)
    return write.last_write < command.last_write;
  if (command.region == write.region) return write.start_us <= command.end_us;
  if (command.end_us < write.start_us + world_.delay_us) return false;
  return std::none_of(world_.cuts.begin(), world_.cuts.end(), [&](const Cut& cut) {
    return (cut.region == command.region || cut.region == write.region) &&
           cut.from_us < write.start_us && command.end_us < cut.until_us;
  });
}

std::int64_t MergeTable::clock_error_us() const { return world_.clocks_apart_us + kClockTickUs; }

bool MergeTable::is_later(const Command& a, const Command& b) const {
  return a.start_us > b.end_us + clock_error_us();
}

void MergeTable::find_removers(const Key& key, Write& write) const {
  std::array<bool, kMostRegions> has_sure{};
  for (const auto& [by, effect] : key.all) {
    if (has_sure.at(by->region) || effect->kind == Effect::kAdd || effect->kind == Effect::kRenew)
      continue;
    const bool reaches =
        effect->kind == Effect::kDiscard ? !must_see(*write.by, *by) : may_see(*by, *write.by);
    if (!reaches || (effect->slot != kEvery && effect->slot != write.effect->slot)) continue;
    const bool is_sure =
        effect->is_sure && by->is_answered && (effect->has_seen || must_see(*by, *write.by));
    write.removers.push_back({{by, effect}, is_sure});
    has_sure.at(by->region) = is_sure;
  }
}

// A remover finds nothing to do if another has come first, and then the read needs that one too.
bool MergeTable::is_removed(const Write& write, const Command& read) const {
  const std::vector<Remover>& all = write.removers;
  const bool may_return =
      write.effect->kind == Effect::kAdd && (!read.is_final || world_.has_crashed) &&
      std::ranges::any_of(all, [](const Remover& each) { return each.effect->is_lazy; });
  return !may_return && std::ranges::any_of(all, [&](const Remover& sure) {
    if (!sure.is_sure || sure.by == &read || !must_see(read, *sure.by)) return false;
    return read.is_final || std::ranges::all_of(all, [&](const Remover& first) {
             return !may_see(*sure.by, *first.by) || must_see(read, *first.by);
           });
  });
}

MergeTable::Is MergeTable::state_of(const Key& key, const Write& write, const Command& read) const {
  if (!may_see(read, *write.by) || is_removed(write, read)) return Is::kGone;
  const bool shares_ttl = write.effect->ttl_ms > 0 && !write.effect->slot.empty();
  if (shares_ttl && has_lapsed(key, write, read)) return Is::kGone;
  const bool is_there = write.effect->is_sure && must_see(read, *write.by) &&
                        std::ranges::none_of(write.removers, [&](const Remover& each) {
                          return may_see(read, *each.by);
                        });
  return is_there && (!shares_ttl || is_kept_alive(key, write, read)) ? Is::kThere : Is::kPerhaps;
}

// ---- Times to live ------------------------------------------------------------------------------

std::int64_t MergeTable::first_expiry(const Made& time) const {
  return time.by->start_us + 1000 * time.effect->ttl_ms - clock_error_us();
}

std::int64_t MergeTable::last_expiry(const Made& time) const {
  return time.by->end_us + 1000 * time.effect->ttl_ms + clock_error_us();
}

bool MergeTable::must_last(const Command& from, std::int64_t ttl_ms, const Command& until) const {
  return from.start_us + 1000 * ttl_ms - clock_error_us() > until.end_us;
}

bool MergeTable::may_last(const Command& from, std::int64_t ttl_ms, const Command& until) const {
  return from.end_us + 1000 * ttl_ms + clock_error_us() >= until.start_us;
}

// True if the string that the renewal found can only have been that of `set`.
bool MergeTable::renews_only(const Key& key, const Command& renewal, const Write& set) const {
  return must_see(renewal, *set.by) &&
         std::ranges::none_of(key.slots.at(""), [&](const Write& other) {
           return &other != &set && !is_later(*set.by, *other.by) && may_see(renewal, *other.by);
         });
}

MergeTable::Is MergeTable::life_of_string(const Key& key, const Write& set,
                                          const Command& read) const {
  return world_.longest_ttl_wins && !set.effect->is_field ? life_by_longest_ttl(key, set, read)
                                                          : life_by_latest_ttl(key, set, read);
}

// Every SET and renewal asks for a life, which ends the requests that it has seen. The longest of the
// others counts. One that was concurrent with `set` applies only if both changed an existing key.
MergeTable::Is MergeTable::life_by_longest_ttl(const Key& key, const Write& set,
                                               const Command& read) const {
  const bool is_settled = state_of(key, set, read) == Is::kThere;
  std::vector<Made> possible;
  std::vector<Made> certain;
  for (const Made& made : key.all) {
    const bool is_renewal = made.effect->kind == Effect::kRenew;
    if ((!is_renewal && made.effect->kind != Effect::kSet) || !may_see(read, *made.by) ||
        must_see(*set.by, *made.by))
      continue;
    possible.push_back(made);
    if (made.by == set.by ||
        (is_renewal && is_settled && must_see(read, *made.by) && renews_only(key, *made.by, set)))
      certain.push_back(made);
  }
  const auto is_ahead = [&](const Made& time) {
    return time.effect->ttl_ms == 0 || first_expiry(time) > read.end_us;
  };
  const auto holds = [&](const Made& time) {
    return is_ahead(time) && std::ranges::all_of(possible, [&](const Made& next) {
             return is_ahead(next) || !may_see(*next.by, *time.by);
           });
  };
  const auto has_ended = [&](const Made& time) {
    return (time.effect->ttl_ms > 0 && last_expiry(time) < read.start_us) ||
           std::ranges::any_of(certain,
                               [&](const Made& next) { return must_see(*next.by, *time.by); });
  };
  if (std::ranges::any_of(certain, holds)) return Is::kThere;
  return std::ranges::all_of(possible, has_ended) ? Is::kGone : Is::kPerhaps;
}

// A renewal belongs to the value that it had seen, and overrides its TTL and earlier renewals.
MergeTable::Is MergeTable::life_by_latest_ttl(const Key& key, const Write& set,
                                              const Command& read) const {
  const bool is_settled = state_of(key, set, read) == Is::kThere;
  std::vector<Made> times;
  const Command* overrides = nullptr;
  for (const Made& made : key.all) {
    if (made.effect->kind != Effect::kRenew || !may_see(*made.by, *set.by) ||
        !may_see(read, *made.by))
      continue;
    times.push_back(made);
    if (is_settled && must_see(read, *made.by) && renews_only(key, *made.by, set))
      overrides = made.by;
  }
  if (overrides != nullptr)
    std::erase_if(times, [&](const Made& time) { return is_later(*overrides, *time.by); });
  else if (set.effect->ttl_ms > 0)
    times.push_back({set.by, set.effect});
  const auto is_over = [&](const Made& time) { return last_expiry(time) < read.start_us; };
  const auto is_ahead = [&](const Made& time) { return first_expiry(time) > read.end_us; };
  if (std::ranges::all_of(times, is_ahead)) return Is::kThere;
  const bool has_ttl = overrides != nullptr || set.effect->ttl_ms > 0;
  return has_ttl && std::ranges::all_of(times, is_over) ? Is::kGone : Is::kPerhaps;
}

// Renewals that the read has seen follow each other without a gap, in whatever regions. Where the longest
// TTL wins, a renewal must have found the write alive. Otherwise it may have begun another session.
bool MergeTable::is_kept_alive(const Key& key, const Write& write, const Command& read) const {
  std::vector<Made> chain{{write.by, write.effect}};
  for (const Made& made : key.all) {
    if (first_expiry(chain.back()) > read.end_us) break;
    if (first_expiry(made) <= first_expiry(chain.back()) ||
        made.by->end_us >= first_expiry(chain.back()))
      continue;
    const auto is_continued = [&](const Made& link) {
      return made.by->end_us < first_expiry(link) &&
             (!world_.longest_ttl_wins || must_see(*made.by, *link.by));
    };
    if (must_see(read, *made.by) && std::any_of(chain.rbegin(), chain.rend(), is_continued))
      chain.push_back(made);
  }
  return first_expiry(chain.back()) > read.end_us;
}

// After the write no region renewed the key in time, and all who came later knew that.
bool MergeTable::has_lapsed(const Key& key, const Write& write, const Command& read) const {
  std::int64_t until_us = last_expiry(write);
  const auto gap = std::ranges::find_if(key.all, [&](const Made& made) {
    if (made.by->start_us > until_us) return true;
    until_us = std::max(until_us, last_expiry(made));
    return false;
  });
  const auto knows = [&](const Command& command) {
    return std::all_of(key.all.begin(), gap,
                       [&](const Made& made) { return must_see(command, *made.by); });
  };
  return read.start_us > until_us && knows(read) &&
         std::all_of(gap, key.all.end(), [&](const Made& made) {
           return !may_see(read, *made.by) || (must_see(read, *made.by) && knows(*made.by));
         });
}

// ---- Readings -----------------------------------------------------------------------------------

std::string MergeTable::judge_additions(const Key& key, const std::vector<Write>& writes,
                                        const Command& read, std::int64_t added) const {
  std::array<std::int64_t, kMostRegions> least{};
  std::array<std::int64_t, kMostRegions> most{};
  for (const Write& write : writes) {
    if (write.effect->kind != Effect::kAdd) continue;
    const Is state = state_of(key, write, read);
    least.at(write.by->region) += state == Is::kThere ? 1 : 0;
    most.at(write.by->region) += state != Is::kGone ? 1 : 0;
  }
  for (std::size_t region = 0; region < kMostRegions; ++region)
    if (const std::int64_t count = added / increment_of(region) % 1000;
        count < least.at(region) || count > most.at(region))
      return absl::StrCat("it counts ", count, " additions of region ", region, " instead of ",
                          least.at(region), " to ", most.at(region));
  return "";
}

std::string MergeTable::judge_slot(const Key& key, const std::vector<Write>& writes,
                                   const Command& read, std::optional<std::string> shown) const {
  if (std::ranges::any_of(writes, [](const Write& w) { return w.effect->kind == Effect::kAdd; })) {
    std::int64_t number = 0;
    if (shown.has_value() && (!absl::SimpleAtoi(*shown, &number) || number <= 0))
      return "that is no number that anybody made";
    std::string wrong = judge_additions(key, writes, read, number % kSetUnit);
    if (!wrong.empty()) return wrong;
    shown.reset();
    if (number >= kSetUnit) shown = absl::StrCat(number - number % kSetUnit);
  }
  std::vector<const Write*> winners;
  const Write* latest = nullptr;  // that is there
  for (const Write& write : writes) {
    const Is state = write.effect->kind == Effect::kSet ? state_of(key, write, read) : Is::kGone;
    if (state != Is::kGone) winners.push_back(&write);
    if (state == Is::kThere) latest = &write;
  }
  if (latest == nullptr && !shown.has_value()) return "";
  const bool is_explained = std::ranges::any_of(winners, [&](const Write* set) {
    if (latest != nullptr && is_later(*latest->by, *set->by)) return false;
    const Is life = set->effect->slot.empty() ? life_of_string(key, *set, read) : Is::kThere;
    if (!shown.has_value()) return life != Is::kThere;
    return life != Is::kGone && set->effect->value.value_or(*shown) == *shown;
  });
  if (is_explained) return "";
  if (!shown.has_value()) return absl::StrCat("it lacks ", described(*latest->by));
  return absl::StrCat("that is removed, expired or unseen",
                      latest == nullptr ? "" : ", or loses against " + described(*latest->by));
}

std::string MergeTable::judge_type(const Key& key, const Command& read) const {
  const std::map<std::string, std::string>& shown = read.reading->shown;
  for (const auto& [type, writes] : key.slots) {
    const bool is_shown = shown.contains(type);
    for (const Write& write : writes) {
      const Is state = state_of(key, write, read);
      if (is_shown && state != Is::kGone) return "";
      if (!is_shown && state == Is::kThere) return absl::StrCat("it hides ", described(*write.by));
    }
    if (is_shown) break;
  }
  return shown.empty() ? "" : "nothing of that type is left";
}

std::string MergeTable::judge_count(const Key& key, const Command& read) const {
  std::int64_t least = 0;
  std::int64_t most = 0;
  for (const auto& [slot, writes] : key.slots)
    for (const Write& write : writes) {
      const Is state = state_of(key, write, read);
      least += state == Is::kThere ? 1 : 0;
      most += state != Is::kGone ? 1 : 0;
    }
  const std::int64_t error = 2 + most / 25;  // of a HyperLogLog
  const std::int64_t count = read.reading->count;
  if (count >= least - error && count <= most + error) return "";
  return absl::StrCat(least, " to ", most, " elements were added");
}

std::string MergeTable::judge(const Command& read) const {
  const Reading& reading = *read.reading;
  const Key& key = keys_.at(reading.key);
  if (reading.kind == Reading::kType) return judge_type(key, read);
  if (reading.kind == Reading::kCount) return judge_count(key, read);
  for (const auto& [slot, value] : reading.shown)
    if (!key.slots.contains(slot)) return absl::StrCat("nobody has written '", slot, "'");
  for (const auto& [slot, writes] : key.slots) {
    std::optional<std::string> shown;
    if (const auto found = reading.shown.find(slot); found != reading.shown.end())
      shown = found->second;
    if (!shown.has_value() && reading.kind == Reading::kPart) continue;
    if (const std::string wrong = judge_slot(key, writes, read, shown); !wrong.empty())
      return absl::StrCat("slot '", slot, "' is ", shown.value_or("absent"), ": ", wrong);
  }
  return "";
}

std::string MergeTable::first_wrong() const {
  for (const Command& command : commands_) {
    if (!command.reading.has_value()) continue;
    if (const std::string wrong = judge(command); !wrong.empty())
      return absl::StrCat(described(command), ": ", wrong);
  }
  return "";
}

}  // namespace kv::sim
