#include "node/runtime/lua51/interpreter.h"

#include <utility>
#include <vector>

#include "node/base/mutex.h"
#include "node/runtime/lua51/library.h"

namespace kv::scripts {
namespace {

struct Idle {
  Mutex mutex;
  std::vector<std::unique_ptr<Interpreter>> all ABSL_GUARDED_BY(mutex);  // the last used is last
  std::size_t bytes ABSL_GUARDED_BY(mutex) = 0;
};

Idle& idle_interpreters() {
  static Idle* const idle = new Idle;  // threads may outlive main()
  return *idle;
}

}  // namespace

std::unique_ptr<Interpreter> Interpreter::take() {
  Idle& idle = idle_interpreters();
  {
    const MutexLock lock(idle.mutex);
    if (!idle.all.empty()) {
      std::unique_ptr<Interpreter> last = std::move(idle.all.back());
      idle.all.pop_back();
      idle.bytes -= last->bytes();
      return last;
    }
  }
  return std::make_unique<Interpreter>();
}

void Interpreter::give_back(std::unique_ptr<Interpreter> interpreter) {
  if (interpreter->is_spoiled_ || interpreter->state_.is_spoiled()) return;
  if (interpreter->bytes() > kMaxKeptBytes) return;
  interpreter->script_ = {};
  std::vector<std::unique_ptr<Interpreter>> dropped;  // destroyed without the lock
  Idle& idle = idle_interpreters();
  const MutexLock lock(idle.mutex);
  idle.bytes += interpreter->bytes();
  idle.all.push_back(std::move(interpreter));
  while (idle.bytes > kMaxIdleBytes) {
    idle.bytes -= idle.all.front()->bytes();
    dropped.push_back(std::move(idle.all.front()));
    idle.all.erase(idle.all.begin());
  }
}

std::size_t Interpreter::idle_bytes() {
  Idle& idle = idle_interpreters();
  const MutexLock lock(idle.mutex);
  return idle.bytes;
}

void Interpreter::prepare(const redis::Args* keys, const redis::Args* arguments) {
  lua_State* const lua = state_.lua();
  if (!std::exchange(is_open_, true)) {
    open_libraries(lua);
    open_redis(lua, script_);
    freeze_globals(lua);
  }
  reset_cjson(lua);
  state_.set_frozen(false);
  lua_pushliteral(lua, "KEYS");
  keys == nullptr ? lua_pushnil(lua) : push_texts(lua, *keys);
  lua_rawset(lua, LUA_GLOBALSINDEX);
  lua_pushliteral(lua, "ARGV");
  arguments == nullptr ? lua_pushnil(lua) : push_texts(lua, *arguments);
  lua_rawset(lua, LUA_GLOBALSINDEX);
  state_.set_frozen(true);
}

int Interpreter::load(std::string_view source) { return load_as(source, source, "@user_script"); }

// Scripts come without their first line, so none has the key of a library.
int Interpreter::load_library(std::string_view source) {
  return load_as(source, source.substr(source.find('\n')), "@user_function");
}

int Interpreter::load_as(std::string_view key, std::string_view source, const char* name) {
  lua_State* const lua = state_.lua();
  if (const auto found = functions_.find(key); found != functions_.end()) {
    lua_rawgeti(lua, LUA_REGISTRYINDEX, found->second);
    return 0;
  }
  if (source.starts_with(LUA_SIGNATURE[0])) {  // compiled code could do anything
    lua_pushliteral(lua, "user_script:1: unexpected symbol near 'char(27)'");
    return LUA_ERRSYNTAX;
  }
  state_.charge(static_cast<std::int64_t>(source.size()) / 4);
  const int result = state_.compile(source, name);
  if (result != 0) return result;
  lua_pushvalue(lua, -1);
  functions_.emplace(key, luaL_ref(lua, LUA_REGISTRYINDEX));
  constexpr std::size_t kBytesOfEntry = 80;
  source_bytes_ += key.size() + kBytesOfEntry;
  return 0;
}

}  // namespace kv::scripts
