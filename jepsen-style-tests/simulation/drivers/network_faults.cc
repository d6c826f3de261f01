#include "jepsen-style-tests/simulation/drivers/network_faults.h"

#include <algorithm>
#include <string>
#include <variant>

#include "absl/strings/str_cat.h"

namespace kv::sim {
namespace {

bool carries_writes(const Message& message) {
  return std::holds_alternative<Group>(message.body) || std::holds_alternative<Delta>(message.body);
}

}  // namespace

bool NetworkFaults::apply_to_network(const Action& action) {
  const std::size_t a = action.node;
  const std::size_t b = action.other;
  switch (action.kind) {
    case Kind::kIsolate:
      cluster_.network().isolate(a);
      return true;
    case Kind::kHalves:
      for (std::size_t x = 0; x < cluster_.size(); ++x)
        for (std::size_t y = x + 1; y < cluster_.size(); ++y)
          if ((action.other >> x & 1U) != (action.other >> y & 1U)) cluster_.network().cut(x, y);
      return true;
    case Kind::kSwizzle:
      swizzle(action.other, action.amount);
      return true;
    case Kind::kHeal:
      cluster_.network().heal_all();
      cluster_.network().set_faults({});
      cluster_.network().set_region_bandwidth(0);
      return true;
    default:
      break;
  }
  if (a == b) return false;
  LinkFaults faults;
  switch (action.kind) {
    case Kind::kCut:
      cluster_.network().cut(a, b);
      return true;
    case Kind::kFlap:
      for (int i = 0; i < 6; ++i) {
        i % 2 == 0 ? cluster_.network().cut(a, b) : cluster_.network().heal(a, b);
        cluster_.run_for(action.amount);
      }
      return true;
    case Kind::kOneWay:
      cluster_.network().block(a, b, true);
      return true;
    case Kind::kClog:
      cluster_.network().clog(a, b);
      return true;
    case Kind::kUnclog:
      cluster_.network().unclog(a, b);
      return true;
    case Kind::kSlowLink:
      faults.max_delay_us = action.amount * 1000;
      faults.reordered = action.amount % 2 == 0;
      break;
    case Kind::kLossy:
      faults.lost_permille = static_cast<std::uint32_t>(action.amount);
      faults.repeated_permille = static_cast<std::uint32_t>(400 - action.amount);
      faults.reordered = action.amount % 2 == 0;
      break;
    default:  // kReplay
      faults.replayed_permille = static_cast<std::uint32_t>(action.amount);
      faults.reordered = true;
      faults.max_delay_us = 100 * action.amount;
  }
  cluster_.network().set_link_faults(a, b, faults);
  return true;
}

// Nodes are cut off one after the other, and come back in another order.
void NetworkFaults::swizzle(std::uint32_t members, std::int64_t ms) {
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    if ((members >> node & 1U) == 0) continue;
    cluster_.network().isolate(node);
    cluster_.run_for(ms);
  }
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    const std::size_t node = (i + members) % cluster_.size();
    if ((members >> node & 1U) == 0) continue;
    for (std::size_t other = 0; other < cluster_.size(); ++other)
      if (other != node) cluster_.network().heal(node, other);
    cluster_.run_for(ms);
  }
}

bool NetworkFaults::apply_to_regions(const Action& action) {
  const std::string here = cluster_.regions().site(action.node);
  const std::string there = cluster_.regions().site(action.other);
  switch (action.kind) {
    case Kind::kCutRegions:
      cluster_.network().cut_regions(here, there);
      return true;
    case Kind::kSilenceRegions:
      for (std::size_t a = 0; a < cluster_.size(); ++a) {
        for (std::size_t b = 0; b < cluster_.size(); ++b) {
          if (cluster_.regions().site(a) != here || cluster_.regions().site(b) != there) continue;
          cluster_.network().block(a, b, true);
          cluster_.network().block(b, a, true);
        }
      }
      return true;
    case Kind::kNarrow:
      cluster_.network().set_region_bandwidth(action.amount);
      return true;
    default:  // kKillRelay, which counts once it has hit
      far_write_.reset();
      cluster_.effects().crash_after_commit([this](std::size_t node, const Effects& effects) {
        if (!is_relaying(node, effects)) return false;
        log_.say([&] { return absl::StrCat("n", node + 1, " dies between commit and relay"); });
        log_.count(Kind::kKillRelay);
        return true;
      });
      return false;
  }
}

void NetworkFaults::note_far_write(std::size_t node, const Event& event) {
  const auto* heard = std::get_if<FromPeer>(&event);
  far_write_.reset();
  if (heard != nullptr && carries_writes(heard->message) &&
      cluster_.regions().distance_us(node, heard->from.value) > 0)
    far_write_.emplace(node, heard->message.partition);
}

// It has just committed a write from another region, and is about to send writes of that partition to its own.
bool NetworkFaults::is_relaying(std::size_t node, const Effects& effects) {
  const auto far_write = std::exchange(far_write_, std::nullopt);
  if (far_write == std::nullopt || far_write->first != node || effects.batch.empty()) return false;
  return std::any_of(effects.messages.begin(), effects.messages.end(), [&](const Envelope& sent) {
    return carries_writes(sent.message) && sent.message.partition == far_write->second &&
           cluster_.regions().distance_us(node, sent.to.front().value) == 0;
  });
}

}  // namespace kv::sim
