#include "node/redis/hashes/whole_hash.h"

#include <utility>

#include "node/redis/key/key.h"

namespace kv::redis {

WholeHash whole_hash(Key& key) {
  FieldExpiries expiries;
  auto fields = key.elements().all(layout::kHashField, &expiries);
  WholeHash hash;
  hash.reserve(fields.size());
  for (auto& [name, value] : fields) hash.push_back({std::move(name), std::move(value)});
  for (const auto& [place, ms] : expiries) hash.at(place).expires_ms = ms;
  return hash;
}

void put_whole_hash(Key& key, WholeHash fields) {
  for (HashField& field : fields)
    if (!key.view().has_expired(field.expires_ms))
      key.hash().set(field_place(std::move(field.name)), std::move(field.value), field.expires_ms);
}

}  // namespace kv::redis
