#include "node/keyspace/index/index_header.h"

#include "node/base/bytes.h"

namespace kv {

bool IndexHeader::is_valid_under(const Hidden& now) const {
  if (now == hidden) return true;
  return hidden_leaves == 0 && hidden.seen.covers(now.seen) && now.expired <= hidden.expired &&
         now.horizon <= hidden.horizon;
}

std::string IndexHeader::encode() const {
  std::string row;
  for (const std::uint64_t number :
       {id, root.size, root.page, root.height, root.next_page, leaves, hidden_leaves, extra_leaves,
        hidden.horizon.bits, static_cast<std::uint64_t>(hidden.expired.ms)})
    append_varint(row, number);
  append_sized(row, next);
  for (const Clock::Run& run : hidden.seen.runs()) {
    append_fixed64(row, run.actor.id);
    append_varint(row, run.first);
    append_varint(row, run.last);
  }
  return row;
}

std::optional<IndexHeader> IndexHeader::decode(std::string_view row) {
  ByteReader reader(row);
  IndexHeader header;
  for (std::uint64_t* number :
       {&header.id, &header.root.size, &header.root.page, &header.root.height,
        &header.root.next_page, &header.leaves, &header.hidden_leaves, &header.extra_leaves,
        &header.hidden.horizon.bits})
    *number = reader.varint();
  header.hidden.expired.ms = static_cast<std::int64_t>(reader.varint());
  header.next = reader.sized();
  while (!reader.at_end()) {
    const Clock::Run run{Actor{reader.fixed64()}, reader.varint(), reader.varint()};
    if (run.first == 0 || run.last < run.first) return std::nullopt;
    header.hidden.seen.add_run(run);
  }
  if (!reader.ok()) return std::nullopt;
  return header;
}

}  // namespace kv
