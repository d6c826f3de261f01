// Which storage keys have changed since somebody looked, for whoever keeps something in memory that is worked out from them.
// Not thread-safe: the shard of the replicas owns it.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace kv {

class LeafWatch {
 public:
  using Keys = std::set<std::string, std::less<>>;
  struct Changes {
    Keys keys;
    bool is_cut = false;  // of what was there before, only these are left
  };

  // Hears of every change at once, whether or not it is watched.
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void on_change(std::string_view storage_key) = 0;
    virtual void on_change_of_all() = 0;
  };
  void listen(Listener* listener) { listener_ = listener; }  // null: nobody

  // From now on, what changes under the prefix is noted. Precondition: no watched prefix begins with another.
  void watch(const std::string& prefix) { changed_[prefix] = {}; }
  void end(const std::string& prefix) { changed_.erase(prefix); }

  // Everything under the prefix has gone at once, but for these. It is watched from now on, whether or not it was.
  void cut(const std::string& prefix, Keys left) { changed_[prefix] = {std::move(left), true}; }
  bool is_cut(const std::string& prefix) const {
    const auto it = changed_.find(prefix);
    return it != changed_.end() && it->second.is_cut;
  }
  void end_if_cut(const std::string& prefix) {
    if (is_cut(prefix)) end(prefix);
  }

  // Noted since the last call. None: it is not watched, or no longer, because too much has changed.
  std::optional<Changes> take(const std::string& prefix) {
    const auto it = changed_.find(prefix);
    return it == changed_.end() ? std::nullopt : std::optional(std::exchange(it->second, {}));
  }

  // The next change under the prefix puts it among the woken, once.
  void await(const std::string& prefix) { awaited_.insert(prefix); }
  void end_await(const std::string& prefix) { awaited_.erase(prefix); }
  std::size_t awaited() const { return awaited_.size(); }
  bool has_woken() const { return !woken_.empty(); }
  Keys take_woken() { return std::exchange(woken_, {}); }

  void note(std::string_view storage_key) {
    if (listener_ != nullptr) listener_->on_change(storage_key);
    if (const auto it = prefix_of(changed_, storage_key); it != changed_.end()) {
      it->second.keys.emplace(storage_key);
      if (it->second.keys.size() > kMost) changed_.erase(it);
    }
    if (const auto it = prefix_of(awaited_, storage_key); it != awaited_.end())
      woken_.insert(awaited_.extract(it));
  }
  void note_all() {
    if (listener_ != nullptr) listener_->on_change_of_all();
    changed_.clear();
    woken_.merge(awaited_);
  }

 private:
  static const std::string& text_of(const std::string& prefix) { return prefix; }
  static const std::string& text_of(const std::pair<const std::string, Changes>& watched) {
    return watched.first;
  }
  // What comes last before the key is the only one that it can begin with.
  template <typename Prefixes>
  static typename Prefixes::iterator prefix_of(Prefixes& prefixes, std::string_view storage_key) {
    auto it = prefixes.upper_bound(storage_key);
    if (it == prefixes.begin()) return prefixes.end();
    --it;
    return storage_key.starts_with(text_of(*it)) ? it : prefixes.end();
  }

  static constexpr std::size_t kMost = 100'000;

  std::map<std::string, Changes, std::less<>> changed_;
  Keys awaited_;
  Keys woken_;
  Listener* listener_ = nullptr;
};

}  // namespace kv
