// A text in the making, which counts as memory of its script (state.h) before it grows.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

#include "node/runtime/lua51/state.h"

namespace kv::scripts {

class Buffer {
 public:
  explicit Buffer(lua_State* lua) : lua_(lua) {}
  ~Buffer() { State::of(lua_).give_back(taken_); }
  Buffer(const Buffer&) = delete;
  Buffer& operator=(const Buffer&) = delete;

  std::size_t size() const { return text_.size(); }
  std::string_view text() const { return text_; }
  void push() const { lua_pushlstring(lua_, text_.data(), text_.size()); }

  // An error if it gets too large.
  Buffer& operator+=(char c) {
    if (taken_ == text_.size()) grow(1);
    text_ += c;
    return *this;
  }
  Buffer& operator+=(std::string_view more) {
    if (taken_ - text_.size() < more.size()) grow(more.size());
    text_ += more;
    return *this;
  }

 private:
  void grow(std::size_t more) {
    constexpr std::size_t kLeast = 256;
    const std::size_t size = text_.size() + more;
    if (size > kMaxBlockBytes) luaL_error(lua_, "not enough memory");
    const std::size_t room = std::clamp(2 * size, kLeast, kMaxBlockBytes);
    State::of(lua_).charge_memory(room - taken_);
    taken_ = room;
    text_.reserve(room);
  }

  lua_State* const lua_;
  std::string text_;
  std::size_t taken_ = 0;  // bytes that are counted
};

}  // namespace kv::scripts
