#include "node/replica/requests/generations.h"

#include "node/base/bytes.h"
#include "node/base/sealed.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

constexpr unsigned kGenerationIsClosed = 1;
constexpr unsigned kGenerationHasStrict = 2;

}  // namespace

// The value is sealed, and consists of varints: the number of legacy records, and then the number,
// size, time and flags of each generation.
void store_generations(storage::WriteBatch& batch, Partition partition,
                       const RequestGenerations& generations) {
  const std::string key = storage::generations_key(partition);
  if (generations.all.empty()) return batch.erase(storage::Family::kMeta, key);
  std::string body;
  append_varint(body, generations.legacy_size);
  for (const RequestGeneration& each : generations.all) {
    append_varint(body, each.number);
    append_varint(body, each.size);
    append_varint(body, static_cast<std::uint64_t>(each.time.ms));
    append_varint(body, (each.is_closed ? kGenerationIsClosed : 0) |
                            (each.has_strict ? kGenerationHasStrict : 0));
  }
  batch.put(storage::Family::kMeta, key, seal(body));
}

absl::StatusOr<RequestGenerations> read_generations(const storage::View& view, Partition partition,
                                                    std::uint64_t size) {
  const auto value = view.get(storage::Family::kMeta, storage::generations_key(partition));
  if (!value.ok()) return value.status();
  if (!value->has_value()) return RequestGenerations{size};
  ByteReader in(unseal(**value).value_or(""));
  RequestGenerations generations{in.varint()};
  std::uint64_t listed = generations.legacy_size;
  while (!in.at_end()) {
    RequestGeneration& each = generations.all.emplace_back();
    each.number = in.varint();
    each.size = in.varint();
    each.time.ms = static_cast<std::int64_t>(in.varint());
    const std::uint64_t flags = in.varint();
    each.is_closed = (flags & kGenerationIsClosed) != 0;
    each.has_strict = (flags & kGenerationHasStrict) != 0;
    listed += each.size;
  }
  if (!in.ok() || generations.all.empty() || listed > size)
    return absl::DataLossError("list of request generations: its checksum or a count is wrong");
  generations.all.back().size += size - listed;
  return generations;
}

}  // namespace kv
