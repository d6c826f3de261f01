// The in-memory indexes of one cached key. An *index* is what commands have derived from the leaves of
// one kind (layout::kOrdered), such as the order of a list.
//
// Commands build and update the content, which is opaque here. These classes record which leaves have
// changed since, including by writes of other nodes. Every `leaf` is a leaf name. Not thread-safe.
#pragma once

#include <cstddef>
#include <forward_list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/base/hlc.h"

namespace kv {

class KeyIndex {
 public:
  class Content {
   public:
    virtual ~Content() = default;
    virtual std::size_t elements() const = 0;
    // Returns the memory in use.
    virtual std::size_t bytes() const = 0;
  };
  enum class State {
    kInvalid,    // Changes are not tracked, so the content must be rebuilt.
    kTracked,    // The content is correct except for the changed leaves.
    kTruncated,  // The content is obsolete: only changed leaves can be visible.
  };

  explicit KeyIndex(char kind);

  char kind() const { return kind_; }
  State state() const { return state_; }
  // Enters `state` with an empty list of changed leaves.
  void begin(State state);
  // Makes the index invalid, and frees its content.
  void discard() {
    begin(State::kInvalid);
    content.reset();
  }

  // Says that a rebuild may have to skip many hidden leaves, so that more changes are worth tracking.
  void expect_hidden_leaves() { has_hidden_leaves_ = true; }

  // Records a change if the leaf is of this kind. The index becomes invalid once applying the
  // changes would cost more than rebuilding it.
  void note(std::string_view leaf);
  // Count and visit the changed leaves. A leaf may occur more than once.
  std::size_t changes() const { return changes_; }
  void visit_changed(absl::FunctionRef<void(std::string_view leaf)> visit) const;

  // Returns the heap memory in use.
  std::size_t bytes() const {
    return changed_.capacity() + (content == nullptr ? 0 : content->bytes());
  }

  std::unique_ptr<Content> content;  // Null until a command has built it.

 private:
  void append(std::string_view leaf);
  void remove_repeated();
  std::size_t most_changes() const;

  const std::string first_;  // The common prefix of the names of this kind.
  std::string changed_;      // The changed names, each preceded by its length.
  std::size_t changes_ = 0;
  std::size_t distinct_ = 0;  // `changes_` after duplicates were last removed.
  State state_ = State::kInvalid;
  const char kind_;
  // If true, a rebuild may have to skip many hidden leaves, however small the index is.
  bool has_hidden_leaves_ = false;
};

class KeyIndexes {
 public:
  // Returns the index of this kind, and creates an invalid one if necessary. Its address is stable.
  KeyIndex& of(char kind);
  // Returns the index of this kind, or null.
  const KeyIndex* find(char kind) const;

  // Tells every index that a leaf has changed.
  void note(std::string_view leaf);
  // Records that a lazy delete has hidden all leaves of the key except `survivors`.
  void truncate(const std::vector<std::string_view>& survivors);
  // Makes all indexes invalid, or only the truncated ones.
  void invalidate(bool only_truncated);

  // Must precede each use. Makes the indexes invalid if they were built under another horizon of the
  // key (lifetime.h), which can move without a write.
  void use_horizon(Hlc horizon);

  void erase_invalid();
  bool empty() const { return all_.empty(); }
  // Returns the heap memory in use.
  std::size_t bytes() const;

 private:
  std::forward_list<KeyIndex> all_;
  Hlc horizon_{};
};

}  // namespace kv
