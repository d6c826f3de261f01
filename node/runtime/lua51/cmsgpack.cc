// cmsgpack: values as MessagePack and back, byte for byte as Redis' library has it.
#include <array>
#include <bit>
#include <cmath>
#include <cstdint>
#include <string>
#include <string_view>

#include "node/runtime/lua51/buffer.h"
#include "node/runtime/lua51/library.h"

namespace kv::scripts {
namespace {

// ---- From Lua -------------------------------------------------------------------------------------------------------

class Packer {
 public:
  explicit Packer(lua_State* lua) : lua_(lua), out_(lua) {}

  void push() const { out_.push(); }

  // The value at the top, which stays there.
  void add(int depth) {
    State::of(lua_).charge(1);
    const int type = lua_type(lua_, -1);
    if (type == LUA_TSTRING)
      add_text();
    else if (type == LUA_TNUMBER)
      add_number(lua_tonumber(lua_, -1));
    else if (type == LUA_TBOOLEAN)
      add_bytes(lua_toboolean(lua_, -1) != 0 ? 0xC3 : 0xC2, 0, 0);
    else if (type == LUA_TTABLE && depth < kMostDepth)
      add_table(depth + 1);
    else
      add_bytes(0xC0, 0, 0);
  }

 private:
  static constexpr int kMostDepth = 16;  // deeper tables become nil

  // A first byte, and so many of the lowest bytes of `bits`.
  void add_bytes(int first, std::uint64_t bits, int count) {
    out_ += static_cast<char>(first);
    while (count-- > 0) out_ += static_cast<char>(bits >> (8 * count));
  }

  void add_text() {
    std::size_t size = 0;
    const char* text = lua_tolstring(lua_, -1, &size);
    State::of(lua_).charge_bytes(size);
    if (size < 32)
      add_bytes(0xA0 | static_cast<int>(size), 0, 0);
    else if (size <= 0xFF)
      add_bytes(0xD9, size, 1);
    else
      add_bytes(size <= 0xFFFF ? 0xDA : 0xDB, size, size <= 0xFFFF ? 2 : 4);
    out_ += {text, size};
  }

  void add_number(double number) {
    if (number == std::floor(number) && number >= -0x1p63 && number < 0x1p63)
      return add_integer(static_cast<std::int64_t>(number));
    const auto small = static_cast<float>(number);
    if (static_cast<double>(small) == number)
      add_bytes(0xCA, std::bit_cast<std::uint32_t>(small), 4);
    else
      add_bytes(0xCB, std::bit_cast<std::uint64_t>(number), 8);
  }

  void add_integer(std::int64_t number) {
    const auto bits = static_cast<std::uint64_t>(number);
    const int kind = number >= 0 ? 0xCC : 0xD0;
    if (number >= -32 && number < 128) return add_bytes(static_cast<int>(bits & 0xFF), 0, 0);
    for (int size = 0; size < 3; ++size) {
      const int width = 8 << size;
      const bool fits =
          number >= 0 ? bits >> width == 0 : number >= -(std::int64_t{1} << (width - 1));
      if (fits) return add_bytes(kind + size, bits, 1 << size);
    }
    add_bytes(kind + 3, bits, 8);
  }

  // How many items; as an array if the keys are 1 to that, which they are in an empty table, too.
  void add_table(int depth) {
    luaL_checkstack(lua_, 3, "in function add_table");
    std::uint64_t count = 0;
    double largest = 0;
    bool is_array = true;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) {
      const double key = lua_type(lua_, -2) == LUA_TNUMBER ? lua_tonumber(lua_, -2) : 0;
      is_array &= key >= 1 && key == std::floor(key);
      largest = std::max(largest, key);
      ++count;
    }
    State::of(lua_).charge(static_cast<std::int64_t>(count));
    is_array &= largest == static_cast<double>(count);
    if (count < 16)
      add_bytes((is_array ? 0x90 : 0x80) | static_cast<int>(count), 0, 0);
    else
      add_bytes((is_array ? 0xDC : 0xDE) + (count > 0xFFFF ? 1 : 0), count, count > 0xFFFF ? 4 : 2);
    if (is_array) {
      for (int i = 1; i <= static_cast<int>(count); ++i) {
        lua_rawgeti(lua_, -1, i);
        add(depth);
        lua_pop(lua_, 1);
      }
      return;
    }
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) {
      lua_pushvalue(lua_, -2);
      add(depth);
      lua_pop(lua_, 1);
      add(depth);
    }
  }

  lua_State* const lua_;
  Buffer out_;
};

int pack_values(lua_State* lua) {
  const int count = lua_gettop(lua);
  luaL_argcheck(lua, count > 0, 0, "MessagePack pack needs input.");
  Packer packer(lua);
  for (int i = 1; i <= count; ++i) {
    lua_pushvalue(lua, i);
    packer.add(0);
    lua_pop(lua, 1);
  }
  packer.push();
  return 1;
}

// ---- To Lua ---------------------------------------------------------------------------------------------------------

class Unpacker {
 public:
  Unpacker(lua_State* lua, std::string_view text, std::size_t from)
      : lua_(lua), text_(text), at_(from) {}

  std::size_t at() const { return at_; }
  bool is_at_end() const { return at_ == text_.size(); }

  void push() {
    State::of(lua_).charge(1);
    if (lua_checkstack(lua_, 4) == 0) luaL_error(lua_, "too many nested data structures");
    const auto kind = static_cast<unsigned>(pop_bits(1));
    if (kind < 0x80 || kind >= 0xE0) return lua_pushnumber(lua_, static_cast<std::int8_t>(kind));
    if (kind < 0x90) return push_map(kind & 0xF);
    if (kind < 0xA0) return push_array(kind & 0xF);
    if (kind < 0xC0) return push_text(kind & 0x1F);
    switch (kind) {
      case 0xC0:
        return lua_pushnil(lua_);
      case 0xC2:
      case 0xC3:
        return lua_pushboolean(lua_, static_cast<int>(kind & 1));
      case 0xCA:
        return lua_pushnumber(lua_, std::bit_cast<float>(static_cast<std::uint32_t>(pop_bits(4))));
      case 0xCB:
        return lua_pushnumber(lua_, std::bit_cast<double>(pop_bits(8)));
      case 0xCC:
      case 0xCD:
      case 0xCE:
      case 0xCF:
        return lua_pushnumber(lua_, static_cast<double>(pop_bits(1 << (kind - 0xCC))));
      case 0xD0:
        return lua_pushnumber(lua_, static_cast<std::int8_t>(pop_bits(1)));
      case 0xD1:
        return lua_pushnumber(lua_, static_cast<std::int16_t>(pop_bits(2)));
      case 0xD2:
        return lua_pushnumber(lua_, static_cast<std::int32_t>(pop_bits(4)));
      case 0xD3:
        return lua_pushnumber(lua_, static_cast<double>(static_cast<std::int64_t>(pop_bits(8))));
      case 0xD9:
      case 0xDA:
      case 0xDB:
        return push_text(pop_bits(1 << (kind - 0xD9)));
      case 0xDC:
      case 0xDD:
        return push_array(pop_bits(2 << (kind - 0xDC)));
      case 0xDE:
      case 0xDF:
        return push_map(pop_bits(2 << (kind - 0xDE)));
      default:
        luaL_error(lua_, "Bad data format in input.");
    }
  }

 private:
  std::string_view pop(std::size_t size) {
    if (size > text_.size() - at_) luaL_error(lua_, "Missing bytes in input.");
    at_ += size;
    return text_.substr(at_ - size, size);
  }
  std::uint64_t pop_bits(std::size_t bytes) {
    std::uint64_t bits = 0;
    for (const char c : pop(bytes)) bits = bits << 8 | static_cast<unsigned char>(c);
    return bits;
  }

  void push_text(std::size_t size) {
    const std::string_view text = pop(size);
    lua_pushlstring(lua_, text.data(), text.size());
  }
  void push_array(std::uint64_t count) {
    lua_newtable(lua_);
    for (std::uint64_t i = 1; i <= count; ++i) {
      push();
      lua_rawseti(lua_, -2, static_cast<int>(i));
    }
  }
  void push_map(std::uint64_t count) {
    lua_newtable(lua_);
    while (count-- > 0) {
      push();
      push();
      lua_settable(lua_, -3);
    }
  }

  lua_State* const lua_;
  const std::string_view text_;
  std::size_t at_;
};

// At most `limit` values from there; 0: all. `tells_end`: the first result is where to go on, -1 at the end.
int unpack_some(lua_State* lua, lua_Integer limit, lua_Integer from, bool tells_end) {
  std::size_t size = 0;
  const char* text = luaL_checklstring(lua, 1, &size);
  if (from < 0 || limit < 0)
    return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.",
                      static_cast<int>(from), static_cast<int>(size));
  if (static_cast<std::size_t>(from) > size)
    return luaL_error(lua, "Start offset %d greater than input length %d.", static_cast<int>(from),
                      static_cast<int>(size));
  Unpacker unpacker(lua, {text, size}, static_cast<std::size_t>(from));
  lua_settop(lua, 1);
  int count = 0;
  while (!unpacker.is_at_end() && (limit == 0 || count < limit)) {
    unpacker.push();
    ++count;
  }
  if (!tells_end || limit == 0) return count;
  luaL_checkstack(lua, 1, "in function mp_unpack_full");
  lua_pushinteger(lua, unpacker.is_at_end() ? -1 : static_cast<lua_Integer>(unpacker.at()));
  lua_insert(lua, 2);
  return count + 1;
}

int unpack_all(lua_State* lua) { return unpack_some(lua, 0, 0, false); }
int unpack_one(lua_State* lua) { return unpack_some(lua, 1, luaL_optinteger(lua, 2, 0), true); }
int unpack_limit(lua_State* lua) {
  return unpack_some(lua, luaL_checkinteger(lua, 2), luaL_optinteger(lua, 3, 0), true);
}

}  // namespace

void open_cmsgpack(lua_State* lua) {
  constexpr std::array<luaL_Reg, 5> kFunctions{{{"pack", pack_values},
                                                {"unpack", unpack_all},
                                                {"unpack_one", unpack_one},
                                                {"unpack_limit", unpack_limit},
                                                {nullptr, nullptr}}};
  lua_newtable(lua);
  luaL_register(lua, nullptr, kFunctions.data());
  lua_pushliteral(lua, "cmsgpack");
  lua_setfield(lua, -2, "_NAME");
  lua_pushliteral(lua, "lua-cmsgpack 0.4.0");
  lua_setfield(lua, -2, "_VERSION");
  lua_setglobal(lua, "cmsgpack");
}

}  // namespace kv::scripts
