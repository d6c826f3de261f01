// Appends protobuf fields whose total size is known, without growing the string for each byte.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "node/base/check.h"

namespace kv::storage {

class FieldWriter {
 public:
  // The fields take exactly `bytes`, and follow `zeros` zero bytes.
  FieldWriter(std::string& out, std::size_t bytes, std::size_t zeros = 0) {
    out.append(zeros + bytes, '\0');
    end_ = reinterpret_cast<std::uint8_t*>(out.data() + out.size());
    at_ = end_ - bytes;
  }
  ~FieldWriter() { KV_CHECK(at_ == end_, "the fields have the size that was given"); }
  FieldWriter(const FieldWriter&) = delete;
  FieldWriter& operator=(const FieldWriter&) = delete;

  void varint(char tag, std::uint64_t number) {
    *at_++ = static_cast<std::uint8_t>(tag);
    for (; number >= 0x80; number >>= 7U) *at_++ = static_cast<std::uint8_t>(number | 0x80U);
    *at_++ = static_cast<std::uint8_t>(number);
  }
  void fixed64(char tag, std::uint64_t number) {
    *at_++ = static_cast<std::uint8_t>(tag);
    at_ = std::copy_n(reinterpret_cast<const std::uint8_t*>(&number), sizeof number, at_);
  }
  void sized(char tag, std::string_view bytes) {
    varint(tag, bytes.size());
    at_ = std::copy_n(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size(), at_);
  }

 private:
  std::uint8_t* at_;
  std::uint8_t* end_;
};

}  // namespace kv::storage
