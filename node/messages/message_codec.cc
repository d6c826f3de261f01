#include "node/messages/message_codec.h"

#include <algorithm>
#include <type_traits>

#include "absl/strings/str_cat.h"
#include "google/protobuf/io/coded_stream.h"
#include "kv/v1/peer.pb.h"
#include "node/base/limits.h"
#include "node/base/utf8.h"
#include "node/causality/clock_codec.h"
#include "node/causality/scratch.h"
#include "node/messages/command_codec.h"
#include "node/messages/group_codec.h"
#include "node/storage/keys.h"
#include "node/storage/record_codec.h"

namespace kv {
namespace {

using Record = v1::PeerMessage;

// ---- encoding -----------------------------------------------------------------------------------

void encode_item(const Item& item, Record::Item* out) {
  out->set_key(item.key);
  storage::object_to_record(item.object, out->mutable_object());
  if (!item.dots.empty()) encode_clock(item.dots, out->mutable_dots());
  for (const storage::RequestRecord& request : item.requests)
    storage::request_to_record(request, out->add_requests());
}

void encode_id(const RequestId& id, Record::RequestId* out) {
  out->set_name(id.name);
  out->set_digest(id.digest);
}

void encode(const Delta& delta, Record& out) {
  auto* record = out.mutable_delta();
  record->set_key(delta.key);
  storage::version_to_record(delta.version, record->mutable_version());
  encode_clock(delta.context, record->mutable_context());
  record->set_wants_durable(delta.wants_durable);
  record->set_answered(delta.answered);
  record->set_bulk(delta.is_bulk);
  record->set_has_next(delta.has_next);
  if (delta.request.has_value()) encode_id(*delta.request, record->mutable_request_id());
  record->set_attempt(encode_attempt(delta.attempt));
}

void encode(const Group& group, Record& out) {
  auto* record = out.mutable_group();
  record->set_writes(group.writes);
  record->set_wants_durable(group.wants_durable);
  record->set_answered(group.answered);
  record->set_bulk(group.is_bulk);
  record->set_has_next(group.has_next);
  record->set_pass_on(group.to_pass_on);
  record->set_transactional(group.predecessors.has_value());
  if (group.predecessors.has_value())
    encode_clock(*group.predecessors, record->mutable_predecessors());
}

void encode(const Receipt& receipt, Record& out) {
  auto* record = out.mutable_receipt();
  encode_clock(receipt.dots, record->mutable_dots());
  for (const Actor actor : receipt.paused) record->add_paused(actor.id);
}

void encode_overwrite(Dot dot, const Clock& replaced, Record::Overwrite* record) {
  record->set_actor(dot.actor.id);
  record->set_counter(dot.counter);
  encode_clock(replaced, record->mutable_replaced());
}

void encode(const Retraction& retraction, Record& out) {
  auto* record = out.mutable_ack()->mutable_retraction();
  encode_overwrite(retraction.by, retraction.replaced, record);
  record->set_key(retraction.key);
  record->set_hlc(retraction.hlc.bits);
}

void encode(const Ack& ack, Record& out) {
  auto* record = out.mutable_ack();
  encode_clock(ack.dots, record->mutable_dots());
  record->set_durable(ack.durable);
  record->set_repeated(ack.is_repeated);
  record->set_promised(ack.promised);
  for (const Ack::Lost& lost : ack.lost) {
    auto* entry = record->add_lost();
    entry->set_actor(lost.dot.actor.id);
    entry->set_counter(lost.dot.counter);
    entry->set_to_actor(lost.to.actor.id);
    entry->set_to_counter(lost.to.counter);
    entry->set_hlc(lost.hlc.bits);
  }
  for (const Ack::Overwrite& overwrite : ack.overwrites)
    encode_overwrite(overwrite.dot, overwrite.replaced, record->add_overwrites());
}

void encode(const ReadRequest& request, Record& out) {
  out.mutable_read_request()->set_request(request.request);
  out.mutable_read_request()->set_key(request.key);
  out.mutable_read_request()->set_withhold_above(request.withhold_above);
  if (request.state.has_value()) out.mutable_read_request()->set_state(*request.state);
}

void encode(const ReadReply& reply, Record& out) {
  auto* record = out.mutable_read_reply();
  record->set_request(reply.request);
  storage::object_to_record(reply.object, record->mutable_object());
  encode_clock(reply.clock, record->mutable_clock());
  record->set_floor(reply.floor.bits);
  record->set_withheld_bytes(reply.withheld_bytes);
  record->set_same(reply.is_same);
}

void encode_write(const KeyWrite& write, Record::ForwardRequest* record) {
  record->set_key(write.key);
  if (write.value.has_value())
    record->set_value(*write.value);
  else
    record->set_marker(true);
  if (write.token.has_value()) {
    record->set_has_token(true);
    encode_clock(write.token->context, record->mutable_token_context());
    record->set_token_hlc(write.token->hlc.bits);
    if (write.token->values.has_value()) record->set_token_values(*write.token->values);
  }
  if (!write.session.empty()) encode_clock(write.session, record->mutable_session());
  record->set_level(static_cast<std::uint32_t>(write.level));
  record->set_durability(static_cast<std::uint32_t>(write.durability));
  record->set_condition(static_cast<std::uint32_t>(write.condition));
  record->set_ttl_ms(write.ttl_ms);
  record->set_expires_ms(write.expires_ms);
  record->set_bulk(write.is_bulk);
  record->set_renews(write.renews);
  record->set_restored(write.is_restored);
  record->set_after(write.after.bits);
  if (write.request.has_value()) encode_id(*write.request, record->mutable_request_id());
}

void encode(const ForwardRequest& request, Record& out) {
  auto* record = out.mutable_forward_request();
  record->set_request(request.request);
  encode_write(request.write, record);
  record->set_timeout_ms(request.timeout_ms);
  record->set_asked(request.asked);
  record->set_until_ms(request.until.ms);
}

void encode(const ForwardReply& reply, Record::ForwardReply* record) {
  record->set_request(reply.request);
  record->set_final(reply.final);
  record->set_status(static_cast<std::uint32_t>(reply.result.code));
  record->set_message(to_utf8(reply.result.message));
  record->set_outcome(static_cast<std::uint32_t>(reply.result.outcome));
  record->set_actor(reply.result.dot.actor.id);
  record->set_counter(reply.result.dot.counter);
  record->set_hlc(reply.result.hlc.bits);
  record->set_acks(reply.result.acks);
  if (reply.result.sum.has_value()) record->set_sum(*reply.result.sum);
}

void encode(const ForwardReply& reply, Record& out) { encode(reply, out.mutable_forward_reply()); }

void encode(const ScanChunkRequest& request, Record& out) {
  auto* record = out.mutable_scan_request();
  record->set_request(request.request);
  record->set_from(request.from);
  record->set_end(request.end);
  record->set_max_items(request.max_items);
  record->set_max_bytes(request.max_bytes);
  record->set_use(static_cast<std::uint32_t>(request.use));
  record->set_snapshot(request.snapshot);
  record->set_withhold_above(request.withhold_above);
  record->set_reverse(request.is_reverse);
  if (!request.needs.empty()) encode_clock(request.needs, record->mutable_needs());
}

void encode(const ScanChunkReply& reply, Record& out) {
  auto* record = out.mutable_scan_reply();
  record->set_request(reply.request);
  for (const Item& item : reply.items) encode_item(item, record->add_items());
  encode_clock(reply.clock, record->mutable_clock());
  record->set_more(reply.more);
  record->set_floor(reply.floor.bits);
  record->set_state(static_cast<std::uint32_t>(reply.state));
  record->set_snapshot(reply.snapshot);
  record->set_withheld_bytes(reply.withheld_bytes);
  record->set_reserved(reply.reserved.bits);
}

void encode(const Repair& repair, Record& out) {
  out.mutable_repair()->set_key(repair.key);
  storage::version_to_record(repair.version, out.mutable_repair()->mutable_version());
  encode_clock(repair.known, out.mutable_repair()->mutable_known());
}

void encode(const WriteQuery& query, Record& out) {
  out.mutable_write_query()->set_request(query.request);
  if (query.id.has_value()) encode_id(*query.id, out.mutable_write_query()->mutable_id());
  out.mutable_write_query()->set_key(query.key);
  out.mutable_write_query()->set_wants_state(query.wants_state);
  if (query.repair_beyond.has_value())
    encode_clock(*query.repair_beyond, out.mutable_write_query()->mutable_repair_beyond());
  if (!query.order.has_value()) return;
  out.mutable_write_query()->set_attempt_actor(query.order->attempt.actor.id);
  out.mutable_write_query()->set_attempt_counter(query.order->attempt.counter);
  out.mutable_write_query()->set_retry(encode_attempt(query.order->retry));
}

void encode(const WriteAnswer& answer, Record& out) {
  out.mutable_write_answer()->set_request(answer.request);
  out.mutable_write_answer()->set_known(answer.known);
  out.mutable_write_answer()->set_after(answer.after.bits);
  encode_clock(answer.versions, out.mutable_write_answer()->mutable_versions());
  if (const auto& order = answer.order; order.has_value()) {
    out.mutable_write_answer()->set_latest(order->latest.bits);
    if (order->before.has_value()) out.mutable_write_answer()->set_before(order->before->bits);
    out.mutable_write_answer()->set_needs_check(order->needs_check);
  }
  if (!answer.state.has_value()) return;
  storage::object_to_record(answer.state->object, out.mutable_write_answer()->mutable_object());
  encode_clock(answer.state->clock, out.mutable_write_answer()->mutable_clock());
  out.mutable_write_answer()->set_in_sync(answer.state->is_in_sync);
}

void encode_ballot(const Ballot& ballot, Record::Ballot* out) {
  out->set_round(ballot.round);
  out->set_by(ballot.by);
}

void encode(const VoteRequest& request, Record& out) {
  auto* record = out.mutable_vote_request();
  record->set_version(request.version);
  encode_ballot(request.ballot, record->mutable_ballot());
  record->set_document(request.document);
  record->set_is_recovery(request.is_recovery);
}

void encode(const VoteReply& reply, Record& out) {
  auto* record = out.mutable_vote_reply();
  record->set_version(reply.version);
  encode_ballot(reply.ballot, record->mutable_ballot());
  record->set_is_granted(reply.is_granted);
  record->set_is_new(reply.is_new);
  encode_ballot(reply.promised, record->mutable_promised());
  encode_ballot(reply.accepted, record->mutable_accepted());
  record->set_document(reply.document);
  for (const Ballot& life : reply.lives) encode_ballot(life, record->add_lives());
}

void encode(const TopologyNews& news, Record& out) {
  out.mutable_topology_news()->set_document(news.document);
}

void encode(const FormatReport& report, Record& out) {
  out.mutable_move_report()->set_format(report.format);
}

void encode(const MoveReport& report, Record& out) {
  out.mutable_move_report();
  for (const MoveReport::Entry& entry : report.entries) {
    auto* record = out.mutable_move_report()->add_entries();
    record->set_partition(entry.partition.value);
    record->set_since(entry.since);
    record->set_is_fit(entry.is_fit);
    for (const std::uint16_t place : entry.covered) record->add_covered(place);
  }
}

void encode(const Probe& probe, Record& out) {
  out.mutable_probe()->set_applied(probe.applied);
  out.mutable_probe()->set_durable(probe.durable);
  out.mutable_probe()->set_unfit(probe.unfit);
  out.mutable_probe()->set_lost_data(probe.lost_data);
  out.mutable_probe()->set_knows_provisional_ends(probe.knows_provisional_ends);
  out.mutable_probe()->set_takes_groups(probe.takes_groups);
  out.mutable_probe()->set_fetching(probe.is_fetching);
  for (const std::int64_t lag_ms : probe.lags_ms) out.mutable_probe()->add_lags_ms(lag_ms);
}

void encode(const Statement& statement, Record& out) {
  auto* record = out.mutable_statement();
  encode_clock(statement.applied, record->mutable_applied());
  encode_clock(statement.durable, record->mutable_durable());
  record->set_unfit(statement.unfit);
  record->set_rebuilding(statement.rebuilding);
  record->set_lost_data(statement.lost_data);
  record->set_urgent(statement.is_urgent);
  record->set_question(statement.question);
  record->set_answer(statement.answer);
}

void encode_snapshot_page(const SnapshotPage& page, Record::SnapshotPage* record) {
  record->set_id(page.id);
  record->set_number(page.number);
}

void encode(const SyncRequest& request, Record& out) {
  auto* record = out.mutable_sync_request();
  encode_clock(request.applied, record->mutable_applied());
  encode_clock(request.durable, record->mutable_durable());
  record->set_full(request.full);
  record->set_after(request.after);
  record->set_request(request.request);
  record->set_unfit(request.unfit);
  record->set_rebuilding(request.rebuilding);
  record->set_lost_data(request.lost_data);
  if (!request.only.empty()) encode_clock(request.only, record->mutable_only());
  record->set_extra_pages(request.extra_pages);
  if (request.snapshot.has_value())
    encode_snapshot_page(*request.snapshot, record->mutable_snapshot());
  record->set_incomplete(request.is_incomplete);
  for (const std::string& key : request.keys) record->add_keys(key);
}

void encode(const SyncPage& page, Record& out) {
  auto* record = out.mutable_sync_page();
  encode_clock(page.applied, record->mutable_applied());
  encode_clock(page.durable, record->mutable_durable());
  for (const Item& item : page.items) encode_item(item, record->add_items());
  record->set_more(page.more);
  record->set_full(page.full);
  encode_clock(page.unnamed, record->mutable_unnamed());
  record->set_after(page.after);
  record->set_last(page.last);
  record->set_request(page.request);
  record->set_part(page.is_part);
  record->set_floor(page.floor.bits);
  record->set_unfit(page.unfit);
  record->set_lost_data(page.lost_data);
  record->set_busy(page.busy);
  if (page.snapshot.has_value()) encode_snapshot_page(*page.snapshot, record->mutable_snapshot());
  record->set_needs_snapshot(page.needs_snapshot);
  record->set_refused(page.is_refused);
  if (!page.stable.empty()) encode_clock(page.stable, record->mutable_stable());
  if (!page.skipped.empty()) encode_clock(page.skipped, record->mutable_skipped());
  for (const storage::RequestRecord& request : page.requests)
    storage::request_to_record(request, record->add_requests());
}

void encode(const ScrubRequest& request, Record& out) {
  auto* record = out.mutable_scrub_request();
  record->set_request(request.request);
  record->set_after(request.after);
  record->set_last(request.last);
  record->set_clock(request.clock);
  record->set_objects(request.objects);
  record->set_horizon_ms(request.horizon.ms);
}

void encode(const ScrubReply& reply, Record& out) {
  auto* record = out.mutable_scrub_reply();
  record->set_request(reply.request);
  record->set_verdict(static_cast<std::uint32_t>(reply.verdict));
  for (const Item& item : reply.items) encode_item(item, record->add_items());
  record->set_last(reply.last);
}

void encode(const RedisReply& reply, Record::RedisReply* record) {
  record->set_kind(static_cast<std::uint32_t>(reply.kind));
  record->set_text(reply.text);
  record->set_number(reply.number);
  for (const RedisReply& item : reply.items) encode(item, record->add_items());
}

void encode(const CommandRequest& request, Record& out) {
  auto* record = out.mutable_command_request();
  record->set_request(request.request);
  record->set_database(request.database);
  encode_options(request, [record](const std::string& word) { record->add_args(word); });
  for (const std::string& arg : request.args) record->add_args(arg);
  record->set_timeout_ms(request.timeout_ms);
  record->set_level(static_cast<std::uint32_t>(request.level));
  if (!request.after.empty()) encode_clock(request.after, record->mutable_after());
  record->set_until_ms(request.until.ms);
  record->set_passed_on(request.is_passed_on);
  record->set_follows(request.follows);
  record->set_needs_home(request.needs_primary);
  record->set_patient(request.is_patient);
  record->set_payer(request.payer.id);
  record->set_payer_rate(request.payer.requests_per_s);
}

void encode(const ElectionMessage& message, Record& out) { encode(as_command(message), out); }
void encode(const Published& message, Record& out) { encode(as_command(message), out); }
void encode(const ProgressQuery& message, Record& out) { encode(as_command(message), out); }

void encode(const CommandReply& reply, Record& out) {
  auto* record = out.mutable_command_reply();
  record->set_request(reply.request);
  encode(reply.reply, record->mutable_reply());
  record->set_actor(reply.wrote.actor.id);
  record->set_counter(reply.wrote.counter);
  record->set_acks(reply.acks);
  if (!reply.has.empty()) encode_clock(reply.has, record->mutable_has());
  record->set_busy_us(reply.busy_us);
}

void encode(const StrictPrepare& ask, Record& out) {
  auto* record = out.mutable_strict_ask();
  record->set_round(ask.round);
  record->set_key(ask.key);
  record->set_ballot(ask.ballot.bits);
  record->set_has(ask.has.bits);
  for (const std::uint64_t name : ask.request_names) record->add_request_names(name);
}

void encode(const StrictAccept& take, Record& out) {
  auto* record = out.mutable_strict_take();
  record->set_round(take.round);
  record->set_key(take.key);
  storage::version_to_record(take.version, record->mutable_version());
}

void encode(const StrictAnswer& answer, Record& out) {
  auto* record = out.mutable_strict_answer();
  record->set_round(answer.round);
  record->set_verdict(static_cast<std::uint32_t>(answer.verdict));
  record->set_latest(answer.latest.bits);
  record->set_held(answer.held.bits);
  record->set_has_voted(answer.has_voted);
  record->set_knows_follow_ups(answer.knows_follow_ups);
  for (const storage::RequestRecord& request : answer.requests)
    storage::request_to_record(request, record->add_requests());
  if (answer.version.has_value())
    storage::version_to_record(*answer.version, record->mutable_version());
}

void encode(const TimelineStatus& status, Record& out) {
  auto* record = out.mutable_timeline_status();
  storage::timeline_to_record(status.state, record->mutable_state());
  encode_clock(status.clock, record->mutable_clock());
  record->set_sequence(status.sequence);
  record->set_acknowledges(status.acknowledges);
  record->set_wants_answer(status.wants_answer);
  record->set_offering(status.is_offering);
  encode_clock(status.withheld, record->mutable_withheld());
  record->set_health(static_cast<std::uint32_t>(status.health));
}

void encode(const RecoveryRequest& request, Record& out) {
  out.mutable_recall_request()->set_request(request.request);
}

void encode(const RecoveryReply& reply, Record& out) {
  auto* record = out.mutable_recall_reply();
  record->set_request(reply.request);
  record->set_latest(reply.latest.bits);
  encode_clock(reply.clock, record->mutable_clock());
}

void encode(const StrictRequest& request, Record& out) {
  const StrictOperation& operation = request.operation;
  auto* record = out.mutable_strict_request();
  auto* forward = record->mutable_forward();
  forward->set_request(request.request);
  encode_write(operation.write, forward);
  forward->set_timeout_ms(request.timeout_ms);
  forward->set_asked(operation.is_first_attempt);
  forward->set_until_ms(request.until.ms);
  record->set_kind(static_cast<std::uint32_t>(operation.kind));
  record->set_adds(operation.write.adds);
  for (const std::string& arg : operation.args) record->add_args(arg);
  record->set_grant(operation.grant);
  record->set_payer(operation.payer.id);
  record->set_payer_rate(operation.payer.requests_per_s);
}

void encode(const StrictReply& reply, Record& out) {
  const StrictResult& result = reply.result;
  auto* record = out.mutable_strict_reply();
  encode(ForwardReply{reply.request, true, result.write}, record->mutable_forward());
  if (result.write.sum.has_value()) record->set_sum(*result.write.sum);
  if (result.shown.has_value()) storage::version_to_record(*result.shown, record->mutable_shown());
  encode(result.reply, record->mutable_reply());
  for (const std::string& id : result.replicas) record->add_replicas(id);
  record->set_busy_us(result.busy_us);
}

// ---- decoding -----------------------------------------------------------------------------------
// One reader per message collects the first error, so that each decoder below reads as a list of
// its fields.

class Reader {
 public:
  Clock clock(const v1::ClockRecord& record) { return take(decode_clock(record)); }
  Object object(const v1::ObjectRecord& record) {
    return take(storage::object_from_record(record));
  }
  Version version(const v1::VersionRecord& record) {
    return take(storage::version_from_record(record));
  }

  storage::TimelineState timeline(const v1::TimelineStateRecord& record) {
    return take(storage::timeline_from_record(record));
  }

  storage::RequestRecord request(const v1::RequestRecord& record) {
    return take(storage::request_from_record(record));
  }

  Attempt attempt(std::string_view bytes) {
    const std::optional<Attempt> decoded = decode_attempt(bytes);
    require(decoded.has_value(), "attempt: not a valid description");
    return decoded.value_or(Attempt{});
  }

  MessageBody words(CommandRequest request) { return take(decode_words(std::move(request))); }

  std::string key(const std::string& key) {
    require(storage::is_storage_key(key), "key: no policy, no bucket or a size out of range");
    return key;
  }

  std::string value(const std::string& value) {
    require(value.size() <= kMaxValueBytes, "value: too large");
    return value;
  }

  template <typename Enum>
  Enum choice(std::uint32_t value, Enum last) {
    require(value >= 1 && value <= static_cast<std::uint32_t>(last), "enumerator out of range");
    return static_cast<Enum>(value);
  }

  Hlc hlc(std::uint64_t bits) {
    require(Hlc{bits} < kMaxHlc, "time out of range");
    return Hlc{bits};
  }

  Dot dot(std::uint64_t actor, std::uint64_t counter) {
    require(actor != 0 && counter > 0 && counter <= kMaxCounter, "dot out of range");
    return {Actor{actor}, counter};
  }

  void require(bool holds, std::string_view what) {
    if (!holds && status_.ok()) status_ = absl::InvalidArgumentError(std::string(what));
  }

  const absl::Status& status() const { return status_; }

 private:
  template <typename T>
  T take(absl::StatusOr<T> result) {
    if (result.ok()) return *std::move(result);
    require(false, std::string(result.status().message()));
    return T{};
  }

  absl::Status status_;
};

Item decode(Reader& in, const Record::Item& record) {
  Item item{in.key(record.key()), in.object(record.object()), in.clock(record.dots())};
  for (const auto& request : record.requests()) item.requests.push_back(in.request(request));
  return item;
}

RequestId decode_id(const Record::RequestId& record) { return {record.name(), record.digest()}; }

Delta decode(Reader& in, const Record::Delta& record) {
  Delta delta{in.key(record.key()), in.version(record.version()), in.clock(record.context()),
              record.wants_durable()};
  if (record.has_request_id()) delta.request = decode_id(record.request_id());
  delta.attempt = in.attempt(record.attempt());
  delta.answered = record.answered();
  delta.is_bulk = record.bulk();
  delta.has_next = record.has_next();
  in.require(delta.context.contains(delta.version.dot), "delta: context lacks its own dot");
  return delta;
}

Group decode(Reader& in, const Record::Group& record) {
  Group group{record.writes(), record.wants_durable(), record.answered(),
              record.bulk(),   record.has_next(),      record.pass_on()};
  if (const absl::Status checked = check_writes(group); !checked.ok())
    in.require(false, std::string(checked.message()));
  if (record.transactional()) group.predecessors = in.clock(record.predecessors());
  return group;
}

Receipt decode(Reader& in, const Record::Receipt& record) {
  Receipt receipt{in.clock(record.dots())};
  for (const std::uint64_t actor : record.paused()) receipt.paused.push_back(Actor{actor});
  return receipt;
}

Ack decode(Reader& in, const Record::Ack& record) {
  Ack ack{in.clock(record.dots()), record.durable(), {}, record.repeated(), {}, record.promised()};
  for (const auto& lost : record.lost())
    ack.lost.push_back({in.dot(lost.actor(), lost.counter()),
                        in.dot(lost.to_actor(), lost.to_counter()), in.hlc(lost.hlc())});
  for (const auto& overwrite : record.overwrites())
    ack.overwrites.push_back(
        {in.dot(overwrite.actor(), overwrite.counter()), in.clock(overwrite.replaced())});
  return ack;
}

Retraction decode(Reader& in, const Record::Overwrite& record) {
  return {in.key(record.key()), in.dot(record.actor(), record.counter()), in.hlc(record.hlc()),
          in.clock(record.replaced())};
}

ReadRequest decode(Reader& in, const Record::ReadRequest& record) {
  return {record.request(), in.key(record.key()), record.withhold_above(),
          record.has_state() ? std::optional(record.state()) : std::nullopt};
}

ReadReply decode(Reader& in, const Record::ReadReply& record) {
  return {record.request(),       in.object(record.object()), in.clock(record.clock()),
          in.hlc(record.floor()), record.withheld_bytes(),    record.same()};
}

ForwardRequest decode(Reader& in, const Record::ForwardRequest& record) {
  ForwardRequest request;
  KeyWrite& write = request.write;
  request.request = record.request();
  write.key = in.key(record.key());
  in.require(record.has_value() != record.marker(),
             "forward: neither a value nor a tombstone, or both");
  if (record.has_value()) write.value = in.value(record.value());
  if (record.has_token())
    write.token = Token{in.clock(record.token_context()), in.hlc(record.token_hlc())};
  if (record.has_token() && record.has_token_values()) write.token->values = record.token_values();
  if (record.has_session()) write.session = in.clock(record.session());
  write.level = in.choice(record.level(), Level::kLocal);
  write.durability = in.choice(record.durability(), Durability::kDisk);
  in.require(record.timeout_ms() <= kMaxDeadlineMs, "forward: timeout out of range");
  request.timeout_ms = record.timeout_ms();
  write.condition = in.choice(record.condition(), Condition::kPresent);
  in.require(record.ttl_ms() >= 0 && record.ttl_ms() <= kMaxTtlMs, "ttl out of range");
  write.ttl_ms = record.ttl_ms();
  in.require(record.expires_ms() >= 0 && record.expires_ms() <= kMaxExpiresMs,
             "expiry out of range");
  write.expires_ms = record.expires_ms();
  write.is_bulk = record.bulk();
  write.renews = record.renews();
  in.require(!write.renews || (write.value.has_value() && write.ttl_ms > 0),
             "forward: a touch without a TTL");
  write.is_restored = record.restored();
  write.after = in.hlc(record.after());
  if (record.has_request_id()) write.request = decode_id(record.request_id());
  request.asked = record.asked();
  request.until = WallMs{record.until_ms()};
  return request;
}

ForwardReply decode(Reader& in, const Record::ForwardReply& record) {
  ForwardReply reply;
  reply.request = record.request();
  reply.final = record.final();
  in.require(record.status() <= static_cast<std::uint32_t>(absl::StatusCode::kUnauthenticated),
             "status out of range");
  reply.result.code = static_cast<absl::StatusCode>(record.status());
  reply.result.message = record.message();
  reply.result.outcome = in.choice(record.outcome(), Outcome::kUnknown);
  in.require(record.counter() <= kMaxCounter && (record.counter() == 0 || record.actor() != 0),
             "dot out of range");
  reply.result.dot = {Actor{record.actor()}, record.counter()};
  reply.result.hlc = in.hlc(record.hlc());
  reply.result.acks = record.acks();
  if (record.has_sum()) reply.result.sum = record.sum();
  return reply;
}

ScanChunkRequest decode(Reader& in, const Record::ScanChunkRequest& record) {
  ScanChunkRequest request{record.request(), record.from(), record.end(), record.max_items(),
                           record.max_bytes()};
  if (record.use() != 0) request.use = in.choice(record.use(), SnapshotUse::kTakeAtPrimary);
  request.snapshot = record.snapshot();
  request.withhold_above = record.withhold_above();
  request.is_reverse = record.reverse();
  if (record.has_needs()) request.needs = in.clock(record.needs());
  return request;
}

ScanChunkReply decode(Reader& in, const Record::ScanChunkReply& record) {
  ScanChunkReply reply{
      record.request(), {}, in.clock(record.clock()), record.more(), in.hlc(record.floor())};
  for (const auto& item : record.items()) reply.items.push_back(decode(in, item));
  if (record.state() != 0) reply.state = in.choice(record.state(), SnapshotState::kLost);
  reply.snapshot = record.snapshot();
  reply.withheld_bytes = record.withheld_bytes();
  reply.reserved = in.hlc(record.reserved());
  in.require(!reply.more || !reply.items.empty(), "scan: cut short without an item");
  return reply;
}

Repair decode(Reader& in, const Record::Repair& record) {
  Repair repair{in.key(record.key()), in.version(record.version()), in.clock(record.known())};
  in.require(!in.status().ok() || storage::policy_of(repair.key).is_ordered(),
             "repair: of a key whose versions are not ordered");
  return repair;
}

WriteQuery decode(Reader& in, const Record::WriteQuery& record) {
  WriteQuery query{record.request(), {}, {}, record.wants_state()};
  if (record.has_id()) query.id = decode_id(record.id());
  if (!record.key().empty()) query.key = in.key(record.key());
  if (record.has_repair_beyond()) query.repair_beyond = in.clock(record.repair_beyond());
  if (record.attempt_actor() != 0)
    query.order = OrderQuestion{in.dot(record.attempt_actor(), record.attempt_counter()),
                                in.attempt(record.retry())};
  return query;
}

WriteAnswer decode(Reader& in, const Record::WriteAnswer& record) {
  WriteAnswer answer{record.request(), record.known(), in.hlc(record.after()),
                     in.clock(record.versions())};
  if (record.has_object())
    answer.state =
        QueriedKey{in.object(record.object()), in.clock(record.clock()), record.in_sync()};
  if (record.has_latest())
    answer.order =
        AttemptOrder{record.has_before() ? std::optional(in.hlc(record.before())) : std::nullopt,
                     in.hlc(record.latest()), record.needs_check()};
  return answer;
}

Probe decode(Reader& in, const Record::Probe& record) {
  for (const std::int64_t lag_ms : record.lags_ms())
    in.require(lag_ms >= -1 && lag_ms <= kMaxExpiresMs, "probe: a lag is out of range");
  return {record.applied(),
          record.durable(),
          record.unfit(),
          record.lost_data(),
          record.knows_provisional_ends(),
          record.takes_groups(),
          record.fetching(),
          {record.lags_ms().begin(), record.lags_ms().end()}};
}

Statement decode(Reader& in, const Record::Statement& record) {
  return {in.clock(record.applied()),
          in.clock(record.durable()),
          record.unfit(),
          record.rebuilding(),
          record.lost_data(),
          record.urgent(),
          record.question(),
          record.answer()};
}

template <typename SyncRecord>
std::optional<SnapshotPage> snapshot_page_of(const SyncRecord& record) {
  if (!record.has_snapshot()) return std::nullopt;
  return SnapshotPage{record.snapshot().id(), record.snapshot().number()};
}

SyncRequest decode(Reader& in, const Record::SyncRequest& record) {
  in.require(!record.full() || !record.has_only(), "sync: a full transfer names no dots");
  for (const std::string& key : record.keys())
    in.require(storage::is_storage_key(key), "sync: not a storage key");
  return {in.clock(record.applied()),
          in.clock(record.durable()),
          record.full(),
          record.after(),
          record.request(),
          record.unfit(),
          record.rebuilding(),
          record.lost_data(),
          in.clock(record.only()),
          record.extra_pages(),
          snapshot_page_of(record),
          record.incomplete(),
          {record.keys().begin(), record.keys().end()}};
}

SyncPage decode(Reader& in, const Record::SyncPage& record) {
  SyncPage page;
  page.applied = in.clock(record.applied());
  page.durable = in.clock(record.durable());
  for (const auto& item : record.items()) page.items.push_back(decode(in, item));
  page.more = record.more();
  page.full = record.full();
  page.unnamed = in.clock(record.unnamed());
  page.after = record.after();
  page.last = record.last();
  page.request = record.request();
  page.floor = in.hlc(record.floor());
  page.unfit = record.unfit();
  page.lost_data = record.lost_data();
  page.busy = record.busy();
  page.is_part = record.part();
  page.snapshot = snapshot_page_of(record);
  page.needs_snapshot = record.needs_snapshot();
  page.is_refused = record.refused();
  page.stable = in.clock(record.stable());
  page.skipped = in.clock(record.skipped());
  for (const auto& request : record.requests()) page.requests.push_back(in.request(request));
  in.require(!page.full || page.more == !page.last.empty(), "sync: the last page ends at the end");
  return page;
}

ScrubRequest decode(Reader&, const Record::ScrubRequest& record) {
  return {record.request(), record.after(),   record.last(),
          record.clock(),   record.objects(), WallMs{record.horizon_ms()}};
}

ScrubReply decode(Reader& in, const Record::ScrubReply& record) {
  ScrubReply reply;
  reply.request = record.request();
  reply.verdict = in.choice(record.verdict(), ScrubVerdict::kDifferent);
  for (const auto& item : record.items()) reply.items.push_back(decode(in, item));
  reply.last = record.last();
  return reply;
}

RedisReply decode(Reader& in, const Record::RedisReply& record) {
  RedisReply reply{
      in.choice(record.kind(), RedisReply::Kind::kNamed), record.text(), record.number(), {}};
  for (const auto& item : record.items()) reply.items.push_back(decode(in, item));
  return reply;
}

MessageBody decode(Reader& in, const Record::CommandRequest& record) {
  CommandRequest request{{record.request(), record.timeout_ms(), WallMs{record.until_ms()}},
                         record.database(),
                         {record.args().begin(), record.args().end()},
                         in.choice(record.level(), Level::kLocal),
                         in.clock(record.after())};
  request.is_passed_on = record.passed_on();
  request.follows = record.follows();
  request.needs_primary = record.needs_home();
  request.is_patient = record.patient();
  request.payer = {record.payer(), record.payer_rate()};
  in.require(request.database.size() <= kMaxBucketBytes,
             "command: the database's name is too long");
  in.require(record.timeout_ms() <= kMaxDeadlineMs, "command: timeout out of range");
  return in.words(std::move(request));
}

CommandReply decode(Reader& in, const Record::CommandReply& record) {
  return {
      record.request(), decode(in, record.reply()), Dot{Actor{record.actor()}, record.counter()},
      record.acks(),    in.clock(record.has()),     record.busy_us()};
}

Ballot decode(const Record::Ballot& record) { return {record.round(), record.by()}; }

VoteRequest decode(Reader&, const Record::VoteRequest& record) {
  return {record.version(), decode(record.ballot()), record.document(), record.is_recovery()};
}

VoteReply decode(Reader&, const Record::VoteReply& record) {
  VoteReply reply{record.version(), decode(record.ballot()),   record.is_granted(),
                  record.is_new(),  decode(record.promised()), decode(record.accepted()),
                  record.document()};
  for (const Record::Ballot& life : record.lives()) reply.lives.push_back(decode(life));
  return reply;
}

TopologyNews decode(Reader&, const Record::TopologyNews& record) { return {record.document()}; }

MessageBody decode(Reader& in, const Record::MoveReport& record) {
  if (record.entries().empty()) return FormatReport{std::max(record.format(), 2U)};
  MoveReport report;
  for (const auto& each : record.entries()) {
    in.require(each.partition() < kMaxAllPartitions, "move report: partition out of range");
    MoveReport::Entry& entry = report.entries.emplace_back();
    entry.partition = Partition{static_cast<std::uint16_t>(each.partition())};
    entry.since = each.since();
    entry.is_fit = each.is_fit();
    for (const std::uint32_t place : each.covered())
      entry.covered.push_back(static_cast<std::uint16_t>(place));
  }
  return report;
}

std::string strict_key(Reader& in, const std::string& key) {
  in.require(storage::is_strict(key), "key: not a strict one");
  return in.key(key);
}

StrictPrepare decode(Reader& in, const Record::StrictAsk& record) {
  return {record.round(), strict_key(in, record.key()), in.hlc(record.ballot()),
          in.hlc(record.has()),
          std::vector<std::uint64_t>(record.request_names().begin(), record.request_names().end())};
}

StrictAccept decode(Reader& in, const Record::StrictTake& record) {
  return {record.round(), strict_key(in, record.key()), in.version(record.version())};
}

StrictAnswer decode(Reader& in, const Record::StrictAnswer& record) {
  StrictAnswer answer{record.round(), in.choice(record.verdict(), StrictVerdict::kUnable),
                      in.hlc(record.latest()), in.hlc(record.held()), record.has_voted()};
  if (record.has_version()) answer.version = in.version(record.version());
  answer.knows_follow_ups = record.knows_follow_ups();
  for (const auto& request : record.requests()) answer.requests.push_back(in.request(request));
  return answer;
}

TimelineStatus decode(Reader& in, const Record::TimelineStatus& record) {
  return {in.timeline(record.state()),
          in.clock(record.clock()),
          record.sequence(),
          record.acknowledges(),
          record.wants_answer(),
          record.offering(),
          in.choice(record.health(), TimelineStatus::Health::kIncomplete),
          in.clock(record.withheld())};
}

RecoveryReply decode(Reader& in, const Record::RecallReply& record) {
  return {record.request(), in.hlc(record.latest()), in.clock(record.clock())};
}

StrictRequest decode(Reader& in, const Record::StrictRequest& record) {
  using Kind = StrictOperation::Kind;
  ForwardRequest forward = decode(in, record.forward());
  strict_key(in, forward.write.key);
  forward.write.adds = record.adds();
  const Kind kind = in.choice(record.kind(), Kind::kCommand);
  in.require(kind != Kind::kCommand || record.args_size() >= 2, "command: it has no key");
  return {{forward.request, forward.timeout_ms, forward.until},
          {kind,
           std::move(forward.write),
           forward.asked,
           {record.args().begin(), record.args().end()},
           record.grant(),
           {record.payer(), record.payer_rate()}}};
}

StrictReply decode(Reader& in, const Record::StrictReply& record) {
  StrictResult result{decode(in, record.forward()).result,
                      {},
                      decode(in, record.reply()),
                      {record.replicas().begin(), record.replicas().end()},
                      record.busy_us()};
  if (record.has_sum()) result.write.sum = record.sum();
  if (record.has_shown()) result.shown = in.version(record.shown());
  return {record.forward().request(), std::move(result)};
}

void decode_body(Reader& in, const Record& record, Message& out) {
  if (record.has_delta())
    out.body = decode(in, record.delta());
  else if (record.has_group())
    out.body = decode(in, record.group());
  else if (record.has_receipt())
    out.body = decode(in, record.receipt());
  else if (record.has_statement())
    out.body = decode(in, record.statement());
  else if (record.has_ack() && record.ack().has_retraction())
    out.body = decode(in, record.ack().retraction());
  else if (record.has_ack())
    out.body = decode(in, record.ack());
  else if (record.has_read_request())
    out.body = decode(in, record.read_request());
  else if (record.has_read_reply())
    out.body = decode(in, record.read_reply());
  else if (record.has_forward_request())
    out.body = decode(in, record.forward_request());
  else if (record.has_forward_reply())
    out.body = decode(in, record.forward_reply());
  else if (record.has_scan_request())
    out.body = decode(in, record.scan_request());
  else if (record.has_scan_reply())
    out.body = decode(in, record.scan_reply());
  else if (record.has_probe())
    out.body = decode(in, record.probe());
  else if (record.has_sync_request())
    out.body = decode(in, record.sync_request());
  else if (record.has_sync_page())
    out.body = decode(in, record.sync_page());
  else if (record.has_repair())
    out.body = decode(in, record.repair());
  else if (record.has_write_query())
    out.body = decode(in, record.write_query());
  else if (record.has_write_answer())
    out.body = decode(in, record.write_answer());
  else if (record.has_scrub_request())
    out.body = decode(in, record.scrub_request());
  else if (record.has_scrub_reply())
    out.body = decode(in, record.scrub_reply());
  else if (record.has_command_request())
    out.body = decode(in, record.command_request());
  else if (record.has_command_reply())
    out.body = decode(in, record.command_reply());
  else if (record.has_vote_request())
    out.body = decode(in, record.vote_request());
  else if (record.has_vote_reply())
    out.body = decode(in, record.vote_reply());
  else if (record.has_topology_news())
    out.body = decode(in, record.topology_news());
  else if (record.has_move_report())
    out.body = decode(in, record.move_report());
  else if (record.has_strict_ask())
    out.body = decode(in, record.strict_ask());
  else if (record.has_strict_take())
    out.body = decode(in, record.strict_take());
  else if (record.has_timeline_status())
    out.body = decode(in, record.timeline_status());
  else if (record.has_strict_answer())
    out.body = decode(in, record.strict_answer());
  else if (record.has_recall_reply())
    out.body = decode(in, record.recall_reply());
  else if (record.has_strict_request())
    out.body = decode(in, record.strict_request());
  else if (record.has_strict_reply())
    out.body = decode(in, record.strict_reply());
  else if (record.has_recall_request())
    out.body = RecoveryRequest{record.recall_request().request()};
  else
    in.require(false, "message of a kind that this release does not know");
}

}  // namespace

std::string encode_message(const Message& message) {
  Scratch<Record> record;
  record->set_partition(message.partition.value);
  if (message.version > 1) record->set_version(message.version);
  record->set_timeline(message.timeline);
  std::visit([&](const auto& body) { encode(body, *record); }, message.body);
  return record.bytes();
}

absl::StatusOr<Message> decode_message(std::string_view bytes) {
  Scratch<Record> record;
  if (!record.parse(bytes)) return absl::InvalidArgumentError("not a peer message");
  if (record->partition() >= kMaxAllPartitions)
    return absl::InvalidArgumentError("partition out of range");
  absl::StatusOr<Message> message(
      Message{Partition{static_cast<std::uint16_t>(record->partition())}, {}});
  message->timeline = record->timeline();
  message->version = std::max<std::uint64_t>(record->version(), 1);
  Reader in;
  decode_body(in, *record, *message);
  if (!in.status().ok()) return in.status();
  return message;
}

absl::StatusOr<Partition> partition_of_message(std::string_view bytes) {
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                            static_cast<int>(bytes.size()));
  constexpr std::uint32_t kPartitionTag =
      1 << 3;  // field 1, varint; absent when 0, and first when present
  std::uint32_t value = 0;
  if (in.ReadTag() != kPartitionTag) return Partition{0};
  if (!in.ReadVarint32(&value) || value >= kMaxAllPartitions)
    return absl::InvalidArgumentError("partition out of range");
  return Partition{static_cast<std::uint16_t>(value)};
}

}  // namespace kv
