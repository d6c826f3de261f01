// For tests and the simulator: compares the stored indexes on a disk with a recount of their leaves.
// It parses the rows itself, and shares no code with the tree or with the writer of indexes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/base/bytes.h"
#include "node/base/sealed.h"
#include "node/keyspace/index/collection.h"
#include "node/keyspace/index/index_header.h"
#include "node/keyspace/index/sort_key.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/keyspace/layout/score.h"
#include "node/storage/memory_engine.h"
#include "node/storage/record_codec.h"
#include "proto/shared/fixed_point.h"

namespace kv::sim {

class IndexRecount {
 public:
  // Describes the first fault in the partition's trusted indexes, or returns "" if they have none.
  static std::string fault_in(const storage::MemoryEngine& engine, Partition partition) {
    return IndexRecount(engine, partition).check_all();
  }

 private:
  using Elements = std::vector<std::pair<double, std::string>>;
  struct ElementLeaves {
    Object assigned;
    Object added;
    Object expiry;
  };

  IndexRecount(const storage::MemoryEngine& engine, Partition partition)
      : engine_(engine), partition_(partition) {
    const std::string prefix = storage::indexes_prefix(partition);
    engine.inspect(storage::Family::kMeta, prefix, storage::prefix_end(prefix),
                   [&](std::string_view key, std::string_view row) {
                     rows_.emplace(key.substr(prefix.size()), unseal(row).value_or(""));
                     return true;
                   });
  }

  // Removes a row from those that are not yet accounted for, and returns it.
  std::string take(const std::string& key) {
    auto row = rows_.extract(key);
    return row.empty() ? "" : std::move(row.mapped());
  }

  // Applies the redo log to the pages, and removes it. Returns false if an edit lies outside its page.
  bool replay_log(const std::string& generation) {
    for (std::uint64_t number = 0;; ++number) {
      std::string key = generation + 'l';
      append_sortable(key, number);
      const std::string edits = take(key);
      if (edits.empty()) return true;
      for (ByteReader reader(edits); !reader.at_end();) {
        key = generation + 'p';
        append_sortable(key, reader.varint());
        append_sortable(key, reader.varint());
        std::string page = take(key);
        const std::uint64_t offset = reader.varint();
        const std::uint64_t removed = reader.varint();
        if (offset + removed > page.size()) return false;
        page.replace(offset, removed, reader.sized());
        if (!page.empty()) rows_.emplace(key, std::move(page));
      }
    }
  }

  std::string check_all() {
    if (take("T").empty()) return "";
    std::string generation = "g";
    append_sortable(generation, ByteReader(take("S")).varint());
    if (!replay_log(generation)) return "the redo log does not fit the pages";
    const std::string headers = generation + 'h';
    while (!rows_.empty() && rows_.begin()->first.starts_with(headers)) {
      const std::string prefix = rows_.begin()->first.substr(headers.size());
      const IndexHeader header = IndexHeader::decode(take(headers + prefix)).value();
      std::string pages = generation + 'p';
      append_sortable(pages, header.id);
      std::string fault = check(Collection::of(prefix).value(), header, pages);
      if (!header.is_complete() && !rows_.contains(generation + 'q' + prefix))
        fault = "is incomplete, and not queued";
      if (!fault.empty()) return "the index of " + storage::collection_of(prefix) + " " + fault;
    }
    std::erase_if(rows_, [&](const auto& row) { return row.first.starts_with(generation + 'q'); });
    return rows_.empty() ? "" : std::to_string(rows_.size()) + " rows belong to no index";
  }

  std::string check(const Collection& collection, const IndexHeader& header,
                    const std::string& pages) {
    Elements indexed;
    const CountedTree::Root& root = header.root;
    if (root.size > 0 && !read_tree(pages, root.page, root.height, root.size, indexed))
      return "has a wrong count in its tree";
    IndexHeader counted{.hidden = header.hidden, .next = header.next};
    const std::optional<Elements> stored = recount(collection, counted);
    if (!stored.has_value()) return "";
    if (*stored != indexed)
      return "has " + std::to_string(indexed.size()) + " elements, which differ from the " +
             std::to_string(stored->size()) + " that are stored";
    const bool is_right = counted.leaves == header.leaves &&
                          counted.hidden_leaves == header.hidden_leaves &&
                          counted.extra_leaves == header.extra_leaves;
    return is_right ? "" : "has a wrong count of leaves";
  }

  // Appends the elements below a page. Returns false unless they are `size`.
  bool read_tree(const std::string& pages, std::uint64_t number, std::uint64_t height,
                 std::uint64_t size, Elements& elements) {
    std::string key = pages;
    append_sortable(key, number);
    const std::string page = take(key);
    const std::size_t before = elements.size();
    for (ByteReader reader(page); !reader.at_end();) {
      const std::string_view slot = reader.sized();
      if (height == 0) {
        elements.emplace_back(split_sort_key(slot).score, split_sort_key(slot).name);
        continue;
      }
      const std::uint64_t below = reader.varint();
      if (!read_tree(pages, reader.varint(), height - 1, below, elements)) return false;
    }
    return elements.size() - before == size;
  }

  // Returns the elements that `header` covers, and counts their leaves in it. Returns nullopt if one
  // of them is corrupt.
  std::optional<Elements> recount(const Collection& collection, IndexHeader& header) const {
    std::map<std::string, ElementLeaves> by_name;
    bool is_intact = true;
    const auto add = [&](std::string_view key, std::string_view record) {
      key.remove_prefix(sizeof partition_.value);
      if (!header.covers(key)) return false;
      auto object = storage::decode_object(record);
      is_intact = object.ok();
      if (!is_intact) return false;
      const storage::Leaf leaf = storage::leaf_of(key).value();
      ++header.leaves;
      if (!header.hidden.dots_in(policy(leaf.policy), *object).empty()) ++header.hidden_leaves;
      header.hidden.erase_from(policy(leaf.policy), *object);
      ElementLeaves& element = by_name[leaf.path.size() > 1 ? leaf.path[1] : leaf.element];
      Object* place = leaf.policy == PolicyKind::kCounter ? &element.added : &element.assigned;
      if (leaf.path.size() > 2) place = &element.expiry;
      if (place != &element.assigned) ++header.extra_leaves;
      *place = *std::move(object);
      return true;
    };
    const std::string from = storage::object_key(partition_, collection.prefix);
    engine_.inspect(storage::Family::kObjects, from, storage::prefix_end(from), add);
    if (!is_intact) return std::nullopt;

    std::set<Elements::value_type> sorted;
    for (const auto& [name, leaves] : by_name)
      if (const auto score = score_of(collection.kind, leaves)) sorted.emplace(*score, name);
    return Elements(sorted.begin(), sorted.end());
  }

  static std::optional<std::string> value_of(PolicyKind kind, const Object& object) {
    if (object.versions.empty()) return std::nullopt;
    const std::vector<Version> shown = policy(kind).shown(object.versions);
    return shown.empty() ? std::nullopt : shown.front().value;
  }

  static std::optional<double> score_of(char kind, const ElementLeaves& leaves) {
    const auto value = with_increments(value_of(PolicyKind::kRegister, leaves.assigned),
                                       value_of(PolicyKind::kCounter, leaves.added));
    if (!value.has_value()) return std::nullopt;
    if (kind == layout::kSortedField) return layout::parse_score(*value);
    const Version* const expiry = layout::effective_field_expiry(leaves.expiry, leaves.assigned);
    return expiry == nullptr ? 0 : static_cast<double>(layout::field_expiry_ms(*expiry->value));
  }

  const storage::MemoryEngine& engine_;
  const Partition partition_;
  std::map<std::string, std::string> rows_;
};

}  // namespace kv::sim
