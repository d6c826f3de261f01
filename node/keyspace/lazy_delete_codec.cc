#include "kv/v1/record.pb.h"
#include "node/replica/ending.h"
#include "node/storage/record_codec.h"

namespace kv {

std::string encode_ending(const Ending& ending) {
  v1::ExpiryRecord record;
  record.set_expired_ms(ending.hidden.expired.ms);
  if (ending.time.has_value()) {
    record.set_time_actor(ending.time->actor.id);
    record.set_time_counter(ending.time->counter);
  }
  return storage::end_value(ending.hidden.seen) + record.SerializeAsString();
}

Ending ending_in(const Version& version) {
  const std::string value = version.value.value_or("");
  Ending ending{{storage::ended_by(value)}, {}, version.dot, WallMs{version.hlc.wall_ms()}};
  v1::ExpiryRecord record;
  if (!record.ParseFromString(value)) return ending;
  ending.hidden.expired.ms = record.expired_ms();
  if (record.time_actor() != 0)
    ending.time = Dot{Actor{record.time_actor()}, record.time_counter()};
  return ending;
}

}  // namespace kv
