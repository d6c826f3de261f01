#include "jepsen-style-tests/simulation/sequential/core_api.h"

#include "jepsen-style-tests/checkers/sequential/plain_server.h"
#include "node/base/check.h"
#include "node/coordinator/scans/scan.h"
#include "node/coordinator/session.h"
#include "node/coordinator/validate.h"

namespace kv::sim {
namespace {

using sequential::Answer;
using sequential::Operation;
using sequential::Verb;

constexpr std::int64_t kLateAnswerMs = 100;

storage::Bucket stored_bucket(const Operation& operation) {
  storage::Bucket bucket{find_policy(operation.bucket.policy).value(), operation.bucket.name};
  bucket.separator = operation.bucket.separator;
  return bucket;
}

Partition partition_for(const Ring& ring, const Operation& operation) {
  return ring.partition_of(storage::placement_of(stored_bucket(operation), operation.address.key),
                           0);
}

Level core_level(const Operation& operation) {
  if (operation.level == "one") return Level::kOne;
  return operation.level == "all" ? Level::kAll : Level::kQuorum;
}

Answer status_of(const ClientReadReply& reply) {
  return {.code = absl::StatusCodeToString(reply.code), .message = reply.message};
}

sequential::Values values_in(const ReadItem& item, const Operation& operation) {
  sequential::Values values;
  for (const Version& version : item.versions)
    if (version.value.has_value()) values.push_back(*version.value);
  if (operation.policy() == "custom" && !values.empty()) return {sequential::merge_letters(values)};
  return values;
}

sequential::Address address_of(const ReadItem& item, const Operation& operation) {
  if (!operation.bucket.holds_collections()) return {std::string(storage::user_key_of(item.key))};
  const storage::Leaf leaf = storage::leaf_of(item.key).value();
  return {storage::collection_of(item.key), leaf.path,
          std::string(leaf.path.empty() ? "" : policy(leaf.policy).name()), leaf.element};
}

}  // namespace

Answer CoreApi::send(const Operation& operation, std::int64_t timeout_ms, bool is_lost) {
  timeout_ms_ = timeout_ms;
  if (std::exchange(number_, operation.number) != operation.number)
    first_sent_ = cluster_.clocks().wall(operation.node);
  const Session before = session_;
  const Instant sent = cluster_.now();
  Answer answer = execute(operation);
  if (is_lost) session_ = before;
  answer.sent_ms = sent.us / 1000;
  answer.received_ms = cluster_.now().us / 1000;
  return answer;
}

Answer CoreApi::execute(const Operation& operation) {
  if (operation.verb == Verb::kGet || operation.verb == Verb::kHas) return get(operation);
  if (operation.verb == Verb::kSize) return count(operation);
  if (operation.is_read()) return read_rows(operation);
  if (operation.verb == Verb::kClear) return clear(operation);
  const bool merges = operation.verb == Verb::kPut && operation.policy() == "custom" &&
                      !operation.token.has_value() && operation.condition.empty();
  return merges ? put_merged(operation) : write(operation);
}

Answer CoreApi::get(const Operation& operation) {
  const Place place = place_of(operation);
  const std::optional<Clock> needs = needs_for(operation, place.partition);
  const ClientReadReply& reply = await_read(
      cluster_.clients().read(operation.node, place, core_level(operation), timeout_ms_, needs));
  if (reply.code != absl::StatusCode::kOk) return status_of(reply);
  if (operation.in_session) note_read(place.partition, reply);
  const ReadItem& item = reply.items.at(0);
  Answer answer{.values = values_in(item, operation), .token = make_token(item.token, item.key)};
  for (const Version& version : item.versions)
    if (version.value.has_value()) answer.expires_ms.push_back(version.expires.ms);
  return answer;
}

Answer CoreApi::write(const Operation& operation, std::optional<std::string> sent_value) {
  const Place place = place_of(operation);
  const bool is_strict = operation.policy() == "strict";
  WriteOptions options;
  options.level = core_level(operation);
  options.timeout_ms = timeout_ms_;
  options.request_id = operation.request_id;
  options.is_first_attempt = operation.is_first_attempt;
  options.sent_value = std::move(sent_value);
  options.adds = is_strict && operation.verb == Verb::kAdd;
  if (operation.token.has_value())
    options.token = checked_token(operation.token->bytes, place.key).value();
  if (operation.condition == "if_absent") options.condition = Condition::kAbsent;
  if (operation.condition == "if_current") options.condition = Condition::kCurrent;
  if (operation.condition == "if_exists") options.condition = Condition::kPresent;
  options.renews = operation.verb == Verb::kTouch;
  if (operation.in_session) options.after = session_.hlc;
  options.session = needs_for(operation, place.partition).value_or(Clock{});
  std::optional<std::string> value;
  if (!operation.removes()) {
    value = operation.value;
    options.ttl_ms = operation.ttl_ms > 0 ? operation.ttl_ms : operation.bucket.ttl_ms;
    options.expires_ms =
        operation.is_ttl_absolute ? first_sent_.ms + operation.ttl_ms : operation.kept_expiry_ms;
    if (options.expires_ms != 0)
      options.ttl_ms =
          std::max<std::int64_t>(options.expires_ms - cluster_.clocks().wall(operation.node).ms, 1);
  }

  const std::uint64_t id = cluster_.clients().write(operation.node, place, value, options);
  const bool is_answered = cluster_.run_until(
      [&] { return cluster_.clients().write_result(id) != nullptr; }, timeout_ms_ + kLateAnswerMs);
  KV_CHECK(is_answered, "a write is answered by its deadline");
  const WriteResult& result = *cluster_.clients().write_result(id);
  if (operation.in_session && !is_strict)
    session_ = decode_session(session_after_write(session_, place.partition, result)).value();

  Answer answer{.code = absl::StatusCodeToString(result.code),
                .is_unknown = result.outcome == kv::Outcome::kUnknown,
                .message = result.message};
  if (result.outcome != kv::Outcome::kApplied || options.renews) return answer;
  if (result.sum.has_value()) answer.values = {std::to_string(*result.sum)};
  answer.token = is_strict ? make_token({{}, value.has_value() ? result.hlc : Hlc{}}, place.key)
                           : token_after_write(options.token, result.dot, result.hlc,
                                               operation.removes(), place.key);
  return answer;
}

Answer CoreApi::put_merged(Operation operation) {
  Answer read = get(operation);
  if (read.code != "OK") return read;
  if (read.values.empty()) return write(operation);
  const std::string sent = operation.value;
  operation.value = sequential::merge_letters({read.values.front(), sent});
  operation.token = sequential::Token{.bytes = read.token};
  Answer written = write(operation, sent);
  written.token.clear();
  return written;
}

// The client has so few keys that one page holds them all.
Answer CoreApi::read_rows(const Operation& operation, Clock* seen) {
  constexpr std::uint32_t kItems = 1'000;
  constexpr std::uint32_t kBytes = 1 << 20;
  const storage::Bucket bucket = stored_bucket(operation);
  const sequential::Address& address = operation.address;
  std::map<Partition, std::uint64_t> ids;
  const auto ask = [&](Partition partition, const auto& range) {
    const Instant deadline = after_ms(cluster_.now(), timeout_ms_);
    ClientScan scan{
        0, partition, range.from, range.end, kItems, kBytes, core_level(operation), deadline};
    scan.session = needs_for(operation, partition);
    if (seen != nullptr && !operation.in_session) scan.session.emplace();
    scan.is_reverse = operation.is_reverse;
    ids[partition] = cluster_.clients().scan(operation.node, std::move(scan));
  };
  if (operation.scans_group()) {
    const ScanRange range = scan_range(bucket, address.key, "", operation.prefix);
    ask(cluster_.ring().partition_of(range.group.value(), 0), range);
  } else if (operation.verb == Verb::kScan) {
    for (std::uint32_t partition = 0; partition < cluster_.ring().partitions(); ++partition)
      ask(Partition{static_cast<std::uint16_t>(partition)},
          scan_range(bucket, address.key, "", operation.prefix));
  } else {
    const storage::KeyRange range = checked_leaves(bucket, address.key, address.path).value();
    ask(partition_for(cluster_.ring(), operation), range);
  }
  std::vector<ClientReadReply> chunks;
  for (const auto& [partition, id] : ids) {
    chunks.push_back(await_read(id));
    if (chunks.back().code != absl::StatusCode::kOk) return status_of(chunks.back());
    if (operation.in_session) note_read(partition, chunks.back());
    if (seen == nullptr) continue;
    seen->join(chunks.back().session);
    for (const ReadItem& item : chunks.back().items) seen->join(item.token.context);
  }
  const ScanPage page =
      merge_chunks(std::move(chunks), operation.limit > 0 ? operation.limit : kItems, kBytes,
                   operation.is_reverse);
  Answer answer;
  for (const ReadItem& item : page.items)
    answer.rows.push_back({address_of(item, operation), values_in(item, operation)});
  return answer;
}

Answer CoreApi::count(const Operation& operation) {
  Answer listed = read_rows(operation);
  if (listed.code != "OK") return listed;
  return {.values = {std::to_string(listed.rows.size())}};
}

Answer CoreApi::clear(Operation operation) {
  Clock seen;
  Answer listed = read_rows(operation, has_delete_leaves_ ? &seen : nullptr);
  if (listed.code != "OK") return listed;
  for (const sequential::Row& row : listed.rows) {
    operation.address = row.address;
    if (has_delete_leaves_)
      operation.token = sequential::Token{.bytes = make_token({seen, {}}, place_of(operation).key)};
    Answer removed = write(operation);
    if (has_delete_leaves_ && removed.code == "ABORTED") {  // A counter has grown.
      operation.token.reset();
      removed = write(operation);
    }
    if (removed.code == "OK") continue;
    removed.is_unknown |= &row != &listed.rows.front();
    return removed;
  }
  return {};
}

std::optional<Clock> CoreApi::needs_for(const Operation& operation, Partition partition) const {
  if (!operation.in_session) return std::nullopt;
  return needs_of(session_, partition);
}

void CoreApi::note_read(Partition partition, const ClientReadReply& reply) {
  session_ = decode_session(session_after_read(session_, partition, reply).value()).value();
}

Place CoreApi::place_of(const Operation& operation) const {
  const sequential::Address& address = operation.address;
  const storage::Bucket bucket = stored_bucket(operation);
  const storage::Leaf leaf{address.path, find_policy(operation.policy()).value(), address.element};
  const std::string key = operation.bucket.holds_collections()
                              ? checked_leaf(bucket, address.key, leaf).value()
                              : checked_key(bucket, address.key).value();
  return {key, partition_for(cluster_.ring(), operation)};
}

const ClientReadReply& CoreApi::await_read(std::uint64_t id) {
  const bool is_answered = cluster_.run_until(
      [&] { return cluster_.clients().read_reply(id) != nullptr; }, timeout_ms_ + kLateAnswerMs);
  KV_CHECK(is_answered, "a read is answered by its deadline");
  return *cluster_.clients().read_reply(id);
}

}  // namespace kv::sim
