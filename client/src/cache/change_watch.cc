#include "client/src/cache/change_watch.h"

#include <chrono>
#include <set>
#include <utility>

namespace kv::client {
namespace {

constexpr std::size_t kMostNodes = 8;
constexpr std::chrono::milliseconds kTryAgainAfter{500};
constexpr std::chrono::milliseconds kAfterDenial{30'000};  // each is a line in the node's log
constexpr std::chrono::milliseconds kBeginsWithin{1000};
constexpr std::chrono::milliseconds kLookForNodesEvery{1000};

}  // namespace

ChangeWatch::ChangeWatch(const Cluster& cluster, const std::string& bucket,
                         const Listener& listener)
    : cluster_(cluster), bucket_(bucket), listener_(listener) {
  watch_members();
  const auto until = std::chrono::steady_clock::now() + kBeginsWithin;
  for (auto& [address, node] : nodes_) node.tried.get_future().wait_until(until);
  looking_ = std::jthread([this](const std::stop_token& stop) {
    while (pause(stop, kLookForNodesEvery)) watch_members();
  });
}

ChangeWatch::~ChangeWatch() {
  looking_ = {};
  for (auto& [address, node] : nodes_) node.thread.request_stop();  // all at the same time
}

void ChangeWatch::watch_members() {
  const std::vector<std::shared_ptr<Node>> members = cluster_.nodes();
  std::set<std::string> addresses;
  for (const std::shared_ptr<Node>& member : members) addresses.insert(member->address());
  std::erase_if(nodes_, [&](const auto& node) { return !addresses.contains(node.first); });
  for (const std::shared_ptr<Node>& member : members) {
    if (nodes_.size() == kMostNodes) break;
    const auto [added, is_new] = nodes_.try_emplace(member->address(), *member);
    if (!is_new) continue;
    added->second.thread = std::jthread(
        [this, &node = added->second](const std::stop_token& stop) { follow(node, stop); });
  }
}

void ChangeWatch::follow(OfNode& node, const std::stop_token& stop) const {
  for (bool has_tried = false; !stop.stop_requested(); has_tried = true) {
    bool has_begun = false;
    const auto ended =
        watch(node.cluster,
              {.bucket = bucket_, .patience = std::chrono::milliseconds(2000), .stop = stop},
              [&](WatchUpdate&& update) {
                if (!std::exchange(has_begun, true)) {
                  listener_.on_gap();
                  if (!std::exchange(has_tried, true)) node.tried.set_value();
                }
                if (!update.event.has_value()) return true;
                std::vector<Dot> dots;
                for (const WatchEvent::Version& version : update.event->shown)
                  dots.push_back(version.dot);
                listener_.on_change(update.event->key, dots);
                return true;
              });
    if (!ended.ok() && has_begun) listener_.on_gap();
    if (!has_tried) node.tried.set_value();
    const Failure failure = ended.ok() ? Failure{} : ended.failure();
    pause(stop, is_denial(failure) ? kAfterDenial : kTryAgainAfter + failure.retry_after);
  }
}

}  // namespace kv::client
