#include "node/storage/record_codec.h"

#include "absl/strings/str_cat.h"
#include "kv/v1/record.pb.h"
#include "node/base/limits.h"
#include "node/base/sealed.h"
#include "node/causality/clock_codec.h"
#include "node/causality/scratch.h"
#include "node/storage/keys.h"
#include "node/storage/plain_record.h"

namespace kv::storage {
namespace {

[[gnu::cold]] absl::Status damaged(const char* what, absl::string_view why) {
  return absl::DataLossError(absl::StrCat(what, ": ", why));
}

// Removes the header and parses the rest.
template <typename Record>
absl::Status open(std::string_view bytes, const char* what, Scratch<Record>& record) {
  const auto body = unseal(bytes);
  if (!body.ok()) return damaged(what, body.status().message());
  if (!record.parse(*body)) return damaged(what, "its fields cannot be read");
  return absl::OkStatus();
}

void lineage_to_record(const Lineage& lineage, v1::LineageRecord* out) {
  out->set_fence(lineage.fence.bits);
  for (const Hlc ballot : lineage.proposals) out->add_proposals(ballot.bits);
  out->set_proposals_after(lineage.proposals_after.bits);
  for (const Lineage::Request& request : lineage.requests) {
    auto* each = out->add_requests();
    each->set_name(request.id.name);
    each->set_digest(request.id.digest);
    each->set_fence(request.fence.bits);
    each->set_sum(request.sum);
    each->set_is_pinned(request.is_pinned);
  }
  out->set_requests_after(lineage.requests_after.bits);
  out->set_keep_ms(static_cast<std::uint32_t>(lineage.keep_ms));
  out->set_archived_to(lineage.archived_to.bits);
  out->set_inherited_to(lineage.inherited_to.bits);
  out->set_retried_to(lineage.retried_to.bits);
}

SharedLineage lineage_from_record(const v1::LineageRecord& record) {
  Lineage lineage{.fence = Hlc{record.fence()},
                  .proposals_after = Hlc{record.proposals_after()},
                  .requests_after = Hlc{record.requests_after()},
                  .keep_ms = record.keep_ms(),
                  .archived_to = Hlc{record.archived_to()},
                  .inherited_to = Hlc{record.inherited_to()},
                  .retried_to = Hlc{record.retried_to()}};
  lineage.proposals.reserve(static_cast<std::size_t>(record.proposals_size()));
  for (const std::uint64_t ballot : record.proposals()) lineage.proposals.push_back(Hlc{ballot});
  lineage.requests.reserve(static_cast<std::size_t>(record.requests_size()));
  for (const auto& each : record.requests())
    lineage.requests.push_back(
        {{each.name(), each.digest()}, Hlc{each.fence()}, each.sum(), each.is_pinned()});
  return SharedLineage(std::move(lineage));
}

}  // namespace

void version_to_record(const Version& version, v1::VersionRecord* out) {
  out->set_actor(version.dot.actor.id);
  out->set_counter(version.dot.counter);
  out->set_hlc(version.hlc.bits);
  if (version.value.has_value())
    out->set_value(*version.value);
  else
    out->set_marker(true);
  if (version.expires.ms != 0) out->set_expires_ms(version.expires.ms);
  if (version.lineage) lineage_to_record(*version.lineage, out->mutable_lineage());
  if (version.until.ms != 0) out->set_until_ms(version.until.ms);
  out->set_ttl_origin(version.ttl_origin.bits);
  out->set_preference(static_cast<std::uint32_t>(version.preference));
  if (!is_renewal(version)) return;
  out->set_original_actor(version.renewal.original.actor.id);
  out->set_original_counter(version.renewal.original.counter);
  out->set_renewed_at(version.renewal.at.bits);
}

absl::StatusOr<Version> version_from_record(const v1::VersionRecord& record) {
  if (record.actor() == 0) return absl::InvalidArgumentError("version: no actor");
  if (record.counter() == 0 || record.counter() > kMaxCounter)
    return absl::InvalidArgumentError("version: counter out of range");
  Version version{Dot{Actor{record.actor()}, record.counter()}, Hlc{record.hlc()}, std::nullopt};
  if (version.hlc >= kMaxHlc) return absl::InvalidArgumentError("version: time out of range");
  if (record.has_value() && record.marker())
    return absl::InvalidArgumentError("version: both a value and a tombstone");
  if (record.has_value()) {
    if (record.value().size() > kMaxValueBytes)
      return absl::InvalidArgumentError(absl::StrCat("version: value of ", record.value().size(),
                                                     " bytes; the limit is ", kMaxValueBytes));
    version.value = record.value();
  } else if (!record.marker()) {
    return absl::InvalidArgumentError("version: neither a value nor a tombstone");
  }
  for (const std::int64_t ms : {record.expires_ms(), record.until_ms()})
    if (ms < 0 || ms > kMaxExpiresMs || (ms > 0 && !record.has_value()))
      return absl::InvalidArgumentError("version: expires out of range");
  if (Hlc{record.ttl_origin()} >= kMaxHlc || (record.ttl_origin() != 0 && !record.has_value()))
    return absl::InvalidArgumentError("version: origin of the TTL out of range");
  if (record.preference() > static_cast<std::uint32_t>(Preference::kLess))
    return absl::InvalidArgumentError("version: unknown preference");
  if (record.original_counter() != 0) {
    version.renewal = {{Actor{record.original_actor()}, record.original_counter()},
                       Hlc{record.renewed_at()}};
    if (record.original_actor() == 0 || record.original_counter() > kMaxCounter ||
        version.renewal.at >= kMaxHlc || record.expires_ms() == 0)
      return absl::InvalidArgumentError("version: renewal out of range");
  }
  version.until = WallMs{record.until_ms()};
  version.ttl_origin = Hlc{record.ttl_origin()};
  version.preference = static_cast<Preference>(record.preference());
  version.expires = WallMs{record.expires_ms()};
  if (record.has_lineage()) version.lineage = lineage_from_record(record.lineage());
  return version;
}

void object_to_record(const Object& object, v1::ObjectRecord* out) {
  for (const Version& version : object.versions) version_to_record(version, out->add_versions());
  if (!object.context.empty()) encode_clock(object.context, out->mutable_context());
}

absl::StatusOr<Object> object_from_record(const v1::ObjectRecord& record) {
  Object object;
  object.versions.reserve(static_cast<std::size_t>(record.versions_size()));
  for (const auto& piece : record.versions()) {
    auto version = version_from_record(piece);
    if (!version.ok()) return version.status();
    if (!object.versions.empty() && version->dot <= object.versions.back().dot)
      return absl::InvalidArgumentError("object: versions not by ascending dot");
    object.versions.push_back(std::move(*version));
  }
  if (!record.has_context()) return object;
  auto context = decode_clock(record.context());
  if (!context.ok()) return context.status();
  object.context = std::move(*context);
  return object;
}

void append_object(std::string& out, const Object& object) {
  if (object.versions.size() == 1 && object.context.empty() && object.voted == Hlc{})
    if (const auto plain = as_plain(object.versions.front()); plain.has_value())
      return append_record(out, *plain);
  Scratch<v1::ObjectRecord> record;
  object_to_record(object, &*record);
  record->set_voted(object.voted.bits);
  out.append(record.sealed());
}

std::string encode_object(const Object& object) {
  std::string out;
  append_object(out, object);
  return out;
}

absl::StatusOr<Object> decode_object(std::string_view bytes) {
  if (const auto plain = read_plain(bytes); plain.has_value() && unseal(bytes).ok()) {
    Object object;
    object.versions.push_back(to_version(*plain));
    return object;
  }
  Scratch<v1::ObjectRecord> record;
  const absl::Status opened = open(bytes, "object record", record);
  if (!opened.ok()) return opened;
  auto object = object_from_record(*record);
  if (!object.ok()) return damaged("object record", object.status().message());
  object->voted = Hlc{record->voted()};
  return object;
}

std::string encode_replica(const ReplicaState& state) {
  Scratch<v1::ReplicaRecord> record;
  record->set_actor(state.actor.id);
  encode_clock(state.clock, record->mutable_clock());
  encode_clock(state.pruned, record->mutable_pruned());
  record->set_live_keys(state.live_keys);
  record->set_markers(state.markers);
  record->set_floor(state.floor.bits);
  record->set_requests(state.requests);
  record->set_rebuilding(state.rebuilding);
  record->set_reserved(state.reserved.bits);
  record->set_forgot(state.forgot);
  if (state.perishables.has_value()) record->set_perishables(*state.perishables);
  if (!state.cut.empty()) encode_clock(state.cut, record->mutable_cut());
  record->set_transactional(state.is_transactional);
  if (!state.skipped.empty()) encode_clock(state.skipped, record->mutable_skipped());
  if (state.installation.has_value()) {
    v1::InstallationRecord* const installation = record->mutable_installation();
    installation->set_transfer(state.installation->transfer);
    installation->set_pages(state.installation->pages);
    installation->set_next_page(state.installation->next_page);
    encode_clock(state.installation->clock, installation->mutable_clock());
    encode_clock(state.installation->before, installation->mutable_before());
    installation->set_after(state.installation->after);
    encode_clock(state.installation->stable, installation->mutable_stable());
    installation->set_full(state.installation->is_full);
    if (state.installation->rolled_back.has_value())
      encode_clock(*state.installation->rolled_back, installation->mutable_rolled_back());
  }
  return record.sealed();
}

namespace {

// Returns nullopt if the record is malformed.
std::optional<Installation> decode_installation(const v1::InstallationRecord& record) {
  auto clock = decode_clock(record.clock());
  auto before = decode_clock(record.before());
  auto stable = decode_clock(record.stable());
  auto rolled_back = decode_clock(record.rolled_back());
  if (!clock.ok() || !before.ok() || !rolled_back.ok() || !stable.ok() ||
      record.next_page() >= record.pages())
    return std::nullopt;
  return Installation{
      record.transfer(),
      record.pages(),
      record.next_page(),
      *std::move(clock),
      *std::move(before),
      record.after(),
      *std::move(stable),
      record.full(),
      record.has_rolled_back() ? std::optional(*std::move(rolled_back)) : std::nullopt};
}

// Reads the record, and of it the actor and the clock.
absl::StatusOr<std::pair<Actor, Clock>> begin_replica(std::string_view bytes,
                                                      Scratch<v1::ReplicaRecord>& record) {
  const absl::Status opened = open(bytes, "replica record", record);
  if (!opened.ok()) return opened;
  if (record->actor() == 0) return damaged("replica record", "no actor");
  auto clock = decode_clock(record->clock());
  if (!clock.ok()) return damaged("replica record", clock.status().message());
  return std::pair(Actor{record->actor()}, *std::move(clock));
}

}  // namespace

absl::StatusOr<ReplicaState> decode_replica(std::string_view bytes) {
  Scratch<v1::ReplicaRecord> record;
  auto begun = begin_replica(bytes, record);
  if (!begun.ok()) return begun.status();
  auto pruned = decode_clock(record->pruned());
  if (!pruned.ok())
    return damaged("replica record", absl::StrCat("pruned: ", pruned.status().message()));
  if (record->floor() >= kMaxHlc.bits) return damaged("replica record", "floor out of range");
  auto cut = decode_clock(record->cut());
  if (!cut.ok()) return damaged("replica record", absl::StrCat("cut: ", cut.status().message()));
  auto skipped = decode_clock(record->skipped());
  if (!skipped.ok())
    return damaged("replica record", absl::StrCat("skipped: ", skipped.status().message()));
  std::optional<Installation> installation;
  if (record->has_installation()) {
    installation = decode_installation(record->installation());
    if (!installation.has_value()) return damaged("replica record", "malformed installation");
  }
  return ReplicaState{
      begun->first,
      std::move(begun->second),
      std::move(*pruned),
      record->live_keys(),
      record->markers(),
      Hlc{record->floor()},
      record->requests(),
      std::move(*cut),
      record->rebuilding(),
      Hlc{record->reserved()},
      record->forgot(),
      record->has_perishables() ? std::optional(record->perishables()) : std::nullopt,
      record->transactional(),
      std::move(installation),
      *std::move(skipped)};
}

absl::StatusOr<std::pair<Actor, Clock>> decode_replica_clock(std::string_view bytes) {
  Scratch<v1::ReplicaRecord> record;
  return begin_replica(bytes, record);
}

void request_to_record(const RequestRecord& request, v1::RequestRecord* out) {
  out->set_name(request.id.name);
  out->set_digest(request.id.digest);
  out->set_actor(request.dot.actor.id);
  out->set_counter(request.dot.counter);
  out->set_hlc(request.hlc.bits);
  out->set_amount(request.amount);
  out->set_strict(request.is_strict);
  out->set_sum(request.sum);
  out->set_previous(request.previous);
  out->set_attempt(encode_attempt(request.attempt));
}

absl::StatusOr<RequestRecord> request_from_record(const v1::RequestRecord& record) {
  if (record.actor() == 0) return absl::InvalidArgumentError("request: no actor");
  if (record.counter() == 0 || record.counter() > kMaxCounter)
    return absl::InvalidArgumentError("request: counter out of range");
  if (record.hlc() >= kMaxHlc.bits) return absl::InvalidArgumentError("request: time out of range");
  const std::optional<Attempt> attempt = decode_attempt(record.attempt());
  if (!attempt.has_value()) return absl::InvalidArgumentError("request: invalid attempt");
  return RequestRecord{{record.name(), record.digest()},
                       {Actor{record.actor()}, record.counter()},
                       Hlc{record.hlc()},
                       record.amount(),
                       record.strict(),
                       record.sum(),
                       record.previous(),
                       *attempt};
}

std::string encode_request(const RequestRecord& request) {
  Scratch<v1::RequestRecord> record;
  request_to_record(request, &*record);
  return record.sealed();
}

absl::StatusOr<RequestRecord> decode_request(std::string_view bytes) {
  Scratch<v1::RequestRecord> record;
  const absl::Status opened = open(bytes, "request record", record);
  if (!opened.ok()) return opened;
  auto request = request_from_record(*record);
  if (!request.ok()) return damaged("request record", request.status().message());
  return request;
}

std::string encode_conflict(const Conflict& conflict) {
  Scratch<v1::ConflictRecord> record;
  record->set_key(conflict.key);
  version_to_record(conflict.lost, record->mutable_lost());
  record->set_left_out(conflict.left_out);
  record->set_winner_actor(conflict.winner.actor.id);
  record->set_winner_counter(conflict.winner.counter);
  record->set_winner_hlc(conflict.winner_hlc.bits);
  return record.sealed();
}

absl::StatusOr<Conflict> decode_conflict(std::string_view bytes) {
  Scratch<v1::ConflictRecord> record;
  const absl::Status opened = open(bytes, "conflict record", record);
  if (!opened.ok()) return opened;
  auto lost = version_from_record(record->lost());
  if (!lost.ok()) return damaged("conflict record", lost.status().message());
  if (!is_storage_key(record->key())) return damaged("conflict record", "no storage key");
  if (record->left_out() > 0 && lost->value.has_value())
    return damaged("conflict record", "a value that was left out is there");
  return Conflict{record->key(),
                  *std::move(lost),
                  record->left_out(),
                  {Actor{record->winner_actor()}, record->winner_counter()},
                  Hlc{record->winner_hlc()}};
}

std::string encode_node(const NodeState& state) {
  Scratch<v1::NodeRecord> record;
  record->set_cluster(state.cluster);
  record->set_id(state.id);
  record->set_partitions(state.partitions);
  record->set_boot_id(state.boot_id);
  record->set_clean_shutdown(state.clean_shutdown);
  record->set_directory(state.directory);
  return record.sealed();
}

absl::StatusOr<NodeState> decode_node(std::string_view bytes) {
  Scratch<v1::NodeRecord> record;
  const absl::Status opened = open(bytes, "node record", record);
  if (!opened.ok()) return opened;
  return NodeState{record->cluster(),        record->id(),
                   record->partitions(),     record->boot_id(),
                   record->clean_shutdown(), record->directory()};
}

std::string encode_vote(const VoteState& state) {
  Scratch<v1::VoteRecord> record;
  record->set_version(state.version);
  record->set_promised_round(state.promised.round);
  record->set_promised_by(state.promised.by);
  record->set_accepted_round(state.accepted.round);
  record->set_accepted_by(state.accepted.by);
  record->set_document(state.document);
  record->set_is_new(state.is_new);
  for (const Ballot& life : state.lives) {
    auto* each = record->add_lives();
    each->set_round(life.round);
    each->set_by(life.by);
  }
  record->set_is_new_to_next(state.is_new_to_next);
  return record.sealed();
}

absl::StatusOr<VoteState> decode_vote(std::string_view bytes) {
  Scratch<v1::VoteRecord> record;
  const absl::Status opened = open(bytes, "vote record", record);
  if (!opened.ok()) return opened;
  VoteState state{record->version(),
                  {record->promised_round(), record->promised_by()},
                  {record->accepted_round(), record->accepted_by()},
                  record->document(),
                  record->is_new(),
                  {},
                  record->is_new_to_next()};
  for (const auto& life : record->lives()) state.lives.push_back({life.round(), life.by()});
  return state;
}

}  // namespace kv::storage
