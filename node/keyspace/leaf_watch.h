// Passes changes of a shard's stored objects on to key counts (Listener), size limits (Meter) and
// blocked clients (await). Indexes learn of changes from the key cache instead. Not thread-safe.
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

  // Is told of every change while it is being made.
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void on_change(std::string_view storage_key) = 0;
    // Any object may have changed, for example because a replica was discarded.
    virtual void on_change_of_all() = 0;
  };
  // Sets the one listener. Null removes it.
  void listen(Listener* listener) { listener_ = listener; }

  // The old and new size of an object: the bytes of its storage key and values, or 0 if it has no
  // value.
  struct Resize {
    // It is nullopt if the old object was replaced without being read.
    std::optional<std::size_t> before;
    std::size_t after = 0;
    WallMs due{};  // The earliest expiry stored in the new object, or 0.
  };
  // Is told of every visible change, with the sizes.
  class Meter {
   public:
    virtual ~Meter() = default;
    virtual void on_resize(Partition partition, std::string_view storage_key,
                           const Resize& resize) = 0;
    // Any leaf of the key with this prefix may have become hidden or visible.
    virtual void on_change_of_key(Partition partition, std::string_view prefix) = 0;
    virtual void on_change_of_all() = 0;
  };
  // Sets the one meter. Null removes it.
  void measure(Meter* meter) { meter_ = meter; }
  Meter* meter() const { return meter_; }

  // Waits for the next change of a storage key that starts with `prefix`. No awaited prefix may
  // start with another.
  void await(const std::string& prefix) { awaited_.insert(prefix); }
  void end_await(const std::string& prefix) { awaited_.erase(prefix); }
  // Returns the number of awaited prefixes.
  std::size_t awaited() const { return awaited_.size(); }
  bool has_woken() const { return !woken_.empty(); }
  // Returns and clears the prefixes under which a change has happened. They are no longer awaited.
  Keys take_woken() { return std::exchange(woken_, {}); }

  // Reports the change of one object to the listener, and wakes its prefix.
  void note(std::string_view storage_key) {
    if (listener_ != nullptr) listener_->on_change(storage_key);
    // Only the last prefix that sorts before the key can match it.
    auto it = awaited_.upper_bound(storage_key);
    if (it != awaited_.begin() && storage_key.starts_with(*--it))
      woken_.insert(awaited_.extract(it));
  }
  // Wakes all awaited prefixes that start with `prefix`. The listener is not told.
  void note_under(const std::string& prefix) {
    for (auto it = awaited_.lower_bound(prefix); it != awaited_.end() && it->starts_with(prefix);)
      woken_.insert(awaited_.extract(it++));
  }
  // Reports to everyone that any object may have changed.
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
