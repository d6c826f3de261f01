// The Lua state of one call of a script, and the bounds of what it may do: memory, and the processor's time. The clock is looked at after
// so many steps: Lua's instructions, and what functions charge for the work that they do beside them. Beyond a bound the script ends, also
// if it catches errors. An error that no protected call catches is a std::runtime_error: Lua itself would end the node. Not thread-safe;
// a thread has one at a time.
#pragma once

#include <cstddef>
#include <cstdint>

#include "node/runtime/lua51/lua51.h"

namespace kv::scripts {

constexpr std::int64_t kMaxProcessorMs = 1000;
constexpr std::size_t kMaxMemoryBytes = 64 * 1024 * 1024;
constexpr std::size_t kMaxBlockBytes = 8 * 1024 * 1024;  // one text, or one table's array

class State {
 public:
  explicit State(std::int64_t max_processor_ms);
  ~State();
  State(const State&) = delete;
  State& operator=(const State&) = delete;

  lua_State* lua() { return lua_; }
  std::size_t used_bytes() const { return used_; }

  static State& of(lua_State* lua);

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
  void give_back(std::size_t bytes) { used_ -= bytes; }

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

  std::uint64_t random;  // of math.random: 48 bits
  static std::uint64_t random_from(std::uint32_t seed) {
    return std::uint64_t{seed} << 16 | 0x330E;
  }

 private:
  static void* allocate(void* self, void* block, std::size_t old_bytes, std::size_t new_bytes);
  static void count(lua_State* lua, lua_Debug*);
  void check_time();

  const std::int64_t max_processor_ms_;
  const std::int64_t started_us_;
  std::size_t used_ = 0;
  std::int64_t steps_ = 0;  // since the last look at the clock
  bool looks_soon_ = false;
  bool is_late_ = false;
  bool is_ended_ = false;
  lua_State* lua_ = nullptr;
  lua_State* running_ = nullptr;  // that, or a coroutine
  int coroutines_ = 0;            // that wait for each other
};

}  // namespace kv::scripts
