// Small collections, which Redis keeps in one text: as listpacks, ziplists up to version 6, and sets of numbers.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/shared/rdb/reader.h"
#include "proto/shared/rdb/value.h"

namespace kv::rdb {

// A text that the reader comes to, and what is in it. If that is wrong, the reader is broken.
Texts read_listpack(Reader& reader);
Texts read_ziplist(Reader& reader);
Texts read_intset(Reader& reader);
Texts read_zipmap(Reader& reader);  // the fields and values of a hash, up to Redis 2.4

class Listpack {
 public:
  void add(std::string_view text);
  void add_number(std::int64_t number);
  void append(const Listpack& other);
  std::size_t size() const { return entries_.size(); }
  std::string take();  // as a whole; what comes then is another one

 private:
  void end_entry(std::size_t begin);

  std::string entries_;
  std::size_t count_ = 0;
};

}  // namespace kv::rdb
