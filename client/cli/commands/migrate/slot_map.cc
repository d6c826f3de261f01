#include "client/cli/commands/migrate/slot_map.h"

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <algorithm>

namespace kv::cli::migrate {
namespace {

void add_slots(SlotSet& slots, std::int64_t first, std::int64_t last) {
  for (std::int64_t slot = std::max<std::int64_t>(first, 0);
       slot <= last && slot < std::ssize(slots); ++slot)
    slots.set(static_cast<std::size_t>(slot));
}

// A node without a host is on the same host as the one that was asked.
std::string address_of_node(const Reply& node, const std::string& asked) {
  std::string host = node.items[0].text;
  if (absl::StrContains(host, ":")) host = absl::StrCat("[", host, "]");
  if (host.empty()) host = asked.substr(0, asked.rfind(':'));
  return absl::StrCat(host, ":", node.items[1].number);
}

}  // namespace

std::string slot_ranges(const SlotSet& slots) {
  std::string text;
  for (std::size_t slot = 0; slot < slots.size(); ++slot) {
    if (!slots[slot]) continue;
    const std::size_t first = slot;
    while (slot + 1 < slots.size() && slots[slot + 1]) ++slot;
    absl::StrAppend(&text, text.empty() ? "" : ",", first, "-", slot);
  }
  return text;
}

std::vector<ShardLocation> parse_cluster_slots(const Reply& reply, const std::string& address) {
  std::vector<ShardLocation> shards;
  for (const Reply& range : reply.items) {
    std::vector<std::string> addresses;
    for (std::size_t i = 2; i < range.items.size() && range.items[i].items.size() >= 2; ++i)
      addresses.push_back(address_of_node(range.items[i], address));
    if (addresses.empty()) continue;
    auto shard = std::find_if(shards.begin(), shards.end(), [&](const ShardLocation& each) {
      return each.addresses.front() == addresses.front();
    });
    if (shard == shards.end()) shard = shards.insert(shard, ShardLocation{{}, addresses});
    add_slots(shard->slots, range.items[0].number, range.items[1].number);
  }
  return shards;
}

// A line is: ID ADDRESS FLAGS MASTER PING PONG EPOCH LINK SLOTS...
ClusterView parse_cluster_nodes(const std::string& text) {
  constexpr std::size_t kFirstSlots = 8;
  ClusterView view;
  std::string master;
  for (const absl::string_view line : absl::StrSplit(text, absl::ByAnyChar("\r\n"))) {
    const Words words = absl::StrSplit(line, ' ', absl::SkipEmpty());
    if (words.size() < kFirstSlots) continue;
    if (absl::StrContains(words[2], "myself")) {
      view.is_master = absl::StrContains(words[2], "master");
      master = view.is_master ? words[0] : words[3];
    }
    for (std::size_t i = kFirstSlots; i < words.size(); ++i) {
      if (words[i].starts_with('[')) {
        view.is_moving = true;
      } else {
        const Words ends = absl::StrSplit(words[i], '-');
        add_slots(view.masters[words[0]], number_in(ends.front()), number_in(ends.back()));
      }
    }
  }
  if (const auto found = view.masters.find(master); found != view.masters.end())
    view.slots = found->second;
  return view;
}

}  // namespace kv::cli::migrate
