// ClientTransaction: the commands that a client has queued since MULTI, and the keys that it watches.
//
// It charges both to the client's memory account. EXEC takes them out and runs them
// (transaction_commands.cc). Only is_executing() and set_executing() are thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <string>
#include <vector>

#include "node/redis/table/arguments.h"
#include "node/runtime/memory/budget.h"
#include "node/storage/keys.h"

namespace kv {

struct WatchedKey {
  storage::Bucket database;
  std::string key;
  std::string digest;  // The key's digest at WATCH. EXEC runs nothing if it has changed.
};

class ClientTransaction {
 public:
  struct Contents {
    std::vector<redis::Args> queued;
    std::vector<WatchedKey> watched;
    bool is_aborted = false;  // A command was rejected after MULTI, so EXEC must run nothing.
  };

  // `memory` must outlive this object.
  explicit ClientTransaction(MemoryAccount& memory) : memory_(memory) {}

  // Opens the transaction. Precondition: !is_open().
  void begin() { is_open_ = true; }
  // Returns true between MULTI and EXEC or DISCARD.
  bool is_open() const { return is_open_; }

  // Must be called for each command that is offered to the queue. Follows the transaction's SELECTs,
  // starting from the database `selected`, and returns the number of the command's database.
  int follow_select(const redis::Args& args, int selected);
  // Appends a command. Precondition: is_open().
  void enqueue(const redis::Args& args);
  const std::vector<redis::Args>& queued() const { return contents_.queued; }
  // Makes the coming EXEC fail. Does nothing unless the transaction is open.
  void mark_aborted() { contents_.is_aborted |= is_open_; }

  void watch(WatchedKey watched);
  void unwatch_all();
  bool is_watching() const { return !contents_.watched.empty(); }

  // Both close the transaction, unwatch all keys and release the charged memory.
  Contents take();
  void discard() { take(); }

  // True while EXEC runs one of the queued commands by itself. Such a command must not block.
  bool is_executing() const { return is_executing_; }
  void set_executing(bool is_executing) { is_executing_ = is_executing; }

 private:
  void charge_memory();

  MemoryAccount& memory_;
  Contents contents_;
  bool is_open_ = false;
  int database_ = 0;  // The database that will be selected after the queued commands.
  std::size_t queued_bytes_ = 0;
  std::size_t watched_bytes_ = 0;
  std::atomic<bool> is_executing_{false};
};

}  // namespace kv
