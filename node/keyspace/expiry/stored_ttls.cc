#include "node/keyspace/expiry/stored_ttls.h"

#include <algorithm>
#include <utility>

#include "node/keyspace/layout/segment_layout.h"
#include "node/storage/plain_record.h"

namespace kv {
namespace {

void add_ttl_record(StoredTtls& ttls, Dot dot, Hlc hlc, std::string_view value) {
  std::optional<TtlRecord> record = decode_ttl_record(value);
  if (!record.has_value()) return;
  record->dot = dot;
  record->hlc = hlc;
  ttls.records.push_back(*std::move(record));
}

void add_ttl_of_string(StoredTtls& ttls, const Version& string) {
  ttls.latest_string = std::max(ttls.latest_string.value_or(Hlc{}), string.hlc);
  if (ttls.latest_string == string.hlc) ttls.latest_string_dot = string.dot;
  if (string.ttl_origin == Hlc{}) return;
  const Hlc origin = string.ttl_origin == kOwnTtl ? string.hlc : string.ttl_origin;
  ttls.records.push_back({.deadline_ms = string.until.ms,
                          .since = origin,
                          .leaf = layout::kStringField,
                          .dot = string.dot,
                          .hlc = string.hlc,
                          .origin = origin});
}

}  // namespace

absl::Status StoredTtls::read(const Replica& replica, const LeafReader& leaves,
                              const Hidden& deleted, ReadLeaf read_leaf) {
  absl::Status status;
  const auto encoded = [&](const layout::LeafName& leaf) {
    const auto record = read_leaf(leaf);
    if (!record.ok()) status.Update(record.status());
    return record.ok() ? *record : std::string_view();
  };
  const auto undeleted = [&](absl::StatusOr<Object> object) {
    status.Update(object.status());
    if (!object.ok()) return Object{};
    deleted.erase_from(policy(PolicyKind::kRegister), *object);
    return *std::move(object);
  };
  // Most leaves have one version, which can be read without allocating memory.
  const auto only_version = [&](std::string_view record) {
    return deleted.empty() && !record.empty() ? storage::read_plain(record) : std::nullopt;
  };

  std::string_view record = encoded(layout::kTtlLeaf);
  if (const auto plain = only_version(record); plain.has_value())
    add_ttl_record(*this, plain->dot, plain->hlc, plain->value.value_or(""));
  else if (!record.empty())
    for (const Version& version : undeleted(replica.decode(record)).versions)
      add_ttl_record(*this, version.dot, version.hlc, version.value.value_or(""));

  record = encoded(layout::kExpiryLeaf);
  Object expiries = record.empty() ? Object{} : undeleted(replica.decode(record));
  record = encoded(layout::kStringLeaf);
  may_have_segments = record.size() >= layout::kLeastBaseBytes;
  if (expiries.versions.empty()) {
    if (record.empty()) return status;
    if (auto plain = only_version(record); plain.has_value() && plain->value.has_value()) {
      plain->value.reset();
      read_lone_string(storage::to_version(*plain));
      return status;
    }
  }
  const Object strings = undeleted(leaves.decode_metadata(record));
  for (const Version& string : strings.versions)
    if (is_value(string)) add_ttl_of_string(*this, string);
  old = format2::stored_expiry(std::move(expiries), strings, [&] {
    return undeleted(replica.decode(encoded(layout::kExpiryBindingLeaf)));
  });
  if (old.ms != 0) records.push_back(old.to_record());
  return status;
}

void StoredTtls::read_lone_string(const Version& string) {
  add_ttl_of_string(*this, string);
  if (!format2::has_expiry(string)) return;
  old = format2::stored_expiry(string);
  records.push_back(old.to_record());
}

Clock StoredTtls::dots() const {
  Clock all = old.leaf;
  for (const TtlRecord& record : records) all.add(record.dot);
  return all;
}

}  // namespace kv
