#include "node/runtime/rocksdb/tree_memtable.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <mutex>
#include <shared_mutex>

#include "node/runtime/rocksdb/entry_tree.h"

namespace kv::storage {
namespace {

class TreeMemtable final : public rocksdb::MemTableRep {
 public:
  explicit TreeMemtable(rocksdb::Allocator* allocator)
      : MemTableRep(allocator), tree_([this](std::size_t bytes) {
          char* memory = nullptr;
          MemTableRep::Allocate(bytes, &memory);
          return memory;
        }) {}

  void Insert(rocksdb::KeyHandle handle) override {
    const std::unique_lock lock(mutex_);
    tree_.insert(static_cast<const char*>(handle));
  }

  bool Contains(const char* entry) const override {
    const std::string_view key = EntryTree::key_of(entry);
    const char* const found = reader()->lower_bound(key).entry;
    return found != nullptr && EntryTree::key_of(found) == key;
  }

  void MarkReadOnly() override { is_read_only_.store(true, std::memory_order_release); }

  std::uint64_t ApproximateNumEntries(const rocksdb::Slice& from,
                                      const rocksdb::Slice& to) override {
    const Reader tree = reader();
    const std::uint64_t first = tree->estimate_rank(from.ToStringView());
    return std::max(first, tree->estimate_rank(to.ToStringView())) - first;
  }

  std::size_t ApproximateMemoryUsage() override { return 0; }  // The allocator counts the nodes.

  Iterator* GetIterator(rocksdb::Arena* arena) override;
  Iterator* GetDynamicPrefixIterator(rocksdb::Arena* arena) override;

  // Gives access to the tree, and keeps writers out while it lives.
  struct Reader {
    const EntryTree* operator->() const { return &tree; }

    const EntryTree& tree;
    std::shared_lock<std::shared_mutex> lock;
  };
  Reader reader() const {
    if (is_read_only_.load(std::memory_order_acquire)) return {tree_, {}};
    return {tree_, std::shared_lock(mutex_)};
  }

 private:
  mutable std::shared_mutex mutex_;
  std::atomic<bool> is_read_only_ = false;
  EntryTree tree_;
};

// RocksDB expects iterators in its Arena, which is not in its public headers. So it may end an
// iterator by `delete`, by the destructor alone, or not at all. A Cursor therefore manages its own
// memory, and `delete` frees nothing.
class Cursor final : public rocksdb::MemTableRep::Iterator {
 public:
  // Returns a cursor that frees its memory when it is destroyed.
  static Cursor* make(const TreeMemtable& table) {
    Memory* const memory = spare != nullptr ? spare.release() : new Memory;
    return ::new (memory) Cursor(table, memory);
  }
  // Returns a cursor that need not be destroyed. It is valid until this thread's next call.
  static Cursor* make_temporary(const TreeMemtable& table) {
    static thread_local Memory memory;
    return ::new (&memory) Cursor(table, nullptr);
  }

  // The memory must outlive the destructor, so it is freed or used again by the next cursor.
  ~Cursor() override {
    if (owned_ != nullptr) spare.reset(owned_);
  }
  Cursor(const Cursor&) = delete;
  Cursor& operator=(const Cursor&) = delete;
  static void* operator new(std::size_t) = delete;
  static void operator delete(void* /*memory*/) {}

  bool Valid() const override { return at_.entry != nullptr; }
  const char* key() const override { return at_.entry; }
  void Next() override { at_ = table_.reader()->next(at_); }
  void Prev() override { at_ = table_.reader()->before(EntryTree::key_of(at_.entry)); }
  void SeekToFirst() override { at_ = table_.reader()->first(); }
  void SeekToLast() override { at_ = table_.reader()->last(); }

  void Seek(const rocksdb::Slice& key, const char* /*entry*/) override {
    at_ = table_.reader()->lower_bound(key.ToStringView());
  }

  void SeekForPrev(const rocksdb::Slice& key, const char* entry) override {
    Seek(key, entry);
    if (!Valid() || EntryTree::key_of(at_.entry) != key.ToStringView())
      at_ = table_.reader()->before(key.ToStringView());
  }

 private:
  struct Memory {
    alignas(void*) std::array<std::byte, 64> bytes;
  };

  Cursor(const TreeMemtable& table, Memory* owned) : table_(table), owned_(owned) {
    static_assert(sizeof(Cursor) <= sizeof(Memory));
  }

  static inline thread_local std::unique_ptr<Memory> spare;

  const TreeMemtable& table_;
  Memory* const owned_;
  EntryTree::Position at_;
};

TreeMemtable::Iterator* TreeMemtable::GetIterator(rocksdb::Arena* /*arena*/) {
  return Cursor::make(*this);
}

// MemTableRep::Get() asks without an arena, and drops the iterator after one lookup.
TreeMemtable::Iterator* TreeMemtable::GetDynamicPrefixIterator(rocksdb::Arena* arena) {
  return arena == nullptr ? Cursor::make_temporary(*this) : Cursor::make(*this);
}

class TreeMemtables final : public rocksdb::MemTableRepFactory {
 public:
  const char* Name() const override { return "DunlinTreeMemtables"; }

  using MemTableRepFactory::CreateMemTableRep;
  rocksdb::MemTableRep* CreateMemTableRep(const rocksdb::MemTableRep::KeyComparator& /*order*/,
                                          rocksdb::Allocator* allocator,
                                          const rocksdb::SliceTransform* /*prefixes*/,
                                          rocksdb::Logger* /*logger*/) override {
    return new TreeMemtable(allocator);
  }
};

}  // namespace

std::shared_ptr<rocksdb::MemTableRepFactory> tree_memtables() {
  return std::make_shared<TreeMemtables>();
}

}  // namespace kv::storage
