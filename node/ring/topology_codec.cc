#include "node/ring/topology_codec.h"

#include <algorithm>
#include <bit>
#include <climits>

#include "absl/strings/str_cat.h"
#include "kv/v1/record.pb.h"
#include "node/base/limits.h"
#include "node/base/sealed.h"

namespace kv {
namespace {

using Record = v1::TopologyRecord;

void encode(const Member& member, Record::Member* out) {
  out->set_id(member.id);
  out->set_zone(member.zone);
  out->set_client_address(member.client_address);
  out->set_peer_address(member.peer_address);
  out->set_since(member.since);
  out->set_votes(member.votes);
  out->set_leaves(member.leaves);
  out->set_is_lost(member.is_lost);
  out->set_region(member.region);
}

Member decode(const Record::Member& record) {
  return {record.id(),           record.zone(),    record.client_address(),
          record.peer_address(), record.since(),   record.votes(),
          record.leaves(),       record.is_lost(), record.region()};
}

using Members = google::protobuf::RepeatedPtrField<Record::Member>;

void encode(const RegionsById& regions, Members* out) {
  for (const auto& [id, region] : regions) {
    Record::Member* const member = out->Add();
    member->set_id(id);
    member->set_region(region);
  }
}

RegionsById decode(const Members& records) {
  RegionsById regions;
  for (const Record::Member& member : records) regions[member.id()] = member.region();
  return regions;
}

void encode(const Plan& plan, Record::Plan* out) {
  out->set_state(static_cast<std::uint32_t>(plan.state));
  for (const Member& member : plan.adds) encode(member, out->add_adds());
  for (const std::string& id : plan.removes) out->add_removes(id);
  out->set_replicas(plan.replicas);
  for (const std::uint32_t n : plan.bucket_n) out->add_bucket_n(n);
  out->set_copies(plan.copies);
  out->set_began_ms(plan.began_ms);
  out->set_ended_ms(plan.ended_ms);
  out->set_is_read(plan.is_read);
  out->set_replicas_before(plan.replicas_before);
  encode(plan.regions, out->mutable_regions());
  encode(plan.regions_before, out->mutable_regions_before());
}

Plan decode(const Record::Plan& record) {
  Plan plan;
  plan.state = static_cast<Plan::State>(record.state());
  for (const auto& member : record.adds()) plan.adds.push_back(decode(member));
  plan.removes.assign(record.removes().begin(), record.removes().end());
  plan.replicas = record.replicas();
  plan.bucket_n.insert(record.bucket_n().begin(), record.bucket_n().end());
  plan.copies = record.copies();
  plan.began_ms = record.began_ms();
  plan.ended_ms = record.ended_ms();
  plan.is_read = record.is_read();
  plan.replicas_before = record.replicas_before();
  plan.regions = decode(record.regions());
  plan.regions_before = decode(record.regions_before());
  return plan;
}

template <typename Range>
Places places_in(const Range& range) {
  Places places;
  places.reserve(static_cast<std::size_t>(range.size()));
  for (const std::uint32_t place : range) places.push_back(static_cast<std::uint16_t>(place));
  return places;
}

// Each place once, and in the list of members.
bool are_places(Places places, std::size_t members) {
  std::sort(places.begin(), places.end());
  return (places.empty() || places.back() < members) &&
         std::adjacent_find(places.begin(), places.end()) == places.end();
}

const char* what_is_wrong(const Topology& topology) {
  if (topology.version == 0) return "no version";
  if (topology.members.empty() || topology.members.size() > 2 * kMaxNodes)
    return "too many members, or none";
  if (!std::has_single_bit(topology.partitions) || topology.partitions > kMaxPartitions)
    return "a number of partitions that there cannot be";
  if (topology.replicas.size() <= topology.partitions ||
      topology.replicas.size() > kMaxAllPartitions)
    return "replicas of other partitions than there are";
  for (const Places& places : topology.replicas)
    if (!are_places(places, topology.members.size())) return "replicas at nobody";
  for (const Move& move : topology.moves)
    if (move.partition >= topology.replicas.size() || move.to.empty() ||
        !are_places(move.to, topology.members.size()) || move.phase < Phase::kCopying ||
        move.phase > Phase::kReading)
      return "a move to nowhere";
  if (topology.plan.state > Plan::State::kAborted) return "an unknown state of the plan";
  return nullptr;
}

}  // namespace

std::string encode_topology(const Topology& topology) {
  Record record;
  record.set_version(topology.version);
  record.set_partitions(topology.partitions);
  record.set_replicas_wished(topology.replicas_wished);
  for (const std::uint32_t n : topology.bucket_n) record.add_bucket_n(n);
  for (const Member& member : topology.members) encode(member, record.add_members());
  for (const Places& places : topology.replicas) {
    auto* out = record.add_replicas();
    for (const std::uint16_t place : places) out->add_places(place);
  }
  for (const Move& move : topology.moves) {
    auto* out = record.add_moves();
    out->set_partition(move.partition);
    out->set_phase(static_cast<std::uint32_t>(move.phase));
    out->set_since(move.since);
    for (const std::uint16_t place : move.to) out->add_to(place);
  }
  for (const std::string& id : topology.removed) record.add_removed(id);
  if (topology.plan.state != Plan::State::kNone) encode(topology.plan, record.mutable_plan());
  for (const auto& [bucket, pin] : topology.pins) {
    auto* out = record.add_pins();
    out->set_bucket(bucket);
    out->set_region(pin.region);
    out->set_since(pin.since);
    out->set_bucket_n(pin.bucket_n);
  }
  for (const Recovery& recovery : topology.recoveries) {
    auto* out = record.add_recoveries();
    out->set_id(recovery.id);
    out->set_is_forced(recovery.is_forced);
  }
  for (const std::string& id : topology.given_up) record.add_given_up(id);
  if (topology.format > 1) record.set_format(topology.format);
  std::string bytes = seal(record.SerializeAsString());
  bytes.front() = static_cast<char>(topology.format);
  return bytes;
}

absl::StatusOr<Topology> decode_topology(std::string_view bytes) {
  std::string sealed(bytes);
  if (!sealed.empty()) sealed.front() = kSealFormat;
  const auto body = unseal(sealed);
  if (!body.ok()) return body.status();
  Record record;
  if (body->size() > INT_MAX ||
      !record.ParseFromArray(body->data(), static_cast<int>(body->size())))
    return absl::DataLossError("the topology is no record");
  Topology topology;
  topology.format = std::max(record.format(), 1U);
  // The checksum does not cover the first byte.
  if (static_cast<unsigned char>(bytes.front()) != topology.format)
    return absl::DataLossError("the topology has another format than its header says");
  if (topology.format > kLatestFormat)
    return absl::FailedPreconditionError(absl::StrCat(
        "the cluster has disk format ", topology.format, ", and this release knows formats up to ",
        kLatestFormat, ": upgrade this node"));
  topology.version = record.version();
  topology.partitions = record.partitions();
  topology.replicas_wished = record.replicas_wished();
  topology.bucket_n.insert(record.bucket_n().begin(), record.bucket_n().end());
  for (const auto& member : record.members()) topology.members.push_back(decode(member));
  for (const auto& replicas : record.replicas())
    topology.replicas.push_back(places_in(replicas.places()));
  for (const auto& move : record.moves())
    topology.moves.push_back({static_cast<std::uint16_t>(move.partition()),
                              static_cast<Phase>(move.phase()), move.since(),
                              places_in(move.to())});
  topology.removed.assign(record.removed().begin(), record.removed().end());
  for (const auto& pin : record.pins())
    topology.pins[pin.bucket()] = {pin.region(), pin.since(), pin.bucket_n()};
  for (const auto& recovery : record.recoveries())
    topology.recoveries.push_back({recovery.id(), recovery.is_forced()});
  topology.given_up.insert(record.given_up().begin(), record.given_up().end());
  if (record.has_plan()) topology.plan = decode(record.plan());
  if (const char* wrong = what_is_wrong(topology); wrong != nullptr)
    return absl::DataLossError(std::string("the topology has ") + wrong);
  return topology;
}

}  // namespace kv
