// What became of a request of any kind. It decides whether the request may be sent again.
#pragma once

#include <cstdint>

namespace kv {

enum class Outcome : std::uint8_t {
  kApplied = 1,     // as many replicas have it as its level asks for
  kNotApplied = 2,  // no replica has it or ever will
  kUnknown = 3,     // it may have been stored
};

}  // namespace kv
