// A Lua state that runs one script after another, and keeps what they were compiled to. Scripts
// share nothing: what they find in it is reset before each, or a write to it discards the state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "node/runtime/lua51/redis_api.h"
#include "node/runtime/lua51/state.h"

namespace kv::scripts {

// With sources and garbage: of one interpreter between two calls, and of all idle ones.
constexpr std::size_t kMaxKeptBytes = 16 * 1024 * 1024;
constexpr std::size_t kMaxIdleBytes = 32 * 1024 * 1024;

// Not thread-safe, but it may move to another thread between calls.
class Interpreter {
 public:
  // An idle one, or a new one. Any thread may execute a shard, so they belong to no thread.
  // These three are thread-safe.
  static std::unique_ptr<Interpreter> take();
  // It is destroyed if it is spoiled or too large.
  static void give_back(std::unique_ptr<Interpreter> interpreter);
  static std::size_t idle_bytes();

  State& state() { return state_; }
  Script& script() { return script_; }
  std::size_t compiled() const { return functions_.size(); }
  void spoil() { is_spoiled_ = true; }

  // These may raise an error: call them protected, during a State::Call.
  // Null: there is no KEYS or ARGV.
  void prepare(const redis::Args* keys, const redis::Args* arguments);
  // Pushes the script's function. As luaL_loadbuffer(): unless it returns 0, it pushes an error.
  int load(std::string_view source);
  // The same for a function library. Precondition: it begins with its line "#!lua name=...".
  int load_library(std::string_view source);

 private:
  // Sources mostly differ in size, so a lookup reads only the one that it finds.
  struct BySize {
    using is_transparent = void;
    bool operator()(std::string_view a, std::string_view b) const {
      return a.size() != b.size() ? a.size() < b.size() : a < b;
    }
  };

  int load_as(std::string_view key, std::string_view source, const char* name);
  std::size_t bytes() const { return state_.heap_bytes() + source_bytes_; }

  State state_;
  Script script_;
  std::map<std::string, int, BySize> functions_;  // by their source: where in the registry
  std::size_t source_bytes_ = 0;
  bool is_open_ = false;
  bool is_spoiled_ = false;
};

}  // namespace kv::scripts
