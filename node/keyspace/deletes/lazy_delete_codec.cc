// The value of leaf `D` is a ClockRecord followed by an ExpiryRecord. Their field numbers differ, so
// each of them can be parsed from the whole value.
#include "kv/v1/record.pb.h"
#include "node/causality/clock_codec.h"
#include "node/keyspace/deletes/lazy_delete.h"

namespace kv {

std::string encode_lazy_delete(const LazyDeleteWrite& write) {
  v1::ClockRecord seen;
  encode_clock(write.hidden.seen, &seen);
  v1::ExpiryRecord record;
  record.set_expired_ms(write.hidden.expired.ms);
  if (write.expiry.has_value()) {
    record.set_time_actor(write.expiry->actor.id);
    record.set_time_counter(write.expiry->counter);
  }
  return seen.SerializeAsString() + record.SerializeAsString();
}

LazyDeleteWrite decode_lazy_delete(const Version& version) {
  const std::string value = version.value.value_or("");
  LazyDeleteWrite write{{}, {}, version.dot, WallMs{version.hlc.wall_ms()}};
  if (v1::ClockRecord seen; seen.ParseFromString(value))
    write.hidden.seen = decode_clock(seen).value_or(Clock{});
  v1::ExpiryRecord record;
  if (!record.ParseFromString(value)) return write;
  write.hidden.expired.ms = record.expired_ms();
  if (record.time_actor() != 0)
    write.expiry = Dot{Actor{record.time_actor()}, record.time_counter()};
  return write;
}

}  // namespace kv
