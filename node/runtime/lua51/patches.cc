#include "node/runtime/lua51/patches.h"

#include <climits>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <new>
#include <string_view>

#include "node/runtime/lua51/state.h"

namespace kv::scripts::patches {

// The first members of Lua's private structures: Debian installs no header for them.

struct String {  // its bytes follow, and a zero
  String* next;
  std::uint8_t type;
  std::uint8_t marks;
  std::uint8_t keyword;
  unsigned hash;
  std::size_t size;
};

struct Shared {  // by the threads of a state
  String** chains;
  std::uint32_t strings;
  int chain_count;  // a power of two
  lua_Alloc allocate;
  void* allocator;
  std::uint8_t white;  // the collector's mark for what is new
};

struct Thread {
  void* next;
  std::uint8_t type;
  std::uint8_t marks;
  std::uint8_t status;
  void* top;
  void* base;
  Shared* shared;
};

// Lua's own.
void* reallocate(lua_State*, void* block, std::size_t old_bytes,
                 std::size_t new_bytes) asm("kv51__Z13luaM_realloc_P9lua_StatePvmm");
void rehash(lua_State*, int chain_count) asm("kv51__Z11luaS_resizeP9lua_Statei");
void* stock_slot(lua_State*, void* table,
                 const void* key) asm("__real_kv51__Z8luaH_setP9lua_StateP5TablePK10lua_TValue");
void* stock_slot_at(lua_State*, void* table,
                    int index) asm("__real_kv51__Z11luaH_setnumP9lua_StateP5Tablei");

// What Lua calls instead.
String* intern(lua_State*, const char* text,
               std::size_t size) asm("__wrap_kv51__Z12luaS_newlstrP9lua_StatePKcm");
void* slot(lua_State*, void* table,
           const void* key) asm("__wrap_kv51__Z8luaH_setP9lua_StateP5TablePK10lua_TValue");
void* slot_at(lua_State*, void* table,
              int index) asm("__wrap_kv51__Z11luaH_setnumP9lua_StateP5Tablei");

namespace {

Shared& shared_of(lua_State* lua) { return *reinterpret_cast<Thread*>(lua)->shared; }
State& state_of(lua_State* lua) { return *static_cast<State*>(shared_of(lua).allocator); }
char* bytes_behind(String* string) { return reinterpret_cast<char*>(string + 1); }

// The hash decides the order of pairs() and of cjson's fields. So it has no random seed, and short
// strings keep Lua's formula, which is slower.
unsigned hash_of(std::string_view text) {
  constexpr std::size_t kMostShort = 64;
  if (text.size() > kMostShort) return static_cast<unsigned>(std::hash<std::string_view>{}(text));
  auto hash = static_cast<unsigned>(text.size());
  for (std::size_t i = text.size(); i > 0; --i)
    hash ^= (hash << 5) + (hash >> 2) + static_cast<unsigned char>(text[i - 1]);
  return hash;
}

}  // namespace

// Stock Lua hashes about 32 bytes, so similar strings share a chain and take quadratic time.
String* intern(lua_State* lua, const char* text, std::size_t size) {
  constexpr std::uint8_t kWhites = 3;  // one marks the living, the other the dead
  Shared& shared = shared_of(lua);
  state_of(lua).note(size / 64);
  const unsigned hash = hash_of({text, size});
  String*& chain = shared.chains[hash & static_cast<unsigned>(shared.chain_count - 1)];
  for (String* each = chain; each != nullptr; each = each->next) {
    if (each->hash != hash || each->size != size) continue;
    if (size > 0 && std::memcmp(bytes_behind(each), text, size) != 0) continue;
    const bool is_dead = (each->marks & ~shared.white & kWhites) != 0;
    if (is_dead) each->marks ^= kWhites;  // before the collector frees it
    return each;
  }
  const auto marks = static_cast<std::uint8_t>(shared.white & kWhites);
  auto* const made = new (reallocate(lua, nullptr, 0, sizeof(String) + size + 1))
      String{chain, LUA_TSTRING, marks, 0, hash, size};
  if (size > 0) std::memcpy(bytes_behind(made), text, size);
  bytes_behind(made)[size] = '\0';
  chain = made;
  ++shared.strings;
  if (shared.strings > static_cast<std::uint32_t>(shared.chain_count) &&
      shared.chain_count < INT_MAX / 2)
    rehash(lua, 2 * shared.chain_count);
  return made;
}

// Every assignment to a table begins with one of these two, raw or not.
void* slot(lua_State* lua, void* table, const void* key) {
  state_of(lua).note_write(table);
  return stock_slot(lua, table, key);
}

void* slot_at(lua_State* lua, void* table, int index) {
  state_of(lua).note_write(table);
  return stock_slot_at(lua, table, index);
}

}  // namespace kv::scripts::patches

namespace kv::scripts {

bool patches_fit(lua_State* lua) {
  void* allocator = nullptr;
  const lua_Alloc allocate = lua_getallocf(lua, &allocator);
  const patches::Shared& shared = patches::shared_of(lua);
  return shared.allocate == allocate && shared.allocator == allocator;
}

}  // namespace kv::scripts
