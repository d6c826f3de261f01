#include "node/runtime/lua51/state.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <random>
#include <stdexcept>
#include <utility>

#include "node/base/check.h"
#include "node/base/rng.h"
#include "node/runtime/lua51/patches.h"
#include "node/runtime/shard/thread_cpu.h"
#include "node/runtime/shard/thread_stacks.h"

namespace kv::scripts {
namespace {

// Between two looks at the clock.
constexpr int kInstructions = 1000;
constexpr std::int64_t kSteps = 10'000;

constexpr std::size_t kBytesPerStep = 16;

// Lua's steps of collection do not keep pace with long strings. Whole cycles do, but would make
// small scripts wait for the garbage of others.
constexpr std::size_t kLargeBytes = 8 * 1024 * 1024;
// Beyond the bound, Lua is urged to collect after so many bytes: a function such as table.concat
// makes much garbage before it returns.
constexpr std::size_t kUrgeEveryBytes = 4 * 1024 * 1024;

// Of a source, between two looks at the clock.
constexpr std::size_t kPieceBytes = 256;

constexpr char kTooManyWrites[] = "not enough memory for more writes; those so far are kept";

thread_local State* running = nullptr;

// Each call has other numbers, and so has each node.
std::uint64_t next_seed() {
  thread_local Rng rng{std::uint64_t{std::random_device{}()} << 32 | std::random_device{}()};
  return rng.next() >> 16;
}

int raise_uncaught(lua_State*) {
  throw std::runtime_error("an error that no protected call of Lua catches");
}

}  // namespace

State::State() {
  lua_ = lua_newstate(allocate, this);
  KV_CHECK(lua_ != nullptr, "an empty state is far below the limit");
  KV_CHECK(patches_fit(lua_), "the linked library is Lua 5.1.5");
  lua_atpanic(lua_, raise_uncaught);
}

State::~State() { lua_close(lua_); }

State::Call::Call(State& state, const Bounds& bounds) : state_(state) {
  state.random = next_seed();
  state.bounds_ = bounds;
  state.started_us_ = thread_cpu_us();
  state.heap_before_ = state.heap_;
  state.charged_ = 0;
  state.uncommitted_ = 0;
  state.may_take_long_ = false;
  state.is_paged_ = false;
  state.rejects_changes_ = false;
  state.charge_.emplace(*bounds.budget, MemoryKind::kRunningScripts);
  state.charge_budget();
  state.has_collected_ = false;
  state.steps_ = 0;
  state.looks_soon_ = false;
  state.is_ended_ = false;
  state.running_ = state.lua_;
  state.may_hold_too_much_ = false;
  state.was_refused_memory_ = false;
  if (std::exchange(state.is_large_, false)) lua_gc(state.lua_, LUA_GCSETSTEPMUL, LUAI_GCMUL);
  state.set_hook(state.lua_);
  running = &state;
}

State::Call::~Call() {
  state_.charge_.reset();
  running = nullptr;
}

void State::freeze(const void* table) {
  frozen_.push_back(table);
  frozen_filter_.set(filter_bit(table));
}

void State::note_change() {
  if (rejects_changes_) luaL_error(running_, "Attempt to modify a readonly table");
  is_changed_ = true;
}

std::size_t State::used_bytes() {
  if (!std::exchange(has_collected_, true)) lua_gc(running_, LUA_GCCOLLECT, 0);
  return heap_ + charged_;
}

// What the heap held before the call is not the script's.
bool State::has_room(std::size_t bytes, std::size_t limit) const {
  return bytes <= limit && heap_ + charged_ + bytes <= heap_before_ + limit;
}

// Precondition: Lua is not in the midst of its own work.
bool State::make_room(std::size_t bytes) {
  if (has_room(bytes)) return true;
  lua_gc(running_, LUA_GCCOLLECT, 0);
  note(kSteps);
  return has_room(bytes);
}

// These two requests only set numbers, so Lua may be in the midst of anything.
void State::note_growth(std::size_t bytes) {
  note(bytes / kBytesPerStep);
  if (has_room(0, kLargeBytes) || running_ == nullptr) return;
  if (!std::exchange(is_large_, true)) lua_gc(lua_, LUA_GCSETSTEPMUL, 0);
  if (has_room(0)) return;
  may_hold_too_much_ = true;
  set_hook(running_);
  grown_beyond_ += bytes;
  if (grown_beyond_ < kUrgeEveryBytes) return;
  grown_beyond_ = 0;
  lua_gc(lua_, LUA_GCRESTART, 0);
}

State& State::of(lua_State* lua) {
  void* self = nullptr;
  lua_getallocf(lua, &self);
  return *static_cast<State*>(self);
}

void* State::allocate(void* self, void* block, std::size_t old_bytes, std::size_t new_bytes) {
  State& state = *static_cast<State*>(self);
  if (new_bytes == 0) {
    std::free(block);
    state.heap_ -= old_bytes;
    state.charge_budget();
    return nullptr;
  }
  // Lua counts on it that a block can always be made smaller.
  const bool grows = new_bytes > old_bytes;
  void* moved = nullptr;
  if (!grows || (new_bytes <= kMaxBlockBytes &&
                 state.has_room(new_bytes - old_bytes, state.bounds_.memory_bytes + kGarbageBytes)))
    moved = block == nullptr ? std::malloc(new_bytes) : std::realloc(block, new_bytes);
  KV_CHECK(moved != nullptr || grows, "a block can be made smaller");
  if (moved == nullptr) {
    state.was_out_of_memory_ = true;
    state.was_refused_memory_ = true;
    return nullptr;
  }
  state.heap_ = state.heap_ - old_bytes + new_bytes;
  state.charge_budget();
  if (grows) state.note_growth(new_bytes - old_bytes);
  return moved;
}

// lua_sethook() may be called at any time, also from a signal's handler.
void State::set_hook(lua_State* lua) const {
  lua_sethook(lua, look, LUA_MASKCOUNT | (may_hold_too_much_ ? LUA_MASKRET : 0),
              looks_soon_ || may_hold_too_much_ ? 1 : kInstructions);
}

void State::note(std::size_t steps) {
  steps_ += static_cast<std::int64_t>(steps);
  if (steps_ < kSteps || looks_soon_ || running_ == nullptr) return;
  looks_soon_ = true;
  set_hook(running_);
}

void State::note_uncommitted(std::size_t bytes) {
  if (!may_take_long_) return;
  uncommitted_ += bytes;
  charge_budget();
  if (!is_paged_ || has_room_for_writes()) return;
  was_refused_memory_ = true;
  end(kTooManyWrites);
}

bool State::has_room_for_writes() const {
  return uncommitted_ <= std::max<std::size_t>(bounds_.memory_bytes, bounds_.budget->limit() / 2);
}

std::int64_t State::allowed_ms() const {
  return bounds_.processor_ms * (may_take_long_ && has_room_for_writes() ? kTimesOfLongScan : 1);
}

bool State::is_out_of_time() {
  is_late_ |= thread_cpu_us() - started_us_ > allowed_ms() * 1000;
  return is_late_;
}

const char* State::push_why_late() {
  if (may_take_long_ && !has_room_for_writes()) return lua_pushfstring(running_, kTooManyWrites);
  return lua_pushfstring(running_, "it takes longer than %d ms, the limit",
                         static_cast<int>(allowed_ms()));
}

// A source that is cut short may still be valid, so what it was compiled to is dropped.
int State::compile(std::string_view source, const char* name) {
  const lua_Reader read = [](lua_State* lua, void* rest, std::size_t* size) {
    std::string_view& left = *static_cast<std::string_view*>(rest);
    const char* const piece = left.data();
    *size = of(lua).is_out_of_time() ? 0 : std::min(left.size(), kPieceBytes);
    left.remove_prefix(*size);
    return piece;
  };
  const int result = lua_load(running_, read, &source, name);
  if (!is_late_) return result;
  lua_pop(running_, 1);
  push_why_late();
  return LUA_ERRSYNTAX;
}

void State::check_time() {
  steps_ = 0;
  if (is_ended_) luaL_error(running_, "it has been ended");
  if (is_out_of_time()) luaL_error(running_, "%s", push_why_late());
}

void State::end(const char* why) {
  is_ended_ = true;
  luaL_error(running_, "%s", why);
}

void State::charge_memory(std::size_t bytes) {
  charge_bytes(bytes);
  if (!make_room(bytes)) {
    was_refused_memory_ = true;
    luaL_error(running_, "not enough memory");
  }
  charged_ += bytes;
  charge_budget();
}

void State::charge(std::int64_t steps) {
  steps_ += std::min(steps, kSteps);
  if (is_over() || steps_ >= kSteps) check_time();
}

void State::charge_bytes(std::size_t bytes) {
  charge(static_cast<std::int64_t>(bytes / kBytesPerStep));
}

State::Within::Within(State& state, lua_State* coroutine) : state_(state), before_(state.running_) {
  constexpr int kMostCoroutines = 16;
  if (state.coroutines_ == kMostCoroutines) luaL_error(before_, "C stack overflow");
  ++state.coroutines_;
  state.running_ = coroutine;
  state.set_hook(coroutine);
}

State::Within::~Within() {
  --state_.coroutines_;
  state_.running_ = before_;
  if (state_.looks_soon_ || state_.may_hold_too_much_) state_.set_hook(before_);
}

void State::look(lua_State* lua, lua_Debug* event) {
  State& state = of(lua);
  if (state.may_hold_too_much_) {
    const bool fits = state.make_room(0);
    state.may_hold_too_much_ = false;
    state.set_hook(lua);
    if (!fits) lua_newuserdata(lua, kMaxBlockBytes + 1);  // raises Lua's own error about memory
  }
  if (event->event != LUA_HOOKCOUNT) return;
  state.looks_soon_ = false;
  if (lua_gethookcount(lua) != kInstructions) state.set_hook(lua);
  state.check_time();
}

}  // namespace kv::scripts

// What Lua calls instead of the functions of those names (cmake/packages.cmake): one of its instructions compares texts, or makes a number of
// one, however long they are. Texts with zeros are compared piece by piece.
extern "C" int kv51_strcoll(const char* a, const char* b) {
  constexpr std::size_t kMost = 1 << 20;
  if (kv::scripts::running != nullptr) kv::scripts::running->note(4 + strnlen(a, kMost) / 64);
  return std::strcmp(a, b);
}

extern "C" double kv51_strtod(const char* text, char** end) {
  // Lua itself reads on behind the number.
  if (kv::scripts::running != nullptr) kv::scripts::running->note(std::strlen(text) / 4);
  return std::strtod(text, end);
}
