#include "node/runtime/lua51/pattern.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstddef>
#include <cstring>
#include <string_view>

#include "node/runtime/lua51/buffer.h"

namespace kv::scripts {
namespace {

std::string_view checked_text(lua_State* lua, int argument) {
  std::size_t size = 0;
  const char* text = luaL_checklstring(lua, argument, &size);
  return {text, size};
}

class Matcher {
 public:
  Matcher(lua_State* lua, std::string_view text, std::string_view pattern)
      : lua_(lua),
        begin_(text.data()),
        end_(text.data() + text.size()),
        pattern_(pattern.data()),
        pattern_end_(pattern.data() + pattern.size()) {}

  // Where a match ends that begins there; null: there is none.
  const char* match_at(const char* from) {
    captures_ = 0;
    depth_ = 0;
    return match(from, pattern_);
  }

  // Pushes what the last match has captured, or all of it if it captures nothing and `or_all`.
  int push_captures(const char* from, const char* to, bool or_all) {
    const int count = captures_ == 0 && or_all ? 1 : captures_;
    luaL_checkstack(lua_, count, "too many captures");
    for (int i = 0; i < count; ++i) push_capture(i, from, to);
    return count;
  }
  void push_capture(int index, const char* from, const char* to) {
    if (index >= captures_) {
      if (index != 0) luaL_error(lua_, "invalid capture index");
      lua_pushlstring(lua_, from, static_cast<std::size_t>(to - from));
      return;
    }
    const Capture& capture = captured_.at(static_cast<std::size_t>(index));
    if (capture.size == kOpen) luaL_error(lua_, "unfinished capture");
    if (capture.size == kPosition)
      lua_pushinteger(lua_, capture.begin - begin_ + 1);
    else
      lua_pushlstring(lua_, capture.begin, static_cast<std::size_t>(capture.size));
  }

  // To be called at the end: what has not been charged yet.
  void settle() {
    State::of(lua_).charge(work_);
    work_ = 0;
  }

 private:
  struct Capture {
    const char* begin;
    std::ptrdiff_t size;  // or one of these
  };
  static constexpr std::ptrdiff_t kOpen = -1;
  static constexpr std::ptrdiff_t kPosition = -2;
  static constexpr int kMostDepth = 200;
  static constexpr std::int64_t kWorkAtOnce = 10'000;

  void work() {
    if (++work_ >= kWorkAtOnce) settle();
  }

  const char* match(const char* at, const char* p) {
    if (++depth_ > kMostDepth) luaL_error(lua_, "pattern too complex");
    const char* end = match_on(at, p);
    --depth_;
    return end;
  }

  const char* match_on(const char* at, const char* p) {
    while (p != pattern_end_) {
      work();
      const char after = p + 1 == pattern_end_ ? '\0' : p[1];
      if (*p == '(') return open(at, after == ')' ? p + 2 : p + 1, after == ')');
      if (*p == ')') return close(at, p + 1);
      if (*p == '$' && p + 1 == pattern_end_) return at == end_ ? at : nullptr;
      if (*p == '%' && (after == 'b' || after == 'f' || std::isdigit(uchar(after)) != 0)) {
        at = after == 'b'   ? balanced(at, p)
             : after == 'f' ? frontier(at, p)
                            : captured_again(at, after);
        if (at == nullptr) return nullptr;
        p = after == 'b' ? p + 4 : after == 'f' ? class_end(p + 2) : p + 2;
        continue;
      }
      const char* next = class_end(p);
      const char repeated = next == pattern_end_ ? '\0' : *next;
      if (repeated == '*') return longest(at, p, next);
      if (repeated == '-') return shortest(at, p, next);
      const bool fits = is_one(at, p, next);
      if (repeated == '+') return fits ? longest(at + 1, p, next) : nullptr;
      if (repeated == '?') {
        const char* end = fits ? match(at + 1, next + 1) : nullptr;
        if (end != nullptr) return end;
        p = next + 1;
        continue;
      }
      if (!fits) return nullptr;
      ++at;
      p = next;
    }
    return at;
  }

  static unsigned char uchar(char c) { return static_cast<unsigned char>(c); }

  // Behind the character or class that begins there.
  const char* class_end(const char* p) {
    const char first = *p++;
    if (first == '%') {
      if (p == pattern_end_) luaL_error(lua_, "malformed pattern (ends with '%%')");
      return p + 1;
    }
    if (first != '[') return p;
    const char* const begin = p;
    if (p != pattern_end_ && *p == '^') ++p;
    do {  // a ] that comes first is a character
      if (p == pattern_end_) luaL_error(lua_, "malformed pattern (missing ']')");
      if (*p++ == '%' && p != pattern_end_) ++p;
    } while (p == pattern_end_ || *p != ']');
    work_ += (p - begin) / 16;
    return p + 1;
  }

  static bool is_in_class(unsigned char c, char name) {
    const auto is = [&]() -> int {
      switch (std::tolower(uchar(name))) {
        case 'a':
          return std::isalpha(c);
        case 'c':
          return std::iscntrl(c);
        case 'd':
          return std::isdigit(c);
        case 'l':
          return std::islower(c);
        case 'p':
          return std::ispunct(c);
        case 's':
          return std::isspace(c);
        case 'u':
          return std::isupper(c);
        case 'w':
          return std::isalnum(c);
        case 'x':
          return std::isxdigit(c);
        case 'z':
          return static_cast<int>(c == 0);
        default:
          return -1;
      }
    }();
    if (is < 0) return uchar(name) == c;
    return (is != 0) == (std::islower(uchar(name)) != 0);
  }

  // `last`: the closing bracket.
  static bool is_in_set(unsigned char c, const char* p, const char* last) {
    const bool is_wanted = p[1] != '^';
    if (!is_wanted) ++p;
    while (++p < last) {
      if (*p == '%') {
        if (is_in_class(c, *++p)) return is_wanted;
      } else if (p[1] == '-' && p + 2 < last) {
        p += 2;
        if (uchar(p[-2]) <= c && c <= uchar(*p)) return is_wanted;
      } else if (uchar(*p) == c) {
        return is_wanted;
      }
    }
    return !is_wanted;
  }

  // Whether the character there is what stands from `p` to `next`.
  bool is_one(const char* at, const char* p, const char* next) {
    if (at == end_) return false;
    if (*p == '.') return true;
    if (*p == '%') return is_in_class(uchar(*at), p[1]);
    if (*p != '[') return *p == *at;
    work_ += (next - p) / 16;
    return is_in_set(uchar(*at), p, next - 1);
  }

  const char* longest(const char* at, const char* p, const char* next) {
    const char* last = at;
    for (; is_one(last, p, next); ++last) work();
    for (; last >= at; --last) {
      work();
      if (const char* end = match(last, next + 1); end != nullptr) return end;
    }
    return nullptr;
  }

  const char* shortest(const char* at, const char* p, const char* next) {
    for (;; ++at) {
      work();
      if (const char* end = match(at, next + 1); end != nullptr) return end;
      if (!is_one(at, p, next)) return nullptr;
    }
  }

  const char* open(const char* at, const char* p, bool is_position) {
    if (captures_ == static_cast<int>(captured_.size())) luaL_error(lua_, "too many captures");
    captured_.at(static_cast<std::size_t>(captures_++)) = {at, is_position ? kPosition : kOpen};
    const char* end = match(at, p);
    if (end == nullptr) --captures_;
    return end;
  }

  const char* close(const char* at, const char* p) {
    int open = captures_ - 1;
    while (open >= 0 && captured_.at(static_cast<std::size_t>(open)).size != kOpen) --open;
    if (open < 0) luaL_error(lua_, "invalid pattern capture");
    Capture& capture = captured_.at(static_cast<std::size_t>(open));
    capture.size = at - capture.begin;
    const char* end = match(at, p);
    if (end == nullptr) capture.size = kOpen;
    return end;
  }

  const char* captured_again(const char* at, char digit) {
    const int index = digit - '1';
    if (index < 0 || index >= captures_ ||
        captured_.at(static_cast<std::size_t>(index)).size == kOpen)
      luaL_error(lua_, "invalid capture index");
    const Capture& capture = captured_.at(static_cast<std::size_t>(index));
    const std::ptrdiff_t size = capture.size;
    if (size == kPosition) return nullptr;
    work_ += size / 16;
    const bool is_same =
        end_ - at >= size && std::memcmp(capture.begin, at, static_cast<std::size_t>(size)) == 0;
    return is_same ? at + size : nullptr;
  }

  // %bxy
  const char* balanced(const char* at, const char* p) {
    if (pattern_end_ - p < 4) luaL_error(lua_, "unbalanced pattern");
    if (at == end_ || *at != p[2]) return nullptr;
    int depth = 1;
    while (++at != end_) {
      work();
      if (*at == p[3]) {
        if (--depth == 0) return at + 1;
      } else if (*at == p[2]) {
        ++depth;
      }
    }
    return nullptr;
  }

  // %f[set]
  const char* frontier(const char* at, const char* p) {
    if (p + 2 == pattern_end_ || p[2] != '[')
      luaL_error(lua_, "missing '[' after '%%f' in pattern");
    const char* last = class_end(p + 2) - 1;
    work_ += (last - p) / 8;  // it is looked at twice
    const bool before = is_in_set(at == begin_ ? '\0' : uchar(at[-1]), p + 2, last);
    return !before && is_in_set(at == end_ ? '\0' : uchar(*at), p + 2, last) ? at : nullptr;
  }

  lua_State* const lua_;
  const char* const begin_;
  const char* const end_;
  const char* const pattern_;
  const char* const pattern_end_;
  std::array<Capture, 32> captured_{};
  int captures_ = 0;
  int depth_ = 0;
  std::int64_t work_ = 0;
};

int find_or_match(lua_State* lua, bool is_find) {
  const std::string_view text = checked_text(lua, 1);
  std::string_view pattern = checked_text(lua, 2);
  const auto size = static_cast<lua_Integer>(text.size());
  lua_Integer from = luaL_optinteger(lua, 3, 1);
  from = std::clamp<lua_Integer>(from < 0 ? from + size : from - 1, 0, size);
  const bool is_plain = is_find && (lua_toboolean(lua, 4) != 0 ||
                                    pattern.find_first_of("^$*+?.([%-") == std::string_view::npos);
  if (is_plain) {
    State::of(lua).charge_bytes(text.size() + pattern.size());
    const std::string_view rest = text.substr(static_cast<std::size_t>(from));
    const void* found = memmem(rest.data(), rest.size(), pattern.data(), pattern.size());
    if (found == nullptr) {
      lua_pushnil(lua);
      return 1;
    }
    const std::ptrdiff_t at = static_cast<const char*>(found) - text.data();
    lua_pushinteger(lua, at + 1);
    lua_pushinteger(lua, at + static_cast<std::ptrdiff_t>(pattern.size()));
    return 2;
  }
  const bool is_anchored = pattern.starts_with('^');
  if (is_anchored) pattern.remove_prefix(1);
  Matcher matcher(lua, text, pattern);
  const char* const end = text.data() + text.size();
  for (const char* at = text.data() + from; at <= end; ++at) {
    const char* to = matcher.match_at(at);
    if (to == nullptr && !is_anchored) continue;
    matcher.settle();
    if (to == nullptr) break;
    if (!is_find) return matcher.push_captures(at, to, true);
    lua_pushinteger(lua, at - text.data() + 1);
    lua_pushinteger(lua, to - text.data());
    return matcher.push_captures(at, to, false) + 2;
  }
  matcher.settle();
  lua_pushnil(lua);
  return 1;
}
int find(lua_State* lua) { return find_or_match(lua, true); }
int match(lua_State* lua) { return find_or_match(lua, false); }

// Upvalues: the text, the pattern, and where to go on.
int next_match(lua_State* lua) {
  std::size_t size = 0;
  const char* text = lua_tolstring(lua, lua_upvalueindex(1), &size);
  std::size_t pattern_size = 0;
  const char* pattern = lua_tolstring(lua, lua_upvalueindex(2), &pattern_size);
  Matcher matcher(lua, {text, size}, {pattern, pattern_size});
  for (const char* at = text + lua_tointeger(lua, lua_upvalueindex(3)); at <= text + size; ++at) {
    const char* to = matcher.match_at(at);
    if (to == nullptr) continue;
    matcher.settle();
    lua_pushinteger(lua, to - text + (to == at ? 1 : 0));
    lua_replace(lua, lua_upvalueindex(3));
    return matcher.push_captures(at, to, true);
  }
  matcher.settle();
  return 0;
}

int gmatch(lua_State* lua) {
  checked_text(lua, 1);
  checked_text(lua, 2);
  lua_settop(lua, 2);
  lua_pushinteger(lua, 0);
  lua_pushcclosure(lua, next_match, 3);
  return 1;
}

// A text in which %1 stands for what was captured.
void add_replacement(lua_State* lua, Matcher& matcher, const char* from, const char* to,
                     Buffer& out) {
  const std::string_view text = checked_text(lua, 3);
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      out += text[i];
      continue;
    }
    const char which = ++i < text.size() ? text[i] : '\0';
    if (std::isdigit(static_cast<unsigned char>(which)) == 0) {
      out += which;
    } else if (which == '0') {
      out += {from, to};
    } else {
      matcher.push_capture(which - '1', from, to);
      std::size_t size = 0;
      const char* captured = lua_tolstring(lua, -1, &size);
      out += {captured, size};
      lua_pop(lua, 1);
    }
  }
}

void add_value(lua_State* lua, Matcher& matcher, const char* from, const char* to, Buffer& out) {
  const int type = lua_type(lua, 3);
  if (type == LUA_TNUMBER || type == LUA_TSTRING)
    return add_replacement(lua, matcher, from, to, out);
  if (type == LUA_TFUNCTION) {
    lua_pushvalue(lua, 3);
    lua_call(lua, matcher.push_captures(from, to, true), 1);
  } else {
    matcher.push_capture(0, from, to);
    lua_gettable(lua, 3);
  }
  if (lua_toboolean(lua, -1) == 0) {
    out += {from, to};
  } else if (lua_isstring(lua, -1) == 0) {
    luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
  } else {
    std::size_t size = 0;
    const char* text = lua_tolstring(lua, -1, &size);
    out += {text, size};
  }
  lua_pop(lua, 1);
}

int gsub(lua_State* lua) {
  const std::string_view text = checked_text(lua, 1);
  std::string_view pattern = checked_text(lua, 2);
  const int type = lua_type(lua, 3);
  luaL_argcheck(
      lua,
      type == LUA_TNUMBER || type == LUA_TSTRING || type == LUA_TFUNCTION || type == LUA_TTABLE, 3,
      "string/function/table expected");
  const lua_Integer most = luaL_optinteger(lua, 4, static_cast<lua_Integer>(text.size()) + 1);
  const bool is_anchored = pattern.starts_with('^');
  if (is_anchored) pattern.remove_prefix(1);
  Matcher matcher(lua, text, pattern);
  const char* at = text.data();
  const char* const end = at + text.size();
  Buffer out(lua);
  lua_Integer count = 0;
  while (count < most) {
    const char* to = matcher.match_at(at);
    if (to != nullptr) {
      ++count;
      const std::size_t before = out.size();
      add_value(lua, matcher, at, to, out);
      State::of(lua).charge_bytes(out.size() - before);
    }
    if (to != nullptr && to > at)
      at = to;
    else if (at < end)
      out += *at++;
    else
      break;
    if (is_anchored) break;
  }
  matcher.settle();
  out += {at, end};
  out.push();
  lua_pushinteger(lua, count);
  return 2;
}

}  // namespace

void add_patterns(lua_State* lua) {
  constexpr std::array<luaL_Reg, 6> kFunctions{{{"find", find},
                                                {"match", match},
                                                {"gmatch", gmatch},
                                                {"gfind", gmatch},
                                                {"gsub", gsub},
                                                {nullptr, nullptr}}};
  luaL_register(lua, nullptr, kFunctions.data());
}

}  // namespace kv::scripts
