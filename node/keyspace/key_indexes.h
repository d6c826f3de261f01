// What commands have worked out from the leaves of one resident key, such as the order of a list, and
// which of those leaves have changed since. There is an index for each kind in storage::kOrdered
// that was asked for. What it holds is opaque here. Not thread-safe.
#pragma once

#include <cstddef>
#include <forward_list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"

namespace kv {

class KeyIndex {
 public:
  class Content {
   public:
    virtual ~Content() = default;
    virtual std::size_t elements() const = 0;
    virtual std::size_t bytes() const = 0;  // of memory
  };
  enum class State {
    kLost,      // changes are not noted, so the content is to be read anew
    kFollowed,  // the content is right, but for the changed leaves
    kCut,       // all has gone at once, but perhaps for the changed leaves
  };

  explicit KeyIndex(char kind);

  State state() const { return state_; }
  void begin(State state);  // with no changed leaves

  std::size_t changes() const { return changes_; }
  // By the names of the leaves; one may come twice.
  void visit_changed(absl::FunctionRef<void(std::string_view leaf)> visit) const;

  std::unique_ptr<Content> content;  // or null

 private:
  friend class KeyIndexes;

  void note(std::string_view leaf);
  void append(std::string_view leaf);
  void remove_repeated();
  std::size_t most_changes() const;

  const std::string first_;  // what the names of its leaves begin with
  std::string changed_;      // each name after its size
  std::size_t changes_ = 0;
  std::size_t distinct_ = 0;  // of those, when they were last counted
  State state_ = State::kLost;
  const char kind_;
  bool was_cut_ = false;  // to read it anew may take long, however small it is
};

class KeyIndexes {
 public:
  KeyIndex& of(char kind);  // it stays where it is; a new one is lost
  const KeyIndex* find(char kind) const;

  // An index is lost when catching up would cost more than reading it anew.
  void note(std::string_view leaf);
  void cut(const std::vector<std::string_view>& left);  // everything has gone but for these leaves
  void lose(bool only_cut);

  void erase_lost();
  bool empty() const { return all_.empty(); }
  std::size_t bytes() const;  // of memory, beside the object itself

 private:
  std::forward_list<KeyIndex> all_;
};

}  // namespace kv
