#include "node/service/operations/snapshot.h"

namespace kv {
namespace {

constexpr std::size_t kIndexBytes = 2;  // of a partition or a node
constexpr std::size_t kNumberBytes = 8;

void append_bytes(std::string& out, std::uint64_t value, std::size_t bytes) {
  for (std::size_t i = 0; i < bytes; ++i) out.push_back(static_cast<char>(value >> (8 * i)));
}

std::uint64_t take_bytes(std::string_view& in, std::size_t bytes) {
  std::uint64_t value = 0;
  for (std::size_t i = bytes; i-- > 0;) value = value << 8 | static_cast<unsigned char>(in[i]);
  in.remove_prefix(bytes);
  return value;
}

}  // namespace

std::string encode_snapshot(const BucketSnapshot& snapshot) {
  std::string out;
  append_bytes(out, snapshot.first.value, kIndexBytes);
  for (const BucketSnapshot::Part& part : snapshot.parts) {
    append_bytes(out, part.holder.value, kIndexBytes);
    append_bytes(out, part.number, kNumberBytes);
  }
  return out;
}

absl::StatusOr<BucketSnapshot> decode_snapshot(std::string_view bytes, const Ring& ring) {
  const absl::Status wrong = absl::InvalidArgumentError(
      "snapshot: not one that TakeSnapshot of this cluster has returned");
  if (bytes.size() != kIndexBytes + ring.partitions() * (kIndexBytes + kNumberBytes)) return wrong;
  BucketSnapshot snapshot{Partition{static_cast<std::uint16_t>(take_bytes(bytes, kIndexBytes))}};
  if (snapshot.first.value + ring.partitions() > ring.all_partitions()) return wrong;
  snapshot.parts.resize(ring.partitions());
  for (BucketSnapshot::Part& part : snapshot.parts) {
    part.holder = NodeIndex{static_cast<std::uint16_t>(take_bytes(bytes, kIndexBytes))};
    part.number = take_bytes(bytes, kNumberBytes);
  }
  return snapshot;
}

}  // namespace kv
