// What all nodes say of themselves, for the page that shows the cluster. It asks them only when somebody looks, at most once a second
// however many do, and remembers what each said last. Thread-safe.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kv/v1/overview.pb.h"
#include "node/base/mutex.h"
#include "node/base/time.h"

namespace kv {

class ClusterView {
 public:
  struct Answer {
    std::string state;            // as in ClusterOverview::Node
    v1::NodeOverview overview{};  // if it is "up"
  };
  struct Peer {
    std::string id;
    bool is_connected = false;
  };
  // What it asks. Those with `done` call back exactly once, within seconds, on any thread.
  struct Sources {
    std::string self;  // the id of this node
    std::function<v1::ClusterResponse()> cluster;
    std::function<std::vector<Peer>()> peers;  // all other members
    std::function<void(const std::string& id, std::function<void(Answer)> done)> ask;  // or itself
    std::function<void(std::function<void(std::vector<v1::Bucket>)> done)> list_buckets;
    std::int64_t fresh_us = 1'000'000;  // so long nobody is asked again
  };

  explicit ClusterView(Sources sources) : sources_(std::move(sources)) {}
  ~ClusterView() { stop(); }
  void stop();  // waits for what was asked; nobody looks any more

  // Calls back once overview() is up to date; on any thread.
  void look(std::function<void()> done);
  v1::ClusterOverview overview() const;

 private:
  struct Known {
    std::string state;
    std::int64_t seen_ms = 0;
    v1::NodeOverview overview;
  };

  std::size_t begin(const std::vector<Peer>& peers) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void resume();
  void handle_answer(const std::string& id, Answer answer);

  const Sources sources_;
  mutable Mutex mutex_;
  std::condition_variable answered_;
  std::map<std::string, Known> known_ ABSL_GUARDED_BY(mutex_);  // by id
  std::vector<v1::Bucket> buckets_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::string> to_ask_ ABSL_GUARDED_BY(mutex_);
  std::size_t under_way_ ABSL_GUARDED_BY(mutex_) = 0;  // questions
  std::vector<std::function<void()>> waiting_ ABSL_GUARDED_BY(mutex_);
  Instant asked_at_ ABSL_GUARDED_BY(mutex_){INT64_MIN / 2};
};

}  // namespace kv
