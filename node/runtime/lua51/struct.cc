// struct: numbers and texts in the bytes that C has for them, by a format.
//
//   > <        bytes of numbers from here on: highest first, lowest first
//   !n         numbers begin at a multiple of their size, of n at most
//   b h l T i  integers with a sign, of 1, 2, 8, 8 and 4 bytes, or n: i3; in capital letters without a sign; T has none
//   f d        decimal numbers of 4 and 8 bytes
//   x          a zero that stands for nothing
//   s cn       a text with a zero behind it; n bytes of one, and c0: as many as the number before it says
#include <algorithm>
#include <array>
#include <bit>
#include <cctype>
#include <cstdint>
#include <string>
#include <string_view>

#include "node/runtime/lua51/library.h"
#include "node/runtime/lua51/state.h"

namespace kv::scripts {
namespace {

struct Item {
  char kind;         // as above
  std::size_t size;  // in bytes; 0: it depends on the text
  std::size_t gap;   // before it
  bool is_reversed;  // highest byte first
};

class Format {
 public:
  explicit Format(lua_State* lua) : lua_(lua), at_(luaL_checkstring(lua, 1)) {}

  // The next item, which is to stand at `position` or behind it; false: there is none.
  bool next(std::size_t position, Item& item) {
    while (*at_ != '\0') {
      const char kind = *at_++;
      State::of(lua_).charge(1);
      if (kind == ' ') continue;
      if (kind == '<' || kind == '>') {
        is_reversed_ = kind == '>';
        continue;
      }
      if (kind == '!') {
        alignment_ = size_or(kMostAlignment);
        if (!std::has_single_bit(alignment_))
          luaL_error(lua_, "alignment %d is not a power of 2", static_cast<int>(alignment_));
        continue;
      }
      item = {kind, size_of(kind), 0, is_reversed_};
      const std::size_t unit = kind == 'c' || kind == 's' ? 1 : std::min(item.size, alignment_);
      if (unit > 1) item.gap = (unit - position % unit) % unit;
      return true;
    }
    return false;
  }

 private:
  static constexpr std::size_t kMostAlignment = 8;

  std::size_t size_or(std::size_t otherwise) {
    if (std::isdigit(static_cast<unsigned char>(*at_)) == 0) return otherwise;
    std::size_t size = 0;
    for (; std::isdigit(static_cast<unsigned char>(*at_)) != 0; ++at_) {
      size = size * 10 + static_cast<std::size_t>(*at_ - '0');
      if (size > INT32_MAX) luaL_error(lua_, "integral size overflow");
    }
    return size;
  }

  std::size_t size_of(char kind) {
    constexpr std::size_t kMostBytes = 32;
    std::size_t size = 0;
    switch (kind) {
      case 'b':
      case 'B':
      case 'x':
        return 1;
      case 'h':
      case 'H':
        return 2;
      case 'l':
      case 'L':
      case 'T':
      case 'd':
        return 8;
      case 'f':
        return 4;
      case 'c':
        return size_or(1);
      case 's':
        return 0;
      case 'i':
      case 'I':
        size = size_or(4);
        if (size > kMostBytes)
          luaL_error(lua_, "integral size %d is larger than limit of %d", static_cast<int>(size),
                     static_cast<int>(kMostBytes));
        return size;
      default:
        lua_pushfstring(lua_, "invalid format option '%c'", kind);
        luaL_argerror(lua_, 1, lua_tostring(lua_, -1));
        return 0;
    }
  }

  lua_State* const lua_;
  const char* at_;
  std::size_t alignment_ = 1;
  bool is_reversed_ = false;
};

// ---- From Lua -------------------------------------------------------------------------------------------------------

std::uint64_t bits_of(double number) {
  constexpr double kSmall = 0x1p63;
  if (number < 0)
    return static_cast<std::uint64_t>(static_cast<std::int64_t>(std::max(number, -kSmall)));
  return number < 2 * kSmall ? static_cast<std::uint64_t>(number) : 0;
}

// The lowest bytes first, then zeros.
void add_bits(std::string& out, std::uint64_t bits, const Item& item) {
  const std::size_t begin = out.size();
  for (std::size_t i = 0; i < item.size; ++i)
    out += i < sizeof(bits) ? static_cast<char>(bits >> (8 * i)) : '\0';
  if (item.is_reversed) std::reverse(out.begin() + static_cast<std::ptrdiff_t>(begin), out.end());
}

void add_chars(lua_State* lua, int argument, const Item& item, std::string& out) {
  std::size_t size = 0;
  const char* text = luaL_checklstring(lua, argument, &size);
  const std::size_t wanted = item.size == 0 ? size : item.size;
  luaL_argcheck(lua, size >= wanted, argument + 1, "string too short");  // as Redis counts
  State::of(lua).charge_bytes(wanted);
  if (wanted > kMaxBlockBytes - std::min(out.size(), kMaxBlockBytes))
    luaL_error(lua, "not enough memory");
  out.append(text, wanted);
  if (item.kind == 's') out += '\0';
}

int pack_struct(lua_State* lua) {
  Format format(lua);
  lua_settop(lua, std::max(lua_gettop(lua), 2));
  std::string out;
  Item item{};
  for (int argument = 2; format.next(out.size(), item);) {
    if (out.size() > kMaxBlockBytes) return luaL_error(lua, "not enough memory");
    luaL_checkstack(lua, 2, "too many arguments");
    if (argument > lua_gettop(lua) && item.kind != 'x') lua_pushnil(lua);
    out.append(item.gap, '\0');
    if (item.kind == 'x') {
      out += '\0';
    } else if (item.kind == 'c' || item.kind == 's') {
      add_chars(lua, argument++, item, out);
    } else {
      const double number = luaL_checknumber(lua, argument++);
      const std::uint64_t bits = item.kind == 'd' ? std::bit_cast<std::uint64_t>(number)
                                 : item.kind == 'f'
                                     ? std::bit_cast<std::uint32_t>(static_cast<float>(number))
                                     : bits_of(number);
      add_bits(out, bits, item);
    }
  }
  lua_pushlstring(lua, out.data(), out.size());
  return 1;
}

// ---- To Lua ---------------------------------------------------------------------------------------------------------

double number_in(std::string_view bytes, const Item& item) {
  std::uint64_t bits = 0;
  const std::size_t count = std::min(bytes.size(), sizeof(bits));
  for (std::size_t i = 0; i < count; ++i) {
    const char byte = item.is_reversed ? bytes[bytes.size() - 1 - i] : bytes[i];
    bits |= std::uint64_t{static_cast<unsigned char>(byte)} << (8 * i);
  }
  if (item.kind == 'd') return std::bit_cast<double>(bits);
  if (item.kind == 'f') return std::bit_cast<float>(static_cast<std::uint32_t>(bits));
  if (std::islower(static_cast<unsigned char>(item.kind)) == 0) return static_cast<double>(bits);
  const std::size_t spare = 64 - 8 * count;
  if (spare == 64) return 0;
  return static_cast<double>(static_cast<std::int64_t>(bits << spare) >> spare);
}

int unpack_struct(lua_State* lua) {
  Format format(lua);
  std::size_t size = 0;
  const char* data = luaL_checklstring(lua, 2, &size);
  const std::string_view text(data, size);
  const lua_Integer from = luaL_optinteger(lua, 3, 1);
  luaL_argcheck(lua, from != 0, 3, "offset must be 1 or greater");
  std::size_t at = static_cast<std::size_t>(from) - 1;
  const auto check = [&](std::size_t wanted) {
    luaL_argcheck(lua, at <= size && wanted <= size - at, 2, "data string too short");
  };
  lua_settop(lua, 2);
  Item item{};
  while (format.next(at, item)) {
    luaL_checkstack(lua, 2, "too many results");
    check(item.gap + item.size);
    at += item.gap;
    if (item.kind == 'c' && item.size == 0) {
      if (lua_gettop(lua) == 2 || lua_isnumber(lua, -1) == 0)
        return luaL_error(lua, "format 'c0' needs a previous size");
      const double wanted = lua_tonumber(lua, -1);
      lua_pop(lua, 1);
      luaL_argcheck(lua, wanted >= 0 && wanted <= static_cast<double>(size), 2,
                    "data string too short");
      item.size = static_cast<std::size_t>(wanted);
      check(item.size);
    }
    if (item.kind == 's') {
      item.size = text.substr(at).find('\0');
      if (item.size == std::string_view::npos) return luaL_error(lua, "unfinished string in data");
    }
    State::of(lua).charge_bytes(item.size);
    const std::string_view bytes = text.substr(at, item.size);
    at += item.size + (item.kind == 's' ? 1 : 0);
    if (item.kind == 'c' || item.kind == 's')
      lua_pushlstring(lua, bytes.data(), bytes.size());
    else if (item.kind != 'x')
      lua_pushnumber(lua, number_in(bytes, item));
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(at) + 1);
  return lua_gettop(lua) - 2;
}

int size_of_struct(lua_State* lua) {
  Format format(lua);
  Item item{};
  std::size_t all = 0;
  while (format.next(all, item)) {
    if (item.size == 0 && (item.kind == 's' || item.kind == 'c')) {
      lua_pushfstring(lua, "option '%s' has no fixed size", item.kind == 's' ? "s" : "c0");
      return luaL_argerror(lua, 1, lua_tostring(lua, -1));
    }
    all += item.gap + item.size;
  }
  lua_pushnumber(lua, static_cast<double>(all));
  return 1;
}

}  // namespace

void open_struct(lua_State* lua) {
  constexpr std::array<luaL_Reg, 4> kFunctions{{{"pack", pack_struct},
                                                {"unpack", unpack_struct},
                                                {"size", size_of_struct},
                                                {nullptr, nullptr}}};
  lua_newtable(lua);
  luaL_register(lua, nullptr, kFunctions.data());
  lua_setglobal(lua, "struct");
}

}  // namespace kv::scripts
