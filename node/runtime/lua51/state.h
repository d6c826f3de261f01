// A Lua state, and the bounds of each call of a script in it: memory, and the processor's time.
// The clock is looked at after so many steps: Lua's instructions, and what functions charge for the
// work that they do beside them. Beyond a bound the script ends, also if it catches errors. An
// error that no protected call catches is a std::runtime_error: Lua itself would end the node.
//
// Garbage is no memory of the script. Lua 5.1 cannot collect it while it allocates, so the heap may
// exceed the bound until the next instruction or return, where it is collected and judged.
// Not thread-safe; a thread has one call at a time.
#pragma once

#include <algorithm>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "node/runtime/lua51/lua51.h"
#include "node/runtime/memory/heap_charge.h"

namespace kv::scripts {

constexpr std::int64_t kMaxProcessorMs = 1000;
constexpr std::int64_t kTimesOfLongScan = 5;  // see State::allow_long_scan()
constexpr std::size_t kMaxMemoryBytes = 64 * 1024 * 1024;
constexpr std::size_t kMaxBlockBytes = 8 * 1024 * 1024;  // one text, or one table's array
// What the heap may have beyond the bound: garbage, a string, its pieces and Lua's buffer.
constexpr std::size_t kGarbageBytes = 4 * kMaxBlockBytes;

struct Bounds {
  std::int64_t processor_ms = kMaxProcessorMs;
  std::size_t memory_bytes = kMaxMemoryBytes;
  MemoryBudget* budget = &MemoryBudget::unlimited();  // is charged during the call
};

class State {
 public:
  State();
  ~State();
  State(const State&) = delete;
  State& operator=(const State&) = delete;

  lua_State* lua() { return lua_; }
  std::size_t heap_bytes() const { return heap_; }  // with garbage
  // A script has run into a bound, perhaps in the midst of Lua's own work; or it has changed
  // what the next one would find.
  bool is_spoiled() const { return is_late_ || was_out_of_memory_ || is_changed_; }
  // Of the last call.
  bool was_late() const { return is_late_; }
  bool was_refused_memory() const { return was_refused_memory_; }

  // While it lives, a script runs on this thread, with its own bounds and random numbers.
  class Call {
   public:
    Call(State& state, const Bounds& bounds);
    ~Call();
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;

   private:
    State& state_;
  };

  // A write to this table spoils the state. Precondition: it lives as long as the state.
  void freeze(const void* table);
  // While it is not set, writes to frozen tables do not.
  void set_frozen(bool is_frozen) { is_frozen_ = is_frozen; }
  // For the rest of the call, such a write raises an error instead.
  void reject_changes() { rejects_changes_ = true; }
  void note_write(const void* table) {
    if (is_frozen(table)) note_change();
  }
  bool is_frozen(const void* table) const {
    return frozen_filter_[filter_bit(table)] && is_frozen_ &&
           std::find(frozen_.begin(), frozen_.end(), table) != frozen_.end();
  }

  // As a script sees it. Earlier scripts' garbage is freed first: it would tell their strings.
  std::size_t used_bytes();

  static State& of(lua_State* lua);

  // As luaL_loadbuffer(), but it fails once the call's time is over: some sources take quadratic time.
  int compile(std::string_view source, const char* name);

  // A step is about as long as one of Lua's instructions. An error once the time is over.
  void charge(std::int64_t steps);
  // For looking at so many bytes once.
  void charge_bytes(std::size_t bytes);
  // Where no error can be raised: the clock is looked at before the next instruction.
  void note(std::size_t steps);
  // Nothing of the script may run any more.
  bool is_over() const { return is_late_ || is_ended_; }
  // Raises an error that goes on whatever the script catches.
  void end(const char* why);

  // Memory that is not Lua's, and that the script makes this node use: counted before it is. An error if it is too much.
  void charge_memory(std::size_t bytes);
  void give_back(std::size_t bytes) { charged_ -= bytes; }

  // What the shard holds of a write until the script has ended. It counts after a long scan.
  void note_uncommitted(std::size_t bytes);
  // The script scans very many keys. It gets more time, as long as its writes fit into the budget.
  // `is_paged`: writes that do not fit also fail within its usual time.
  void allow_long_scan(bool is_paged) {
    may_take_long_ = true;
    is_paged_ |= is_paged;
  }

  // While a coroutine runs, errors are raised in it, and it is stopped in time. An error if too many have been resumed by each other: they
  // share the stack of this thread.
  class Within {
   public:
    Within(State& state, lua_State* coroutine);
    ~Within();
    Within(const Within&) = delete;
    Within& operator=(const Within&) = delete;

   private:
    State& state_;
    lua_State* const before_;
  };

  std::uint64_t random = 0;  // of math.random: 48 bits
  static std::uint64_t random_from(std::uint32_t seed) {
    return std::uint64_t{seed} << 16 | 0x330E;
  }

 private:
  static void* allocate(void* self, void* block, std::size_t old_bytes, std::size_t new_bytes);
  static void look(lua_State* lua, lua_Debug* event);
  void set_hook(lua_State* lua) const;
  void note_change();
  bool has_room_for_writes() const;
  std::int64_t allowed_ms() const;
  bool is_out_of_time();
  const char* push_why_late();
  void check_time();
  bool has_room(std::size_t bytes, std::size_t limit) const;
  bool has_room(std::size_t bytes) const { return has_room(bytes, bounds_.memory_bytes); }
  void charge_budget() {
    if (charge_.has_value()) charge_->set(heap_ + charged_ + uncommitted_);
  }
  bool make_room(std::size_t bytes);
  void note_growth(std::size_t bytes);

  static constexpr std::size_t kFilterBits = 1024;
  static std::size_t filter_bit(const void* table) {
    return reinterpret_cast<std::uintptr_t>(table) / 16 % kFilterBits;
  }

  std::vector<const void*> frozen_;
  std::bitset<kFilterBits> frozen_filter_;  // every assignment to a table asks
  bool is_frozen_ = false;
  bool is_changed_ = false;
  std::size_t heap_ = 0;
  bool was_out_of_memory_ = false;

  // Of the call.
  Bounds bounds_;
  std::optional<HeapCharge> charge_;
  std::int64_t started_us_ = 0;
  std::size_t heap_before_ = 0;
  std::size_t charged_ = 0;  // bytes beside the heap
  std::size_t uncommitted_ = 0;
  bool may_take_long_ = false;
  bool is_paged_ = false;
  bool rejects_changes_ = false;
  bool has_collected_ = false;
  bool is_large_ = false;           // the collector works in whole cycles
  bool may_hold_too_much_ = false;  // the next hook finds out
  std::size_t grown_beyond_ = 0;    // bytes beyond the bound, since the collector was last urged
  bool was_refused_memory_ = false;
  std::int64_t steps_ = 0;  // since the last look at the clock
  bool looks_soon_ = false;
  bool is_late_ = false;
  bool is_ended_ = false;
  lua_State* lua_ = nullptr;
  lua_State* running_ = nullptr;  // that, or a coroutine
  int coroutines_ = 0;            // that wait for each other
};

}  // namespace kv::scripts
