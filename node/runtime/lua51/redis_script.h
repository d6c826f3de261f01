// Runs scripts of Redis clients (node/redis/scripts.h), written for the Lua 5.1 of Redis 7: what they find is what is there (library.h),
// and their errors have its words, which programs compare. Each call begins with nothing that another has left, and ends within the
// bounds of state.h. Compiled scripts are kept (interpreter.h). Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/redis/scripts.h"
#include "node/runtime/memory/budget.h"

namespace kv::scripts {

RedisReply run_redis_script(const std::string& source, const redis::Args& keys,
                            const redis::Args& arguments, const redis::RunCommand& call);

// The same with another bound of its time.
RedisReply run_within(std::int64_t max_processor_ms, const std::string& source,
                      const redis::Args& keys, const redis::Args& arguments,
                      const redis::RunCommand& call);

// What a script may hold if its heap, with garbage, is to stay within so many bytes.
std::size_t memory_of_script(std::optional<std::uint64_t> max_heap_bytes);

// As run_redis_script(), with that bound. The heap is charged to `budget`, which outlives the result.
redis::RunScript charged_to(MemoryBudget& budget, std::size_t memory_bytes);

// Of the Lua states that wait for their next script.
std::size_t idle_state_bytes();
void drop_idle_state();

// The same script, which may not write any more.
std::string only_reading(const std::string& source);

// An error if that is no script; else null.
RedisReply check_redis_script(const std::string& source,
                              MemoryBudget& budget = MemoryBudget::unlimited());

// What FUNCTION LOAD is given, and what its code registers.
struct FunctionLibrary {
  struct Function {
    std::string name;
    std::optional<std::string> description{};
    std::vector<std::string> flags{};
  };
  std::string source;
  std::string name{};
  std::vector<Function> functions{};
};

// Runs the library's source to fill in the rest. An error, or null.
// `is_new`: it gets less time than later, so that a slower node can read it too.
RedisReply read_library(FunctionLibrary& library, bool is_new,
                        MemoryBudget& budget = MemoryBudget::unlimited());

// A script that calls the function with its KEYS and ARGV.
std::string script_calling(const FunctionLibrary& library,
                           const FunctionLibrary::Function& function);
// Whether that is how a node answers such a script if it is too old for functions.
bool knows_no_functions(const RedisReply& reply);

// Calls `work` on a thread that only checks scripts, one after another. A check may take a second,
// which no shard and no other connection should wait for.
void on_checking_thread(std::function<void()> work);

// Scripts that have met a bound, since the process started.
struct BoundsMet {
  std::uint64_t time = 0;
  std::uint64_t memory = 0;
};
BoundsMet bounds_met();

}  // namespace kv::scripts
