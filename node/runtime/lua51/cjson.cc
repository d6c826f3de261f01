// cjson: tables as JSON and back, with the texts of Lua CJSON 2.1, which scripts may compare. Numbers have 14 digits, and an empty table
// is an object.
#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/runtime/lua51/buffer.h"
#include "node/runtime/lua51/library.h"

namespace kv::scripts {
namespace {

// What scripts may change, each for itself.
struct Settings {
  int digits = 14;
  int encode_depth = 1000;
  int decode_depth = 1000;
  bool encodes_any_number = false;
  bool decodes_any_number = true;
  bool converts_sparse = false;
  int sparse_ratio = 2;
  int sparse_from = 10;
};

char settings_key = 0;  // its address names them in the registry

Settings& settings_of(lua_State* lua) {
  return *static_cast<Settings*>(lua_touserdata(lua, lua_upvalueindex(1)));
}

// ---- From Lua -------------------------------------------------------------------------------------------------------

class Encoder {
 public:
  Encoder(lua_State* lua, const Settings& settings) : lua_(lua), settings_(settings), out_(lua) {}

  void push() const { out_.push(); }

  // The value at the top, which stays there.
  void add(int depth) {
    State::of(lua_).charge(1);
    switch (lua_type(lua_, -1)) {
      case LUA_TSTRING:
        return add_text();
      case LUA_TNUMBER:
        return add_number();
      case LUA_TBOOLEAN:
        out_ += lua_toboolean(lua_, -1) != 0 ? "true" : "false";
        return;
      case LUA_TNIL:
        out_ += "null";
        return;
      case LUA_TTABLE:
        return add_table(depth + 1);
      case LUA_TLIGHTUSERDATA:
        if (lua_touserdata(lua_, -1) != nullptr) break;
        out_ += "null";
        return;
      default:
        break;
    }
    refuse("type not supported");
  }

 private:
  void refuse(const char* why) {
    luaL_error(lua_, "Cannot serialise %s: %s", luaL_typename(lua_, -1), why);
  }

  void add_text() {
    std::size_t size = 0;
    const char* text = lua_tolstring(lua_, -1, &size);
    State::of(lua_).charge_bytes(4 * size);
    out_ += '"';
    for (const char c : std::string_view(text, size)) add_character(c);
    out_ += '"';
  }

  void add_character(char c) {
    constexpr std::string_view kNamed = "\"\\/\b\t\n\f\r";
    constexpr std::string_view kNames = "\"\\/btnfr";
    const auto named = kNamed.find(c);
    const auto code = static_cast<unsigned char>(c);
    if (named != std::string_view::npos) {
      out_ += '\\';
      out_ += kNames[named];
    } else if (code < ' ' || code == 127) {
      out_ += absl::StrCat("\\u", absl::Hex(code, absl::kZeroPad4));
    } else {
      out_ += c;
    }
  }

  void add_number() {
    const double number = lua_tonumber(lua_, -1);
    if (!std::isfinite(number) && !settings_.encodes_any_number)
      return refuse("must not be NaN or Inf");
    std::array<char, 32> text{};
    std::snprintf(text.data(), text.size(), "%.*g", settings_.digits, number);
    out_ += text.data();
  }

  // The largest key, if all are whole numbers above 0; 0: none is there; -1: it is an object.
  int size_as_array() {
    double largest = 0;
    int items = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) {
      const double key = lua_type(lua_, -2) == LUA_TNUMBER ? lua_tonumber(lua_, -2) : 0;
      if (!(key >= 1) || key != std::floor(key) || key > INT32_MAX) {
        lua_pop(lua_, 2);
        return -1;
      }
      largest = std::max(largest, key);
      ++items;
    }
    State::of(lua_).charge(items);
    const bool is_sparse = settings_.sparse_ratio > 0 && largest > settings_.sparse_from &&
                           largest > static_cast<double>(items) * settings_.sparse_ratio;
    if (is_sparse && !settings_.converts_sparse) refuse("excessively sparse array");
    return is_sparse ? -1 : static_cast<int>(largest);
  }

  void add_table(int depth) {
    if (depth > settings_.encode_depth || lua_checkstack(lua_, 3) == 0)
      luaL_error(lua_, "Cannot serialise, excessive nesting (%d)", depth);
    const int size = size_as_array();
    if (size > 0) return add_array(size, depth);
    out_ += '{';
    bool is_first = true;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) {
      if (!is_first) out_ += ',';
      is_first = false;
      lua_pushvalue(lua_, -2);
      const int type = lua_type(lua_, -1);
      if (type == LUA_TNUMBER) {
        out_ += '"';
        add_number();
        out_ += '"';
      } else if (type == LUA_TSTRING) {
        add_text();
      } else {
        refuse("table key must be a number or string");
      }
      lua_pop(lua_, 1);
      out_ += ':';
      add(depth);
    }
    out_ += '}';
  }

  void add_array(int size, int depth) {
    for (int i = 1; i <= size; ++i) {
      out_ += i == 1 ? '[' : ',';
      lua_rawgeti(lua_, -1, i);
      add(depth);
      lua_pop(lua_, 1);
    }
    out_ += ']';
  }

  lua_State* const lua_;
  const Settings& settings_;
  Buffer out_;
};

int encode(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  Encoder encoder(lua, settings_of(lua));
  encoder.add(0);
  encoder.push();
  return 1;
}

// ---- To Lua ---------------------------------------------------------------------------------------------------------

void add_utf8(std::string& out, std::uint32_t code) {
  const auto tail = [&](int shift) { out += static_cast<char>(0x80 | (code >> shift & 0x3F)); };
  if (code < 0x80) {
    out += static_cast<char>(code);
  } else if (code < 0x800) {
    out += static_cast<char>(0xC0 | code >> 6);
    tail(0);
  } else if (code < 0x10000) {
    out += static_cast<char>(0xE0 | code >> 12);
    tail(6);
    tail(0);
  } else {
    out += static_cast<char>(0xF0 | code >> 18);
    tail(12);
    tail(6);
    tail(0);
  }
}

class Decoder {
 public:
  Decoder(lua_State* lua, std::string_view text, const Settings& settings)
      : lua_(lua), text_(text), settings_(settings) {}

  void push_all() {
    if (text_.size() > 1 && (text_[0] == '\0' || text_[1] == '\0'))
      luaL_error(lua_, "JSON parser does not support UTF-16 or UTF-32");
    read();
    push(0);
    read();
    if (token_ != Token::kEnd) fail("the end");
  }

 private:
  enum class Token {
    kObject,
    kObjectEnd,
    kArray,
    kArrayEnd,
    kText,
    kNumber,
    kBoolean,
    kNull,
    kColon,
    kComma,
    kEnd,
    kError
  };

  void fail(const char* expected) {
    constexpr std::array kNames{"T_OBJ_BEGIN", "T_OBJ_END", "T_ARR_BEGIN", "T_ARR_END",
                                "T_STRING",    "T_NUMBER",  "T_BOOLEAN",   "T_NULL",
                                "T_COLON",     "T_COMMA",   "T_END"};
    const char* found =
        token_ == Token::kError ? error_ : kNames.at(static_cast<std::size_t>(token_));
    luaL_error(lua_, "Expected %s but found %s at character %d", expected, found,
               static_cast<int>(begin_) + 1);
  }
  void wrong(const char* why) {
    token_ = Token::kError;
    error_ = why;
  }

  bool skip(std::string_view word) {
    if (!text_.substr(at_).starts_with(word)) return false;
    at_ += word.size();
    return true;
  }

  void read() {
    at_ = std::min(text_.find_first_not_of(" \t\n\r", at_), text_.size());
    begin_ = at_;
    if (at_ == text_.size() || text_[at_] == '\0') {
      token_ = Token::kEnd;
      return;
    }
    constexpr std::string_view kSigns = "{}[]:,";
    constexpr std::array kTokens{Token::kObject,   Token::kObjectEnd, Token::kArray,
                                 Token::kArrayEnd, Token::kColon,     Token::kComma};
    const char c = text_[at_];
    if (const auto sign = kSigns.find(c); sign != std::string_view::npos) {
      ++at_;
      token_ = kTokens.at(sign);
    } else if (c == '"') {
      read_text();
    } else if (skip("true") || skip("false")) {
      token_ = Token::kBoolean;
      number_ = c == 't' ? 1 : 0;
    } else if (skip("null")) {
      token_ = Token::kNull;
    } else if (std::string_view("+-0123456789nNiI").find(c) != std::string_view::npos) {
      read_number();
    } else {
      wrong("invalid token");
    }
  }

  // As strtod() has it, which knows more numbers than JSON.
  void read_number() {
    const char* from = text_.data() + at_;
    const std::size_t sign = *from == '-' || *from == '+' ? 1 : 0;
    const char* wrong_so =
        sign == 0 && absl::ascii_isalpha(*from) ? "invalid token" : "invalid number";
    char* end = nullptr;
    number_ = std::strtod(from, &end);  // Lua ends each text with a zero
    const bool is_json = absl::ascii_isdigit(from[sign]) && (from[sign + 1] | 0x20) != 'x';
    if (end == from || !(is_json || settings_.decodes_any_number)) return wrong(wrong_so);
    at_ = static_cast<std::size_t>(end - text_.data());
    token_ = Token::kNumber;
  }

  void read_text() {
    value_.clear();
    for (++at_; at_ < text_.size() && text_[at_] != '"';) {
      if (text_[at_] != '\\') {
        value_ += text_[at_++];
        continue;
      }
      begin_ = at_;
      const char name = at_ + 1 < text_.size() ? text_[at_ + 1] : '\0';
      constexpr std::string_view kNames = "\"\\/btnfr";
      constexpr std::string_view kNamed = "\"\\/\b\t\n\f\r";
      if (name == 'u') {
        if (!read_code()) return wrong("invalid unicode escape code");
      } else if (const auto which = kNames.find(name); which != std::string_view::npos) {
        value_ += kNamed[which];
        at_ += 2;
      } else {
        return wrong("invalid escape code");
      }
    }
    if (at_ == text_.size()) {
      begin_ = at_;
      return wrong("unexpected end of string");
    }
    ++at_;
    token_ = Token::kText;
  }

  // The four digits behind \u; -1: they are none.
  int code_at(std::size_t at) const {
    int code = 0;
    if (at + 6 > text_.size() || text_[at] != '\\' || text_[at + 1] != 'u') return -1;
    for (const char c : text_.substr(at + 2, 4)) {
      if (std::isxdigit(static_cast<unsigned char>(c)) == 0) return -1;
      code = code * 16 + (c <= '9' ? c - '0' : (c | 0x20) - 'a' + 10);
    }
    return code;
  }
  bool read_code() {
    int code = code_at(at_);
    if (code < 0 || (code & 0xFC00) == 0xDC00) return false;
    at_ += 6;
    if ((code & 0xFC00) == 0xD800) {
      const int second = code_at(at_);
      if ((second & ~0x3FF) != 0xDC00) return false;
      code = ((code & 0x3FF) << 10 | (second & 0x3FF)) + 0x10000;
      at_ += 6;
    }
    add_utf8(value_, static_cast<std::uint32_t>(code));
    return true;
  }

  // The value that begins with the token just read.
  void push(int depth) {
    State::of(lua_).charge(1);
    switch (token_) {
      case Token::kText:
        State::of(lua_).charge_bytes(value_.size());
        return lua_pushlstring(lua_, value_.data(), value_.size());
      case Token::kNumber:
        return lua_pushnumber(lua_, number_);
      case Token::kBoolean:
        return lua_pushboolean(lua_, number_ != 0 ? 1 : 0);
      case Token::kNull:
        return lua_pushlightuserdata(lua_, nullptr);
      case Token::kObject:
        return push_object(descend(depth));
      case Token::kArray:
        return push_array(descend(depth));
      default:
        fail("value");
    }
  }

  int descend(int depth) {
    if (++depth > settings_.decode_depth || lua_checkstack(lua_, 3) == 0)
      luaL_error(lua_, "Found too many nested data structures (%d) at character %d", depth,
                 static_cast<int>(at_));
    lua_newtable(lua_);
    return depth;
  }

  void push_object(int depth) {
    read();
    if (token_ == Token::kObjectEnd) return;
    while (true) {
      if (token_ != Token::kText) fail("object key string");
      lua_pushlstring(lua_, value_.data(), value_.size());
      read();
      if (token_ != Token::kColon) fail("colon");
      read();
      push(depth);
      lua_rawset(lua_, -3);
      read();
      if (token_ == Token::kObjectEnd) return;
      if (token_ != Token::kComma) fail("comma or object end");
      read();
    }
  }

  void push_array(int depth) {
    read();
    if (token_ == Token::kArrayEnd) return;
    for (int i = 1;; ++i) {
      push(depth);
      lua_rawseti(lua_, -2, i);
      read();
      if (token_ == Token::kArrayEnd) return;
      if (token_ != Token::kComma) fail("comma or array end");
      read();
    }
  }

  lua_State* const lua_;
  const std::string_view text_;
  const Settings& settings_;
  std::size_t at_ = 0;
  std::size_t begin_ = 0;  // of the token, or of what is wrong in it
  Token token_ = Token::kEnd;
  const char* error_ = "";
  std::string value_;
  double number_ = 0;
};

int decode(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  std::size_t size = 0;
  const char* text = luaL_checklstring(lua, 1, &size);
  State::of(lua).charge_bytes(4 * size);
  Decoder(lua, {text, size}, settings_of(lua)).push_all();
  return 1;
}

// ---- Settings -------------------------------------------------------------------------------------------------------

// Each sets what it is given, and answers what holds.
int set_number(lua_State* lua, int argument, int& setting, int least, int most) {
  if (!lua_isnoneornil(lua, argument)) {
    const auto given = static_cast<int>(luaL_checkinteger(lua, argument));
    luaL_argcheck(lua, least <= given && given <= most, argument,
                  absl::StrCat("expected integer between ", least, " and ", most).c_str());
    setting = given;
  }
  lua_pushinteger(lua, setting);
  return 1;
}
int set_flag(lua_State* lua, int argument, bool& setting) {
  if (!lua_isnoneornil(lua, argument)) setting = lua_toboolean(lua, argument) != 0;
  lua_pushboolean(lua, setting ? 1 : 0);
  return 1;
}

int encode_number_precision(lua_State* lua) {
  return set_number(lua, 1, settings_of(lua).digits, 1, 14);
}
int encode_max_depth(lua_State* lua) {
  return set_number(lua, 1, settings_of(lua).encode_depth, 1, 1000);
}
int decode_max_depth(lua_State* lua) {
  return set_number(lua, 1, settings_of(lua).decode_depth, 1, 1000);
}
int encode_invalid_numbers(lua_State* lua) {
  return set_flag(lua, 1, settings_of(lua).encodes_any_number);
}
int decode_invalid_numbers(lua_State* lua) {
  return set_flag(lua, 1, settings_of(lua).decodes_any_number);
}
int encode_sparse_array(lua_State* lua) {
  Settings& settings = settings_of(lua);
  lua_settop(lua, 3);
  set_flag(lua, 1, settings.converts_sparse);
  set_number(lua, 2, settings.sparse_ratio, 0, INT32_MAX);
  set_number(lua, 3, settings.sparse_from, 0, INT32_MAX);
  return 3;
}
int encode_keep_buffer(lua_State* lua) {
  lua_pushboolean(lua, 1);
  return 1;
}

}  // namespace

void open_cjson(lua_State* lua) {
  constexpr std::array<luaL_Reg, 10> kFunctions{
      {{"encode", encode},
       {"decode", decode},
       {"encode_number_precision", encode_number_precision},
       {"encode_max_depth", encode_max_depth},
       {"decode_max_depth", decode_max_depth},
       {"encode_invalid_numbers", encode_invalid_numbers},
       {"decode_invalid_numbers", decode_invalid_numbers},
       {"encode_sparse_array", encode_sparse_array},
       {"encode_keep_buffer", encode_keep_buffer},
       {nullptr, nullptr}}};
  lua_newtable(lua);
  new (lua_newuserdata(lua, sizeof(Settings))) Settings;
  lua_pushlightuserdata(lua, &settings_key);
  lua_pushvalue(lua, -2);
  lua_rawset(lua, LUA_REGISTRYINDEX);
  luaL_openlib(lua, nullptr, kFunctions.data(), 1);
  lua_pushlightuserdata(lua, nullptr);
  lua_setfield(lua, -2, "null");
  lua_pushliteral(lua, "cjson");
  lua_setfield(lua, -2, "_NAME");
  lua_pushliteral(lua, "2.1.0");
  lua_setfield(lua, -2, "_VERSION");
  lua_setglobal(lua, "cjson");
}

void reset_cjson(lua_State* lua) {
  lua_pushlightuserdata(lua, &settings_key);
  lua_rawget(lua, LUA_REGISTRYINDEX);
  *static_cast<Settings*>(lua_touserdata(lua, -1)) = {};
  lua_pop(lua, 1);
}

}  // namespace kv::scripts
