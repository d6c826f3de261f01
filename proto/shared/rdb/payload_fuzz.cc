// Any bytes are a payload or a snapshot, or are rejected; what is accepted survives writing and reading.
//
// The input is tried as it is and, because hardly any mutation gets past the checksum, under a right one.
#include <cstdint>
#include <sstream>
#include <string>
#include <string_view>

#include "node/base/check.h"
#include "proto/shared/rdb/payload.h"
#include "proto/shared/rdb/snapshot.h"

namespace {

constexpr std::size_t kRoom = 16 << 20;

void round_trip(std::string_view payload) {
  kv::rdb::Value value;
  if (!kv::rdb::read_payload(payload, kRoom, value).empty()) return;
  const std::string written = kv::rdb::to_payload(value);
  kv::rdb::Value again;
  KV_CHECK(kv::rdb::read_payload(written, 8 * kRoom, again).empty(),
           "an accepted payload is read again");
  KV_CHECK(kv::rdb::to_payload(again) == written, "and stays the same");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  round_trip(bytes);
  round_trip(kv::rdb::sealed(bytes));
  round_trip(kv::rdb::sealed(bytes, kv::rdb::kValkey9));
  std::stringbuf file("REDIS0014" + bytes);
  kv::rdb::Snapshot snapshot(file, kRoom);
  while (snapshot.next().has_value()) continue;
  return 0;
}
