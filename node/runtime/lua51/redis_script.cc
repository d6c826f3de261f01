#include "node/runtime/lua51/redis_script.h"

#include <algorithm>
#include <atomic>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "node/runtime/lua51/function_library.h"
#include "node/runtime/lua51/interpreter.h"
#include "node/runtime/lua51/redis_api.h"
#include "node/runtime/lua51/state.h"
#include "node/runtime/tls/sha1.h"

namespace kv::scripts {
namespace {

// Before a script that must not write. Nodes that know such first lines, but not this one, take it for what it says.
constexpr char kOnlyReading[] = "#!lua flags=no-writes flags=\n";

// In the first line of a script whose other lines are a library: which of its functions is called.
constexpr char kFunctionOption[] = "function=";
constexpr char kUnknownOption[] = "ERR Unknown lua shebang option: ";

std::atomic<std::uint64_t> late_scripts{0};
std::atomic<std::uint64_t> scripts_without_memory{0};

struct Run {
  std::string_view whole_source;
  std::string_view source;  // without its first line, if that is about it
  const redis::Args& keys;
  const redis::Args& arguments;
  const redis::RunCommand& call;
  bool may_write = true;
  Interpreter* interpreter = nullptr;
  RedisReply result{};
  std::string function{};  // of the library that the source is; empty: it is a script
  std::vector<FunctionLibrary::Function> registered{};

  std::string name() const { return function.empty() ? sha1_of(whole_source) : function; }
};

// ---- The call -------------------------------------------------------------------------------------------------------

// What `error` was given, as text.
std::string text_of_error(lua_State* lua) {
  if (lua_isboolean(lua, 1)) return lua_toboolean(lua, 1) != 0 ? "true" : "false";
  return lua_isstring(lua, 1) != 0 ? text_at(lua, 1) : luaL_typename(lua, 1);
}

// Where it was raised is noted in it, and it becomes {err = ...} if it is not.
int note_error(lua_State* lua) {
  lua_Debug where{};
  bool is_known = false;
  constexpr int kMostFunctions = 5;  // of ours and Lua's own, above the script's
  for (int level = 1; level <= kMostFunctions && !is_known; ++level)
    is_known = lua_getstack(lua, level, &where) != 0 && lua_getinfo(lua, "Sl", &where) != 0 &&
               std::string_view(where.what) != "C";
  if (!lua_istable(lua, 1)) {
    const std::string text = "ERR " + text_of_error(lua);
    lua_createtable(lua, 0, 2);
    lua_pushlstring(lua, text.data(), text.size());
    lua_setfield(lua, -2, "err");
    lua_replace(lua, 1);
  }
  lua_settop(lua, 1);
  if (!is_known || State::of(lua).is_frozen(lua_topointer(lua, 1))) return 1;
  lua_pushfstring(lua, "%s:%d", where.source, where.currentline);
  lua_setfield(lua, 1, "where");
  return 1;
}

std::string field_at_top(lua_State* lua, const char* name) {
  lua_pushstring(lua, name);
  lua_rawget(lua, -2);
  std::string text = lua_isstring(lua, -1) != 0 ? text_at(lua, -1) : "";
  lua_pop(lua, 1);
  return text;
}

RedisReply error_of_compiling(const std::string& why) {
  return RedisReply::error("ERR Error compiling script (new function): " + why);
}
RedisReply error_of_run(const std::string& name, const std::string& why) {
  return RedisReply::error(absl::StrCat("ERR Error running script ", name, ", ", why));
}

// What the script raised, is at the top.
RedisReply error_at_top(lua_State* lua, const std::string& name) {
  if (!lua_istable(lua, -1))
    return error_of_run(name, lua_isstring(lua, -1) != 0 ? text_at(lua, -1) : "execution failure");
  const std::string text = field_at_top(lua, "err");
  const std::string where = field_at_top(lua, "where");
  std::string all = text.empty() ? "ERR the script has raised a table without a text" : text;
  std::replace_if(
      all.begin(), all.end(), [](char c) { return c == '\r' || c == '\n'; }, ' ');
  if (!where.empty()) absl::StrAppend(&all, " script: ", name, ", on ", where, ".");
  return RedisReply::error(std::move(all));
}

// Of a protected call, whose result or error is at the top.
void take_result(lua_State* lua, Run& run, int code) {
  // Lua recovers from an ordinary error, which a script can also catch itself.
  if (code != 0 && code != LUA_ERRRUN) run.interpreter->spoil();
  run.result = code == 0 ? reply_at_top(lua, run.interpreter->script().protocol)
                         : error_at_top(lua, run.name());
}

int run(lua_State* lua) {
  Run& run = *static_cast<Run*>(lua_touserdata(lua, 1));
  lua_settop(lua, 0);
  lua_pushcfunction(lua, note_error);
  Interpreter& interpreter = *run.interpreter;
  interpreter.prepare(&run.keys, &run.arguments);
  if (interpreter.load(run.source) != 0) {
    run.result = error_of_compiling(text_at(lua, -1));
    return 0;
  }
  take_result(lua, run, lua_pcall(lua, 0, 1, 1));
  return 0;
}

// ---- Functions ------------------------------------------------------------------------------------------------------

RedisReply error_of_registering(const std::string& why) {
  return RedisReply::error("ERR Error registering functions: " + why);
}

// Leaves the error handler and the callbacks on the stack. False: the result is an error.
bool open_library(lua_State* lua, Run& run) {
  lua_settop(lua, 0);
  lua_pushcfunction(lua, note_error);
  run.interpreter->prepare(nullptr, nullptr);
  if (run.interpreter->load_library(run.source) != 0) {
    run.result = RedisReply::error("ERR Error compiling function: " + text_at(lua, -1));
    return false;
  }
  const int code = register_functions(lua, 1, run.function.empty(), run.registered);
  if (code == 0) return true;
  if (code != LUA_ERRRUN) run.interpreter->spoil();
  const std::string why = lua_istable(lua, -1) ? field_at_top(lua, "err") : text_at(lua, -1);
  run.result =
      error_of_registering(State::of(lua).was_late() ? "FUNCTION LOAD timeout: " + why : why);
  return false;
}

int list_functions(lua_State* lua) {
  open_library(lua, *static_cast<Run*>(lua_touserdata(lua, 1)));
  return 0;
}

int run_function(lua_State* lua) {
  Run& run = *static_cast<Run*>(lua_touserdata(lua, 1));
  run.source.remove_prefix(1);  // the end of the first line
  std::string library;
  run.result = read_library_name(run.source, library);
  if (run.result.is_error() || !open_library(lua, run)) return 0;
  lua_getfield(lua, -1, absl::AsciiStrToLower(run.function).c_str());
  push_texts(lua, run.keys);
  push_texts(lua, run.arguments);
  take_result(lua, run, lua_pcall(lua, 2, 1, 1));
  return 0;
}

// ---- The first line -------------------------------------------------------------------------------------------------

// #!lua flags=no-writes. An error, or null; what is left of the source begins with the end of that line.
RedisReply read_first_line(Run& run) {
  std::string_view& source = run.source;
  if (!source.starts_with("#!")) return {};
  const std::size_t end = source.find('\n');
  if (end == std::string_view::npos) return RedisReply::error("ERR Invalid script shebang");
  const std::vector<std::string> words =
      absl::StrSplit(absl::string_view(source.data(), end), ' ', absl::SkipEmpty());
  source.remove_prefix(end);
  if (words.front() != "#!lua")
    return RedisReply::error(
        absl::StrCat("ERR Unexpected engine in script shebang: ", words.front()));
  for (std::size_t i = 1; i < words.size(); ++i) {
    if (words[i].starts_with(kFunctionOption)) {
      run.function = words[i].substr(std::size(kFunctionOption) - 1);
      continue;
    }
    constexpr std::string_view kOption = "flags=";
    if (!words[i].starts_with(kOption))
      return RedisReply::error(absl::StrCat(kUnknownOption, words[i]));
    const std::string flags = words[i].substr(kOption.size());
    if (flags.empty()) continue;
    for (const absl::string_view flag : absl::StrSplit(flags, ',')) {
      if (std::ranges::count(kScriptFlags, std::string_view(flag.data(), flag.size())) == 0)
        return RedisReply::error(absl::StrCat("ERR Unexpected flag in script shebang: ", flag));
      run.may_write &= flag != "no-writes";
    }
  }
  return {};
}

int compile(lua_State* lua) {
  Run& run = *static_cast<Run*>(lua_touserdata(lua, 1));
  run.interpreter->prepare(&run.keys, &run.arguments);
  if (run.interpreter->load(run.source) != 0) run.result = error_of_compiling(text_at(lua, -1));
  return 0;
}

// Why it failed, if it did. To read that, Lua is asked for no memory: nothing would catch its error.
std::optional<std::string> run_protected(lua_State* lua, lua_CFunction function, Run& run) {
  try {
    if (lua_cpcall(lua, function, &run) == 0) return std::nullopt;
    return lua_type(lua, -1) == LUA_TSTRING ? text_at(lua, -1) : "execution failure";
  } catch (const std::runtime_error& error) {  // state.h
    return error.what();
  }
}

// Likewise, in an interpreter, which is not used again if it failed.
std::optional<std::string> interpret(const Bounds& bounds, lua_CFunction function, Run& run) {
  std::unique_ptr<Interpreter> interpreter = Interpreter::take();
  run.interpreter = interpreter.get();
  interpreter->script() = {&run.call, run.may_write};
  std::optional<std::string> why;
  {
    const State::Call call(interpreter->state(), bounds);
    why = run_protected(interpreter->state().lua(), function, run);
  }
  if (interpreter->state().was_late()) ++late_scripts;
  if (interpreter->state().was_refused_memory()) ++scripts_without_memory;
  if (!why.has_value()) Interpreter::give_back(std::move(interpreter));
  return why;
}

RedisReply run_bounded(const Bounds& bounds, const std::string& source, const redis::Args& keys,
                       const redis::Args& arguments, const redis::RunCommand& call) {
  const bool may_write = !source.starts_with(kOnlyReading);
  const std::string_view own =
      std::string_view(source).substr(may_write ? 0 : std::size(kOnlyReading) - 1);
  Run of_this{own, own, keys, arguments, call, may_write};
  if (RedisReply error = read_first_line(of_this); error.is_error()) return error;
  const lua_CFunction how = of_this.function.empty() ? run : run_function;
  if (const auto why = interpret(bounds, how, of_this); why.has_value())
    return error_of_run(of_this.name(), *why);
  return std::move(of_this.result);
}

}  // namespace

RedisReply run_redis_script(const std::string& source, const redis::Args& keys,
                            const redis::Args& arguments, const redis::RunCommand& call) {
  return run_bounded({}, source, keys, arguments, call);
}

RedisReply run_within(std::int64_t max_processor_ms, const std::string& source,
                      const redis::Args& keys, const redis::Args& arguments,
                      const redis::RunCommand& call) {
  return run_bounded({.processor_ms = max_processor_ms}, source, keys, arguments, call);
}

std::size_t memory_of_script(std::optional<std::uint64_t> max_heap_bytes) {
  return std::clamp<std::uint64_t>(max_heap_bytes.value_or(UINT64_MAX),
                                   kGarbageBytes + kMaxBlockBytes,
                                   kGarbageBytes + kMaxMemoryBytes) -
         kGarbageBytes;
}

redis::RunScript charged_to(MemoryBudget& budget, std::size_t memory_bytes) {
  return std::bind_front(run_bounded, Bounds{.memory_bytes = memory_bytes, .budget = &budget});
}

std::size_t idle_state_bytes() { return Interpreter::idle_bytes(); }

void drop_idle_state() { Interpreter::take(); }

std::string only_reading(const std::string& source) { return kOnlyReading + source; }

RedisReply check_redis_script(const std::string& source, MemoryBudget& budget) {
  const redis::Args none;
  const redis::RunCommand no_commands;
  Run of_this{source, source, none, none, no_commands};
  if (RedisReply error = read_first_line(of_this); error.is_error()) return error;
  if (const auto why = interpret({.budget = &budget}, compile, of_this); why.has_value())
    return error_of_compiling(*why);
  return std::move(of_this.result);
}

RedisReply read_library(FunctionLibrary& library, bool is_new, MemoryBudget& budget) {
  if (RedisReply error = read_library_name(library.source, library.name); error.is_error())
    return error;
  const redis::Args none;
  const redis::RunCommand no_commands;
  Run of_this{library.source, library.source, none, none, no_commands};
  const Bounds bounds{.processor_ms = kMaxProcessorMs / (is_new ? 2 : 1), .budget = &budget};
  if (const auto why = interpret(bounds, list_functions, of_this); why.has_value())
    return error_of_registering(*why);
  if (of_this.result.is_error()) return std::move(of_this.result);
  if (of_this.registered.empty()) return RedisReply::error("ERR No functions registered");
  library.functions = std::move(of_this.registered);
  return {};
}

std::string script_calling(const FunctionLibrary& library,
                           const FunctionLibrary::Function& function) {
  return absl::StrCat("#!lua ", kFunctionOption, function.name,
                      " flags=", absl::StrJoin(function.flags, ","), "\n", library.source);
}

bool knows_no_functions(const RedisReply& reply) {
  return reply.is_error() && reply.text.starts_with(absl::StrCat(kUnknownOption, kFunctionOption));
}

void on_checking_thread(std::function<void()> work) {
  static auto* const checking = new boost::asio::thread_pool(1);  // it may outlive main()
  boost::asio::post(*checking, std::move(work));
}

BoundsMet bounds_met() { return {late_scripts, scripts_without_memory}; }

}  // namespace kv::scripts
