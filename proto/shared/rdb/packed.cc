#include "proto/shared/rdb/packed.h"

#include <algorithm>

namespace kv::rdb {
namespace {

constexpr std::uint8_t kEnd = 0xff;
constexpr std::size_t kManyItems = 0xffff;  // then they are not counted

// Behind each entry of a listpack is its size, 7 bits a byte.
int bytes_behind(std::size_t entry) {
  return entry <= 127          ? 1
         : entry < 16'383      ? 2
         : entry < 2'097'151   ? 3
         : entry < 268'435'455 ? 4
                               : 5;
}

std::int64_t extended(std::uint64_t number, int bits) {
  const std::uint64_t sign = std::uint64_t{1} << (bits - 1);
  return static_cast<std::int64_t>((number ^ sign) - sign);
}

std::string number_text(std::uint64_t number, int bytes) {
  return std::to_string(extended(number, 8 * bytes));
}

std::string listpack_entry(Reader& reader) {
  const std::uint8_t first = reader.byte();
  if (first < 0x80) return std::to_string(first);
  if (first < 0xc0) return std::string(reader.take(first & 0x3fU));
  if (first < 0xe0)
    return std::to_string(extended(std::uint64_t{first & 0x1fU} << 8 | reader.byte(), 13));
  if (first < 0xf0)
    return std::string(reader.take(std::uint64_t{first & 0x0fU} << 8 | reader.byte()));
  switch (first) {
    case 0xf0:
      return std::string(reader.take(reader.little(4)));
    case 0xf1:
      return number_text(reader.little(2), 2);
    case 0xf2:
      return number_text(reader.little(3), 3);
    case 0xf3:
      return number_text(reader.little(4), 4);
    case 0xf4:
      return number_text(reader.little(8), 8);
    default:
      reader.give_up();
      return {};
  }
}

std::string ziplist_entry(Reader& reader) {
  if (reader.byte() == 0xfe) reader.little(4);  // the size of the entry before
  const std::uint8_t first = reader.byte();
  const std::uint64_t low = first & 0x3fU;
  switch (first >> 6) {
    case 0:
      return std::string(reader.take(low));
    case 1:
      return std::string(reader.take(low << 8 | reader.byte()));
    case 2:
      return std::string(reader.take(reader.big(4)));
    default:
      break;
  }
  switch (first) {
    case 0xc0:
      return number_text(reader.little(2), 2);
    case 0xd0:
      return number_text(reader.little(4), 4);
    case 0xe0:
      return number_text(reader.little(8), 8);
    case 0xf0:
      return number_text(reader.little(3), 3);
    case 0xfe:
      return number_text(reader.little(1), 1);
    default:
      if (first > 0xf0 && first < 0xfe) return std::to_string((first & 0x0f) - 1);
      reader.give_up();
      return {};
  }
}

// What comes before the entries: the size of all, where the last one is, and how many they are.
struct Head {
  int place_bytes;
  std::string (*entry)(Reader& reader);
  bool has_size_behind;
};

Texts read_entries(Reader& outer, const Head& head) {
  const std::string whole = outer.text();
  Room plenty(whole.size());  // not asked for
  Reader reader(whole, plenty);
  Texts texts;
  const std::uint64_t size = reader.little(4);
  reader.take(static_cast<std::uint64_t>(head.place_bytes));
  const std::uint64_t count = reader.little(2);
  while (!reader.is_broken() && reader.left() > 1) {
    const std::size_t before = reader.left();
    texts.push_back(head.entry(reader));
    if (head.has_size_behind && !reader.is_broken())
      reader.take(static_cast<std::uint64_t>(bytes_behind(before - reader.left())));
    if (!outer.keep(texts.back().size())) return {};
  }
  const bool is_complete = size == whole.size() && reader.byte() == kEnd && !reader.is_broken() &&
                           (count == kManyItems || count == texts.size());
  if (!is_complete) outer.give_up();
  return is_complete ? texts : Texts{};
}

}  // namespace

Texts read_listpack(Reader& reader) { return read_entries(reader, {0, listpack_entry, true}); }
Texts read_ziplist(Reader& reader) { return read_entries(reader, {4, ziplist_entry, false}); }

Texts read_intset(Reader& outer) {
  const std::string whole = outer.text();
  Room plenty(whole.size());
  Reader reader(whole, plenty);
  const auto width = static_cast<int>(reader.little(4));
  const std::uint64_t count = reader.little(4);
  const bool is_width = width == 2 || width == 4 || width == 8;
  if (!is_width || reader.left() != count * static_cast<std::uint64_t>(width)) outer.give_up();
  Texts texts;
  while (!outer.is_broken() && !reader.is_at_end() && outer.keep(0))
    texts.push_back(number_text(reader.little(width), width));
  return outer.is_broken() ? Texts{} : texts;
}

Texts read_zipmap(Reader& outer) {
  constexpr std::uint8_t kLong = 254;  // As a size: four bytes follow. As the count: not counted.
  const std::string whole = outer.text();
  Room plenty(whole.size());
  Reader reader(whole, plenty);
  const std::size_t count = reader.byte();
  Texts texts;
  for (std::uint8_t first = reader.byte(); first != kEnd && !reader.is_broken();
       first = reader.byte()) {
    const std::uint64_t size = first == kLong ? reader.little(4) : first;
    const std::uint8_t unused = texts.size() % 2 == 1 ? reader.byte() : 0;  // after a value
    texts.emplace_back(reader.take(size));
    reader.take(unused);
    if (!outer.keep(texts.back().size())) break;
  }
  if (reader.is_broken() || !reader.is_at_end() || (count < kLong && texts.size() != 2 * count))
    outer.give_up();
  return outer.is_broken() ? Texts{} : texts;
}

// ---- Writing --------------------------------------------------------------------------------------------------------

void Listpack::end_entry(std::size_t begin) {
  const std::size_t size = entries_.size() - begin;
  const int bytes = bytes_behind(size);
  for (int i = bytes - 1; i >= 0; --i)
    entries_.push_back(
        static_cast<char>((size >> (7 * i) & 0x7fU) | (i == bytes - 1 ? 0U : 0x80U)));
  ++count_;
}

void Listpack::add(std::string_view text) {
  const std::size_t begin = entries_.size();
  if (text.size() < 1 << 6) {
    add_little(entries_, 0x80 | text.size(), 1);
  } else if (text.size() < 1 << 12) {
    add_big(entries_, 0xe000 | text.size(), 2);
  } else {
    add_little(entries_, 0xf0, 1);
    add_little(entries_, text.size(), 4);
  }
  entries_.append(text);
  end_entry(begin);
}

void Listpack::add_number(std::int64_t number) {
  const std::size_t begin = entries_.size();
  const bool is_small = number >= 0 && number < 0x80;
  if (!is_small) add_little(entries_, 0xf4, 1);
  add_little(entries_, static_cast<std::uint64_t>(number), is_small ? 1 : 8);
  end_entry(begin);
}

void Listpack::append(const Listpack& other) {
  entries_.append(other.entries_);
  count_ += other.count_;
}

std::string Listpack::take() {
  constexpr std::size_t kAround = 7;
  std::string whole;
  add_little(whole, entries_.size() + kAround, 4);
  add_little(whole, std::min(count_, kManyItems), 2);
  whole.append(entries_);
  add_little(whole, kEnd, 1);
  entries_.clear();
  count_ = 0;
  return whole;
}

}  // namespace kv::rdb
