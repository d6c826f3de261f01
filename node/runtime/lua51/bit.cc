// bit: operations on numbers of 32 bits.
#include <array>
#include <bit>
#include <cmath>
#include <cstdint>
#include <cstdio>

#include "node/runtime/lua51/library.h"

namespace kv::scripts {
namespace {

// Rounded, and the lowest 32 bits of it.
std::uint32_t bits_at(lua_State* lua, int argument) {
  const double number = std::nearbyint(luaL_checknumber(lua, argument));
  if (!std::isfinite(number)) return 0;
  const double rest = std::fmod(number, 0x1p32);
  return static_cast<std::uint32_t>(static_cast<std::int64_t>(rest));
}

int answer(lua_State* lua, std::uint32_t bits) {
  lua_pushnumber(lua, static_cast<std::int32_t>(bits));
  return 1;
}

int to_bit(lua_State* lua) { return answer(lua, bits_at(lua, 1)); }
int invert(lua_State* lua) { return answer(lua, ~bits_at(lua, 1)); }
int swap_bytes(lua_State* lua) { return answer(lua, __builtin_bswap32(bits_at(lua, 1))); }

template <typename Combine>
int all_of(lua_State* lua, Combine combine) {
  std::uint32_t bits = bits_at(lua, 1);
  for (int i = lua_gettop(lua); i > 1; --i) bits = combine(bits, bits_at(lua, i));
  return answer(lua, bits);
}
int both(lua_State* lua) {
  return all_of(lua, [](std::uint32_t a, std::uint32_t b) { return a & b; });
}
int either(lua_State* lua) {
  return all_of(lua, [](std::uint32_t a, std::uint32_t b) { return a | b; });
}
int different(lua_State* lua) {
  return all_of(lua, [](std::uint32_t a, std::uint32_t b) { return a ^ b; });
}

int places(lua_State* lua) { return static_cast<int>(bits_at(lua, 2) & 31); }
int shift_left(lua_State* lua) { return answer(lua, bits_at(lua, 1) << places(lua)); }
int shift_right(lua_State* lua) { return answer(lua, bits_at(lua, 1) >> places(lua)); }
int shift_with_sign(lua_State* lua) {
  const auto number = static_cast<std::int32_t>(bits_at(lua, 1));
  return answer(lua, static_cast<std::uint32_t>(number >> places(lua)));
}
int rotate_left(lua_State* lua) { return answer(lua, std::rotl(bits_at(lua, 1), places(lua))); }
int rotate_right(lua_State* lua) { return answer(lua, std::rotr(bits_at(lua, 1), places(lua))); }

// So many digits, at most 8; in capital letters if that is negative.
int to_hex(lua_State* lua) {
  const std::uint32_t bits = bits_at(lua, 1);
  const std::int64_t wanted = lua_isnone(lua, 2) ? 8 : static_cast<std::int32_t>(bits_at(lua, 2));
  const auto digits = static_cast<std::size_t>(std::min<std::int64_t>(std::abs(wanted), 8));
  std::array<char, 9> text{};
  std::snprintf(text.data(), text.size(), wanted < 0 ? "%08X" : "%08x", bits);
  lua_pushlstring(lua, text.data() + 8 - digits, digits);
  return 1;
}

}  // namespace

void open_bit(lua_State* lua) {
  constexpr std::array<luaL_Reg, 13> kFunctions{{{"tobit", to_bit},
                                                 {"bnot", invert},
                                                 {"bswap", swap_bytes},
                                                 {"band", both},
                                                 {"bor", either},
                                                 {"bxor", different},
                                                 {"lshift", shift_left},
                                                 {"rshift", shift_right},
                                                 {"arshift", shift_with_sign},
                                                 {"rol", rotate_left},
                                                 {"ror", rotate_right},
                                                 {"tohex", to_hex},
                                                 {nullptr, nullptr}}};
  lua_newtable(lua);
  luaL_register(lua, nullptr, kFunctions.data());
  lua_setglobal(lua, "bit");
}

}  // namespace kv::scripts
