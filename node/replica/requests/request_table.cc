#include "node/replica/requests/request_table.h"

#include <tuple>

#include "node/base/bytes.h"
#include "node/base/sealed.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;
using storage::RequestRecord;

namespace {

// A value is sealed, and omits what the key says. It has the digest and the timestamp, followed by
// nothing, by a counter's amount, or by the sum and the link of a strict key. Each takes 8 bytes.
//
// From format 4 on, this bit may be set in the timestamp, which never uses it. The timestamp is then
// followed by the attempt, and by a varint that is `lost_to` plus one, or 0 if that is absent.
constexpr std::uint64_t kHasAttempt = kMaxHlc.bits;

std::string encode_generation_record(const RequestRecord& request) {
  std::string value(kSealBytes, '\0');
  append_fixed64(value, request.id.digest);
  append_fixed64(value, request.hlc.bits | (request.attempt.is_described() ? kHasAttempt : 0));
  if (request.attempt.is_described()) {
    append_attempt(value, request.attempt);
    append_varint(value, request.lost_to.has_value() ? request.lost_to->bits + 1 : 0);
  }
  if (request.is_strict) {
    append_fixed64(value, static_cast<std::uint64_t>(request.sum));
    append_fixed64(value, request.previous);
  } else if (request.amount != 0) {
    append_fixed64(value, static_cast<std::uint64_t>(request.amount));
  }
  seal_in_place(value, 0);
  return value;
}

absl::StatusOr<RequestRecord> decode_generation_record(std::string_view position,
                                                       std::string_view value) {
  ByteReader in(unseal(value).value_or(""));
  RequestRecord request{};
  request.id.digest = in.fixed64();
  const std::uint64_t time = in.fixed64();
  request.hlc = Hlc{time & ~kHasAttempt};
  if ((time & kHasAttempt) != 0) {
    const std::optional<Attempt> attempt = read_attempt(in);
    if (!attempt.has_value()) return absl::DataLossError("request record: its attempt is invalid");
    request.attempt = *attempt;
    if (const std::uint64_t lost_to = in.varint(); lost_to != 0) request.lost_to = Hlc{lost_to - 1};
  }
  request.is_strict = in.left() > sizeof request.amount;
  if (request.is_strict) {
    request.sum = static_cast<std::int64_t>(in.fixed64());
    request.previous = in.fixed64();
  } else if (!in.at_end()) {
    request.amount = static_cast<std::int64_t>(in.fixed64());
  }
  if (!in.ok() || !in.at_end() || position.size() != storage::kRequestPositionBytes)
    return absl::DataLossError("request record: its checksum or its size is wrong");
  std::tie(request.id.name, request.dot) = storage::split_request_position(position);
  return request;
}

}  // namespace

RequestTable RequestTable::of_generation(Partition partition, std::uint64_t number) {
  return {storage::generation_prefix(partition, number),
          {encode_generation_record, decode_generation_record}};
}

absl::Status RequestTable::scan(const storage::View& view, std::string_view from,
                                std::string_view to, Visitor visit) const {
  absl::Status corrupt;
  const absl::Status status =
      view.scan(Family::kMeta, from, to, [&](std::string_view key, std::string_view value) {
        const auto request = codec_.decode(key.substr(prefix_.size()), value);
        if (!request.ok()) corrupt = request.status();
        return request.ok() && visit(*request);
      });
  return status.ok() ? corrupt : status;
}

absl::Status RequestTable::visit_named(const storage::View& view, std::uint64_t name,
                                       Visitor visit) const {
  const std::string from = storage::request_prefix(prefix_, name);
  return scan(view, from, storage::prefix_end(from), visit);
}

absl::Status RequestTable::visit_after(const storage::View& view, std::string_view after,
                                       Visitor visit) const {
  return scan(view, prefix_ + storage::next_key(after), storage::prefix_end(prefix_), visit);
}

absl::StatusOr<std::optional<RequestRecord>> RequestTable::get(const storage::View& view,
                                                               std::uint64_t name, Dot dot) const {
  const std::string key = storage::request_key(prefix_, name, dot);
  const auto value = view.get(Family::kMeta, key);
  if (!value.ok()) return value.status();
  if (!value->has_value()) return std::nullopt;
  const auto request = codec_.decode(std::string_view(key).substr(prefix_.size()), **value);
  if (!request.ok()) return request.status();
  return *request;
}

void RequestTable::put(storage::WriteBatch& batch, const RequestRecord& request) const {
  batch.put(Family::kMeta, storage::request_key(prefix_, request.id.name, request.dot),
            codec_.encode(request));
}

void RequestTable::erase(storage::WriteBatch& batch, std::uint64_t name, Dot dot) const {
  batch.erase(Family::kMeta, storage::request_key(prefix_, name, dot));
}

void RequestTable::erase_all(storage::WriteBatch& batch) const {
  batch.erase_obsolete_range(Family::kMeta, prefix_, storage::prefix_end(prefix_));
}

}  // namespace kv
