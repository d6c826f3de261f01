// Tells of changes of storage keys: a listener of all, and whoever waits for one. The indexes of
// keys learn of them from residents.h.
// Not thread-safe: the shard of the replicas owns it.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "node/base/time.h"
#include "node/base/types.h"

namespace kv {

class LeafWatch {
 public:
  using Keys = std::set<std::string, std::less<>>;

  // Hears of every change at once.
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void on_change(std::string_view storage_key) = 0;
    virtual void on_change_of_all() = 0;
  };
  void listen(Listener* listener) { listener_ = listener; }  // null: nobody

  // The size of an object is that of its storage key and its values; without a value, 0.
  struct Resize {
    std::optional<std::size_t> before;  // none: it was replaced without being read
    std::size_t after = 0;
    WallMs due{};  // the earliest time at which it makes its Redis key expire; 0: none
  };
  // Hears of every change too, with its sizes.
  class Meter {
   public:
    virtual ~Meter() = default;
    virtual void on_resize(Partition partition, std::string_view storage_key,
                           const Resize& resize) = 0;
    // Any leaf of the key with this prefix may have been hidden, or be shown again.
    virtual void on_change_of_key(Partition partition, std::string_view prefix) = 0;
    virtual void on_change_of_all() = 0;
  };
  void measure(Meter* meter) { meter_ = meter; }  // null: nobody
  Meter* meter() const { return meter_; }

  // The next change under the prefix puts it among the woken, once.
  void await(const std::string& prefix) { awaited_.insert(prefix); }
  void end_await(const std::string& prefix) { awaited_.erase(prefix); }
  std::size_t awaited() const { return awaited_.size(); }
  bool has_woken() const { return !woken_.empty(); }
  Keys take_woken() { return std::exchange(woken_, {}); }

  void note(std::string_view storage_key) {
    if (listener_ != nullptr) listener_->on_change(storage_key);
    // What comes last before the key is the only one that it can begin with.
    auto it = awaited_.upper_bound(storage_key);
    if (it != awaited_.begin() && storage_key.starts_with(*--it))
      woken_.insert(awaited_.extract(it));
  }
  // Anything under the prefix may have changed. The listener is not told.
  void note_under(const std::string& prefix) {
    for (auto it = awaited_.lower_bound(prefix); it != awaited_.end() && it->starts_with(prefix);)
      woken_.insert(awaited_.extract(it++));
  }
  void note_all() {
    if (listener_ != nullptr) listener_->on_change_of_all();
    if (meter_ != nullptr) meter_->on_change_of_all();
    woken_.merge(awaited_);
  }

 private:
  Keys awaited_;
  Keys woken_;
  Listener* listener_ = nullptr;
  Meter* meter_ = nullptr;
};

}  // namespace kv
