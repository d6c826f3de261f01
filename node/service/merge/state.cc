#include "node/service/merge/state.h"

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <ctime>

#include "node/base/check.h"
#include "node/runtime/shard/thread_stacks.h"
#include "node/service/merge/sandbox.h"

namespace kv::lua {
namespace {

// Between two looks at the clock. One instruction can go through two texts as long as the largest block (comparing such of 4 MiB
// takes up to a fifth of a second), so beyond this size of a block fewer are left between the looks.
constexpr int kStepsPerHook = 1000;
constexpr std::size_t kSmallBlockBytes = 16 * 1024;
constexpr std::int64_t kStepsPerLook = 10'000;  // of a function that charges so many at once
constexpr std::size_t kBytesPerStep = 16;

std::int64_t processor_us() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::int64_t{time.tv_sec} * 1'000'000 + time.tv_nsec / 1000;
}

thread_local MemoryBudget* budget_of_thread = &MemoryBudget::unlimited();

}  // namespace

void charge_thread_to(MemoryBudget& budget) { budget_of_thread = &budget; }

State::State()
    : charge_(*budget_of_thread, MemoryKind::kMergeFunctions),
      started_us_(processor_us()),
      largest_block_(kSmallBlockBytes),
      steps_per_hook_(kStepsPerHook) {
  lua_ = lua_newstate(allocate, this);
  KV_CHECK(lua_ != nullptr, "an empty state is far below the limit");
  *static_cast<State**>(lua_getextraspace(lua_)) = this;
  lua_sethook(lua_, count, LUA_MASKCOUNT, steps_per_hook_);
}

State::~State() { lua_close(lua_); }

void* State::allocate(void* self, void* block, std::size_t old_bytes, std::size_t new_bytes) {
  State& state = *static_cast<State*>(self);
  const std::size_t had = block == nullptr ? 0 : old_bytes;  // else it is a kind of object
  if (new_bytes == 0) {
    std::free(block);
    state.used_ -= had;
    state.charge_.set(state.used_);
    return nullptr;
  }
  // Lua counts on it that a block can always be made smaller.
  const bool grows = new_bytes > had;
  // If an object is refused, Lua collects its garbage and asks again. The buffer of a function such
  // as string.rep just fails. So that may exceed the limit, and the string made of it may not.
  const bool is_object = block == nullptr && old_bytes != 0;
  const std::size_t limit = is_object ? kMaxMemoryBytes : kMaxPeakBytes;
  if (grows && (new_bytes > kMaxBlockBytes || state.used_ - had + new_bytes > limit))
    return nullptr;
  void* moved = std::realloc(block, new_bytes);
  KV_CHECK(moved != nullptr || grows, "a block can be made smaller");
  if (moved == nullptr) return nullptr;
  if (new_bytes > state.largest_block_) state.note_block(new_bytes);
  if (grows) state.steps_ += static_cast<std::int64_t>((new_bytes - had) / kBytesPerStep);
  state.used_ = state.used_ - had + new_bytes;
  state.charge_.set(state.used_);
  state.peak_ = std::max(state.peak_, state.used_);
  return moved;
}

// Safe here: lua_sethook() may be called at any time, also from a signal's handler.
void State::note_block(std::size_t bytes) {
  largest_block_ = std::bit_ceil(bytes);
  steps_per_hook_ =
      std::max(1, static_cast<int>(kStepsPerHook * kSmallBlockBytes / largest_block_));
  if (lua_ != nullptr) lua_sethook(lua_, count, LUA_MASKCOUNT, steps_per_hook_);
}

void State::check_time() {
  if (processor_us() - started_us_ > kMaxProcessorMs * 1000)
    luaL_error(lua_, "it takes longer than %d ms, the limit", int{kMaxProcessorMs});
}

void State::charge(std::int64_t steps) {
  steps_ += std::min(steps, kMaxSteps + 1);
  if (steps_ > kMaxSteps)
    luaL_error(lua_, "it takes more than %d instructions, the limit", int{kMaxSteps});
  if (steps >= kStepsPerLook) check_time();
}

void State::charge_bytes(std::size_t bytes) {
  charge(static_cast<std::int64_t>(bytes / kBytesPerStep));
}

void State::count(lua_State* lua, lua_Debug*) {
  State& state = of(lua);
  state.charge(state.steps_per_hook_);
  state.check_time();
}

}  // namespace kv::lua
