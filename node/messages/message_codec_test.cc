#include "node/messages/message_codec.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "kv/v1/peer.pb.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/messages/bundle_codec.h"
#include "node/messages/frames.h"
#include "node/messages/group_codec.h"
#include "node/storage/keys.h"

namespace kv::message_codec_test {
namespace {

using Record = v1::PeerMessage;

// ---- Any message ------------------------------------------------------------------------------------------------------

std::uint64_t up_to(std::uint64_t last) { return *rc::gen::inRange<std::uint64_t>(0, last + 1); }
bool coin() { return *rc::gen::arbitrary<bool>(); }
std::string any_bytes() { return *rc::gen::arbitrary<std::string>(); }

Dot any_dot() {
  const std::uint64_t counter =
      coin() ? 1 + up_to(20) : *rc::gen::element<std::uint64_t>(1, kMaxCounter);
  return {Actor{coin() ? 1 + up_to(3) : *rc::gen::element<std::uint64_t>(1, UINT64_MAX)}, counter};
}

Clock any_clock() {
  Clock clock;
  for (std::uint64_t i = up_to(6); i > 0; --i) clock.add(any_dot());
  return clock;
}

std::string any_key() {
  std::string user_key = *rc::gen::nonEmpty(rc::gen::arbitrary<std::string>());
  if (up_to(20) == 0) user_key.assign(kMaxKeyBytes, '\xff');
  const PolicyKind policy = coin() ? PolicyKind::kLww : PolicyKind::kSiblings;
  return storage::storage_key(
      {policy, up_to(20) == 0 ? std::string(kMaxBucketBytes, 'b') : "default"}, user_key);
}

Hlc any_hlc() { return coin() ? Hlc{up_to(100)} : Hlc{kMaxHlc.bits - 1 - up_to(3)}; }
std::optional<std::string> any_value() {
  return coin() ? std::optional(any_bytes()) : std::nullopt;
}
Version any_version() { return {any_dot(), any_hlc(), any_value()}; }

Object any_object() {
  Object object;
  std::map<Dot, Version> versions;
  for (std::uint64_t i = up_to(3); i > 0; --i) {
    const Version version = any_version();
    versions[version.dot] = version;
  }
  for (const auto& [dot, version] : versions) object.versions.push_back(version);
  object.context = any_clock();
  return object;
}

RequestId any_id() {
  return {*rc::gen::arbitrary<std::uint64_t>(), *rc::gen::arbitrary<std::uint64_t>()};
}
std::optional<RequestId> maybe_id() { return coin() ? std::optional(any_id()) : std::nullopt; }

Attempt any_attempt() {
  if (coin()) return {};
  const auto any_hash = [] { return coin() ? *rc::gen::arbitrary<std::uint32_t>() : 0U; };
  return {coin() ? Attempt::Kind::kFirst : Attempt::Kind::kRetry,
          *rc::gen::element(Level::kOne, Level::kQuorum, Level::kAll, Level::kLocal), any_hash(),
          any_hash(), coin() ? any_hlc() : Hlc{}};
}

std::vector<Item> any_items() {
  std::vector<Item> items;
  for (std::uint64_t i = up_to(3); i > 0; --i) {
    items.push_back({any_key(), any_object(), any_clock()});
    for (std::uint64_t j = up_to(2); j > 0; --j)
      items.back().requests.push_back({any_id(), any_dot(), any_hlc(),
                                       *rc::gen::arbitrary<std::int64_t>(), false, 0, 0,
                                       any_attempt()});
  }
  return items;
}

Delta any_delta() {
  Delta delta{any_key(), any_version(), any_clock(), coin(), maybe_id()};
  delta.context.add(delta.version.dot);
  delta.has_next = coin();
  delta.attempt = any_attempt();
  return delta;
}

ForwardRequest any_forward_request() {
  ForwardRequest request{{up_to(9)}, {.key = any_key(), .value = any_value()}};
  KeyWrite& write = request.write;
  if (coin()) write.token = Token{any_clock(), any_hlc()};
  if (write.token.has_value() && coin()) write.token->values = static_cast<std::uint32_t>(up_to(2));
  write.session = any_clock();
  write.level = *rc::gen::element(Level::kOne, Level::kQuorum, Level::kAll);
  write.durability = *rc::gen::element(Durability::kOs, Durability::kDisk);
  request.timeout_ms = static_cast<std::uint32_t>(up_to(kMaxDeadlineMs));
  write.condition = *rc::gen::element(Condition::kAlways, Condition::kAbsent, Condition::kCurrent);
  write.after = any_hlc();
  write.request = maybe_id();
  request.asked = coin();
  write.expires_ms = static_cast<std::int64_t>(up_to(1 << 30));
  write.is_bulk = coin();
  return request;
}

WriteResult any_result() {
  WriteResult result;
  result.outcome = *rc::gen::element(Outcome::kApplied, Outcome::kNotApplied, Outcome::kUnknown);
  result.code = static_cast<absl::StatusCode>(up_to(16));
  result.message = coin() ? "ünable to read it" : "";
  if (coin()) result.dot = any_dot();
  result.hlc = any_hlc();
  result.acks = static_cast<std::uint32_t>(up_to(7));
  return result;
}

ScanChunkReply any_scan_reply() {
  ScanChunkReply reply{up_to(9), any_items(), any_clock(), false, any_hlc()};
  reply.more = !reply.items.empty() && coin();
  reply.state = static_cast<SnapshotState>(up_to(4));
  reply.snapshot = up_to(9);
  reply.withheld_bytes = up_to(9);
  reply.reserved = any_hlc();
  return reply;
}

SyncPage any_page() {
  SyncPage page;
  page.applied = any_clock();
  page.durable = any_clock();
  page.items = any_items();
  page.more = coin();
  page.full = coin();
  page.unnamed = any_clock();
  page.after = any_bytes();
  page.request = up_to(9);
  page.floor = any_hlc();
  page.unfit = coin();
  page.lost_data = coin();
  page.is_part = coin();
  if (coin()) page.snapshot = SnapshotPage{up_to(9), up_to(9)};
  page.needs_snapshot = coin();
  page.is_refused = coin();
  page.stable = any_clock();
  page.skipped = any_clock();
  if (!page.full || page.more) page.last = *rc::gen::nonEmpty(rc::gen::arbitrary<std::string>());
  return page;
}

RedisReply any_reply(int depth = 2) {
  RedisReply reply{static_cast<RedisReply::Kind>(1 + up_to(8)), any_bytes(),
                   *rc::gen::arbitrary<std::int64_t>()};
  for (std::uint64_t i = depth > 0 ? up_to(3) : 0; i > 0; --i)
    reply.items.push_back(any_reply(depth - 1));
  return reply;
}

Ack any_ack() {
  Ack ack{any_clock(), coin(), {}, coin(), {}, up_to(9)};
  for (std::uint64_t i = up_to(3); i > 0; --i)
    ack.lost.push_back({any_dot(), any_dot(), any_hlc()});
  if (coin()) ack.overwrites.push_back({any_dot(), any_clock()});
  return ack;
}

Ballot any_ballot() { return {up_to(9), up_to(9)}; }

std::string any_strict_key() {
  return storage::storage_key({PolicyKind::kStrict, "locks"}, "k" + any_bytes());
}

Version any_strict_version() {
  Version version = any_version();
  version.lineage = SharedLineage(Lineage{any_hlc(),
                                          {any_hlc(), any_hlc()},
                                          any_hlc(),
                                          {{any_id(), any_hlc(), -7, coin()}},
                                          any_hlc(),
                                          600,
                                          any_hlc(),
                                          any_hlc(),
                                          any_hlc()});
  return version;
}

StrictRequest any_strict_request() {
  KeyWrite write = any_forward_request().write;
  write.key = any_strict_key();
  write.adds = coin();
  const auto kind = static_cast<StrictOperation::Kind>(1 + up_to(2));
  return {{up_to(9), 50, WallMs{9}},
          {kind, write, coin(), {any_bytes(), any_bytes()}, any_bytes(), {up_to(9), 7}}};
}

StrictReply any_strict_reply() {
  StrictResult result{any_result(), any_strict_version(), any_reply(), {"n1", "n3"}, 1500};
  if (coin()) result.write.sum = 0;
  return {up_to(9), result};
}

MessageBody any_body(std::size_t kind) {
  const auto number = [] { return static_cast<std::uint32_t>(up_to(UINT32_MAX)); };
  switch (kind) {
    case 0:
      return any_delta();
    case 1:
      return any_ack();
    case 2:
      return ReadRequest{*rc::gen::arbitrary<std::uint64_t>(), any_key(), up_to(9),
                         coin() ? std::optional(up_to(9)) : std::nullopt};
    case 3:
      if (coin()) return ReadReply{up_to(9), {}, {}, any_hlc(), 0, true};
      return ReadReply{up_to(9), any_object(), any_clock(), any_hlc(), up_to(9)};
    case 4:
      return any_forward_request();
    case 5:
      return ForwardReply{up_to(9), coin(), any_result()};
    case 6:
      return ScanChunkRequest{up_to(9), any_bytes(), any_bytes(),
                              number(), number(),    static_cast<SnapshotUse>(up_to(5)),
                              up_to(9), any_clock(), up_to(9)};
    case 7:
      return any_scan_reply();
    case 8:
      return Probe{.applied = *rc::gen::arbitrary<std::uint64_t>(),
                   .durable = *rc::gen::arbitrary<std::uint64_t>(),
                   .is_fetching = coin(),
                   .lags_ms = std::vector<std::int64_t>(up_to(2), coin() ? -1 : 70'000)};
    case 9:
      if (coin())
        return SyncRequest{.applied = {},
                           .durable = {},
                           .after = "",
                           .only = any_clock(),
                           .extra_pages = 3,
                           .snapshot = SnapshotPage{up_to(9), up_to(9)},
                           .is_incomplete = coin(),
                           .keys = {storage::storage_key(storage::default_bucket(), "k")}};
      return SyncRequest{any_clock(), any_clock(), coin(), any_bytes(),
                         up_to(9),    coin(),      coin(), coin()};
    case 10:
      return any_page();
    case 11:
      return Repair{storage::storage_key(storage::default_bucket(), "k"), any_version(),
                    any_clock()};
    case 12:
      return WriteQuery{
          up_to(9), coin() ? std::optional(any_id()) : std::nullopt,
          coin() ? storage::storage_key(storage::default_bucket(), "k") : "", coin(),
          coin() ? std::optional(OrderQuestion{any_dot(), any_attempt()}) : std::nullopt};
    case 13:
      return WriteAnswer{
          up_to(9),
          coin(),
          any_hlc(),
          any_clock(),
          coin() ? std::optional(QueriedKey{any_object(), any_clock(), coin()}) : std::nullopt,
          coin() ? std::optional(AttemptOrder{coin() ? std::optional(any_hlc()) : std::nullopt,
                                              any_hlc(), coin()})
                 : std::nullopt};
    case 34:
      return Retraction{any_key(), any_dot(), any_hlc(), any_clock()};
    case 14:
      return ScrubRequest{up_to(9),
                          any_bytes(),
                          any_bytes(),
                          *rc::gen::arbitrary<std::uint64_t>(),
                          *rc::gen::arbitrary<std::uint64_t>(),
                          WallMs{*rc::gen::arbitrary<std::int64_t>()}};
    case 15:
      return ScrubReply{up_to(9), static_cast<ScrubVerdict>(1 + up_to(2)), any_items(),
                        any_bytes()};
    case 16:
      return CommandRequest{
          {up_to(9), 7},
          "redis0",
          {"SET", any_bytes(), any_bytes()},
          *rc::gen::element(Level::kOne, Level::kAll),
          any_clock(),
          *rc::gen::element(BucketLayout::kHashed, BucketLayout::kSingle, BucketLayout::kSlots),
          coin() ? "" : "grant",
          coin(),
          *rc::gen::element(Durability::kOs, Durability::kDisk),
          coin(),
          coin(),
          up_to(9),
          coin() ? std::optional(CommandRequest::Piece{up_to(9), coin()}) : std::nullopt,
          {up_to(9), number()}};
    case 17:
      return CommandReply{up_to(9), any_reply(), Dot{Actor{up_to(9)}, up_to(9)},
                          2,        any_clock(), number()};
    case 18:
      return VoteRequest{up_to(9), any_ballot(), any_bytes(), coin()};
    case 19:
      return VoteReply{up_to(9),     any_ballot(), coin(),      coin(),
                       any_ballot(), any_ballot(), any_bytes(), {{}, any_ballot()}};
    case 20:
      return TopologyNews{any_bytes()};
    case 22:
      return StrictPrepare{
          up_to(9), any_strict_key(), any_hlc(), any_hlc(), {any_id().name, any_id().name}};
    case 23:
      return StrictAccept{up_to(9), any_strict_key(), any_strict_version()};
    case 24:
      return StrictAnswer{
          up_to(9),  StrictVerdict::kSuperseded,
          any_hlc(), any_hlc(),
          coin(),    any_strict_version(),
          coin(),    {{any_id(), any_dot(), any_hlc(), 0, true, -7, any_id().name}}};
    case 25:
      return RecoveryRequest{up_to(9)};
    case 26:
      return RecoveryReply{up_to(9), any_hlc(), any_clock()};
    case 27:
      return any_strict_request();
    case 28:
      return any_strict_reply();
    case 29:
      return ProgressQuery{up_to(9), up_to(9), coin()};
    case 30:
      return Published{up_to(9), {any_bytes(), any_bytes()}, up_to(9), coin() ? "n2" : ""};
    case 33:
      return Statement{any_clock(), any_clock(), coin(),   coin(),
                       coin(),      coin(),      up_to(9), up_to(9)};
    case 32: {
      Group group{"", coin(), coin(), coin(), false, coin()};
      for (std::size_t left = up_to(3); left > 0; --left)
        add_write(group, std::get<Delta>(any_body(0)));
      if (coin()) group.predecessors = any_clock();
      return group;
    }
    case 31:
      return ElectionMessage{up_to(9), election::Objection{up_to(9), -1, any_bytes()}, any_clock()};
    case 37: {
      const Timeline first = timeline_after(0, 2, 1);
      const Timeline second = timeline_after(first, 0, 2);
      return TimelineStatus{
          {second, first, coin() ? second : 0, coin() ? first : 0, 5, 2, {{first, any_clock()}}},
          any_clock(),
          up_to(9),
          up_to(9),
          coin(),
          coin(),
          TimelineStatus::Health::kLowOnDisk,
          any_clock()};
    }
    case 36:
      return Receipt{any_clock(), std::vector<Actor>(up_to(2), Actor{7})};
    case 35:
      return FormatReport{coin() ? 2U : 3U};
    default:
      return MoveReport{{{Partition{3}, up_to(9), coin(), {1, 2}}, {Partition{4}, 1, true, {}}}};
  }
}

constexpr std::size_t kKinds = std::variant_size_v<MessageVariant>;

RC_GTEST_PROP(MessageCodec, EveryKindRoundTrips, ()) {
  const Partition partition{
      static_cast<std::uint16_t>(coin() ? up_to(2) : kMaxAllPartitions - 1 - up_to(2))};
  for (std::size_t kind = 0; kind < kKinds; ++kind) {
    const Message message{partition, any_body(kind), 1 + up_to(9), up_to(9)};
    RC_ASSERT(message.body.index() == kind);
    const std::string bytes = encode_message(message);
    const auto decoded = decode_message(bytes);
    RC_ASSERT(decoded.ok());
    RC_ASSERT(*decoded == message);
    RC_ASSERT(partition_of_message(bytes).value() == partition);
  }
}

RC_GTEST_PROP(MessageCodec, AGroupHoldsItsDeltas, ()) {
  Group group{"", coin(), coin(), coin()};
  std::vector<Delta> deltas;
  for (std::size_t left = up_to(4); left > 0; --left) {
    Delta& delta = deltas.emplace_back(std::get<Delta>(any_body(0)));
    delta.wants_durable = group.wants_durable;
    delta.answered = group.answered;
    delta.is_bulk = group.is_bulk;
    delta.has_next = false;
    add_write(group, delta);
  }
  RC_ASSERT(check_writes(group).ok());
  RC_ASSERT(deltas_in(group) == deltas);
  RC_PRE(!deltas.empty());
  group.writes.pop_back();
  RC_ASSERT(absl::IsInvalidArgument(check_writes(group)));
}

RC_GTEST_PROP(MessageCodec, CutShortOrChangedItIsRefusedOrReadAsSomethingValid, ()) {
  std::string bytes = encode_message({Partition{1}, any_body(up_to(kKinds - 1))});
  RC_PRE(!bytes.empty());
  if (coin())
    bytes.resize(up_to(bytes.size() - 1));
  else
    bytes[up_to(bytes.size() - 1)] = static_cast<char>(up_to(255));
  const auto decoded = decode_message(bytes);
  if (decoded.ok())
    RC_ASSERT(decode_message(encode_message(*decoded)).value() == *decoded);
  else
    RC_ASSERT(decoded.status().code() == absl::StatusCode::kInvalidArgument);
}

// ---- Bundles ----------------------------------------------------------------------------------------------------------

// Mostly of the kinds that a bundle holds.
Message any_frequent_message() {
  Message message{
      Partition{static_cast<std::uint16_t>(up_to(300))}, {}, 1 + up_to(9) / 9, up_to(9)};
  message.body = any_body(
      *rc::gen::element(MessageVariant(Group{}).index(), MessageVariant(Ack{}).index(),
                        MessageVariant(ReadRequest{}).index(), MessageVariant(ReadReply{}).index(),
                        std::size_t{up_to(kKinds - 1)}));
  if (auto* ack = std::get_if<Ack>(&message.body); ack != nullptr && coin())
    *ack = {ack->dots, ack->durable, {}, ack->is_repeated, {}, ack->promised};
  return message;
}

std::string frames_of(const std::vector<Message>& messages) {
  FrameBuilder builder;
  for (const Message& message : messages) {
    if (std::string entry; encode_bundle_entry(message, entry))
      builder.add_entry(entry, message.version);
    else
      builder.add_message(encode_message(message));
  }
  return builder.frames();
}

RC_GTEST_PROP(BundleCodec, MessagesArriveUnchangedAndInOrder, ()) {
  std::vector<Message> sent(up_to(12));
  for (Message& message : sent) message = any_frequent_message();
  const std::string frames = frames_of(sent);
  std::vector<Message> received;
  const auto add = [&](Message&& message, std::size_t) { received.push_back(std::move(message)); };
  std::string_view left = frames;
  while (const auto frame = take_frame(left)) RC_ASSERT(decode_frame(frame->bytes, add).ok());
  RC_ASSERT(left.empty());
  RC_ASSERT(received == sent);
}

RC_GTEST_PROP(BundleCodec, ItAcceptsOnlyWhatAPeerMessageMayHold, ()) {
  std::string bytes = frames_of({any_frequent_message()}).substr(kFrameHead);
  RC_PRE(bytes.starts_with('\0'));
  if (coin())
    bytes.resize(1 + up_to(bytes.size() - 1));
  else
    bytes[1 + up_to(bytes.size() - 2)] = static_cast<char>(up_to(255));
  const absl::Status status = decode_frame(bytes, [](Message&& message, std::size_t) {
    RC_ASSERT(decode_message(encode_message(message)).value() == message);
  });
  RC_ASSERT(status.ok() || absl::IsInvalidArgument(status));
}

TEST(BundleCodec, TheAcknowledgementsOfManyPartitionsShareFramesOfBoundedSize) {
  const auto count_frames = [](std::uint16_t acks) {
    std::vector<Message> messages;
    messages.reserve(acks);
    for (std::uint16_t i = 0; i < acks; ++i)
      messages.push_back({Partition{i}, Ack{Clock{Dot{Actor{1}, 1}}}});
    const std::string frames = frames_of(messages);
    int count = 0;
    for (std::string_view left = frames; take_frame(left).has_value();) ++count;
    return count;
  };
  EXPECT_EQ(count_frames(64), 1);
  EXPECT_EQ(count_frames(5000), 2);
}

// ---- What is refused --------------------------------------------------------------------------------------------------

const Dot kDot{Actor{0xa}, 7};
const std::string kKey = storage::storage_key(storage::default_bucket(), "k");

// The message of `body` with one thing made wrong.
template <typename Body, typename Spoil>
std::string spoilt(Body body, Spoil spoil) {
  Record record;
  KV_CHECK(record.ParseFromString(encode_message({Partition{3}, std::move(body)})), "encoded");
  spoil(record);
  return record.SerializeAsString();
}

std::string refusal(const std::string& bytes) {
  const auto decoded = decode_message(bytes);
  if (decoded.ok()) return "accepted";
  EXPECT_EQ(decoded.status().code(), absl::StatusCode::kInvalidArgument);
  return std::string(decoded.status().message());
}

template <typename Body, typename Spoil>
std::string refusal_of(Body body, Spoil spoil) {
  EXPECT_EQ(refusal(spoilt(body, [](Record&) {})), "accepted") << "refused before it was spoilt";
  return refusal(spoilt(body, spoil));
}

const std::string kBadKey = "key: no policy, no bucket or a size out of range";

TEST(MessageCodec, RefusesKeysOutOfBounds) {
  const auto with_key = [](const std::string& key) {
    return refusal_of(ReadRequest{1, kKey},
                      [&](Record& r) { r.mutable_read_request()->set_key(key); });
  };
  EXPECT_EQ(with_key("no separator"), kBadKey);
  EXPECT_EQ(with_key(std::string("l\0k", 3)), kBadKey);
  EXPECT_EQ(with_key(""), kBadKey);
  EXPECT_EQ(with_key(storage::storage_key({PolicyKind::kLww, std::string(kMaxBucketBytes + 1, 'b')},
                                          "k")),
            kBadKey);
  EXPECT_EQ(with_key(storage::storage_key(storage::default_bucket(), "")), kBadKey);
  EXPECT_EQ(
      with_key(storage::storage_key(storage::default_bucket(), std::string(kMaxKeyBytes + 1, 'k'))),
      kBadKey);
  EXPECT_EQ(
      with_key(storage::storage_key(storage::default_bucket(), std::string(kMaxKeyBytes, 'k'))),
      "accepted");
  EXPECT_EQ(with_key(std::string("lb\0\0", 4)), "accepted") << "the user's key may hold zero bytes";
}

TEST(MessageCodec, ChecksTheKeysOfEveryKind) {
  const Delta delta{kKey, {kDot, Hlc{1}, "v"}, Clock{kDot}, false};
  EXPECT_EQ(refusal_of(delta, [](Record& r) { r.mutable_delta()->set_key("k"); }), kBadKey);
  EXPECT_EQ(refusal_of(ForwardRequest{{1, 5}, {.key = kKey, .value = "v"}},
                       [](Record& r) { r.mutable_forward_request()->set_key("k"); }),
            kBadKey);
  EXPECT_EQ(refusal_of(ScanChunkReply{1, {{kKey, {}, {}}}, {}, false, Hlc{}},
                       [](Record& r) { r.mutable_scan_reply()->mutable_items(0)->set_key("k"); }),
            kBadKey);
  EXPECT_EQ(refusal_of(SyncPage{{}, {}, {{kKey, {}, {}}}, false, false, {}, "", "", 0, Hlc{}},
                       [](Record& r) { r.mutable_sync_page()->mutable_items(0)->set_key("k"); }),
            kBadKey);
}

TEST(MessageCodec, RefusesDeltasThatCouldNotHaveBeenIssued) {
  const Delta delta{kKey, {kDot, Hlc{1}, "v"}, Clock{{Actor{0xa}, 3}, kDot}, false};
  EXPECT_EQ(
      refusal_of(delta, [](Record& r) { r.mutable_delta()->mutable_context()->clear_dots(); }),
      "delta: context lacks its own dot");
  EXPECT_EQ(refusal_of(delta, [](Record& r) { r.mutable_delta()->clear_context(); }),
            "delta: context lacks its own dot");
  EXPECT_EQ(
      refusal_of(delta, [](Record& r) { r.mutable_delta()->mutable_version()->set_counter(0); }),
      "version: counter out of range");
  EXPECT_EQ(refusal_of(delta,
                       [](Record& r) {
                         r.mutable_delta()->mutable_version()->set_counter(kMaxCounter + 1);
                       }),
            "version: counter out of range");
  EXPECT_EQ(
      refusal_of(delta, [](Record& r) { r.mutable_delta()->mutable_version()->set_actor(0); }),
      "version: no actor");
  EXPECT_EQ(
      refusal_of(delta,
                 [](Record& r) { r.mutable_delta()->mutable_version()->set_hlc(kMaxHlc.bits); }),
      "version: time out of range");
  EXPECT_EQ(refusal_of(delta, [](Record& r) { r.mutable_delta()->clear_version(); }),
            "version: no actor");
}

// Released nodes send and expect exactly these words.
TEST(MessageCodec, ElectionsAndPublicationsTravelAsTheCommandsOfReleasedNodes) {
  using Reason = election::Resignation::Reason;
  using Words = std::vector<std::string>;
  const auto said = [](election::Body body) {
    return ElectionMessage{7, std::move(body), Clock{kDot}};
  };
  const std::vector<std::pair<MessageBody, Words>> cases = {
      {said(election::Announcement{-1}), {"home", "-1"}},
      {said(election::Candidacy{3, 2, true}), {"home: may I", "3", "2", "1"}},
      {said(election::Consent{3, true}), {"home: yes", "3", "1"}},
      {said(election::Objection{3, 2, "n1"}), {"home: no", "3", "2", "n1"}},
      {said(election::Resignation{Reason::kStopping}), {"home: no more", "1"}},
      {said(election::Resignation{Reason::kLowDisk, "n2"}), {"home: no more", "2", "n2"}},
      {said(election::Check{}), {"home: are you"}},
      {said(election::Offer{3, 7}), {"home: offer", "3", "7"}},
      {said(election::Offer{~0ULL, ~0ULL}), {"home: offer", "-1", "-1"}},
      {said(election::Acceptance{3}), {"home: accept", "3"}},
      {said(election::Acceptance{~0ULL}), {"home: accept", "-1"}},
      {said(election::Claim{4, true}), {"home: claim", "4", "1"}},
      {said(election::Promise{4, 5, election::Promise::Verdict::kTooLow, false, true, true}),
       {"home: promise", "4", "5", "2", "0", "1", "1"}},
      {Published{7, {"news", "text"}}, {"publish", "news", "text"}},
      {ProgressQuery{7, 5, true}, {"is it under way", ""}}};
  for (const auto& [body, words] : cases) {
    const Message message{Partition{1}, body};
    Record record;
    ASSERT_TRUE(record.ParseFromString(encode_message(message)));
    const auto& args = record.command_request().args();
    EXPECT_EQ(Words(args.begin(), args.end()), words);
    EXPECT_TRUE(decode_message(record.SerializeAsString()).value() == message) << words.front();
  }

  Record shorter;  // as a released node consents
  ASSERT_TRUE(
      shorter.ParseFromString(encode_message({Partition{1}, said(election::Consent{3, true})})));
  shorter.mutable_command_request()->mutable_args()->RemoveLast();
  EXPECT_TRUE(std::get<ElectionMessage>(decode_message(shorter.SerializeAsString()).value().body) ==
              said(election::Consent{3, false}));
}

TEST(MessageCodec, RefusesForwardsOutOfBounds) {
  const ForwardRequest request{{1, 5},
                               {.key = kKey, .value = "v", .token = Token{Clock{kDot}, Hlc{9}}}};
  const auto spoil = [&](auto change) {
    return refusal_of(request, [&](Record& r) { change(*r.mutable_forward_request()); });
  };
  const std::string content = "forward: neither a value nor a tombstone, or both";
  EXPECT_EQ(spoil([](auto& f) { f.clear_value(); }), content);
  EXPECT_EQ(spoil([](auto& f) { f.set_marker(true); }), content);
  EXPECT_EQ(spoil([](auto& f) { f.set_level(0); }), "enumerator out of range");
  EXPECT_EQ(spoil([](auto& f) { f.set_level(5); }), "enumerator out of range");
  EXPECT_EQ(spoil([](auto& f) { f.set_durability(3); }), "enumerator out of range");
  EXPECT_EQ(spoil([](auto& f) { f.set_timeout_ms(kMaxDeadlineMs + 1); }),
            "forward: timeout out of range");
  EXPECT_EQ(spoil([](auto& f) { f.set_token_hlc(kMaxHlc.bits); }), "time out of range");
  EXPECT_EQ(spoil([](auto& f) { f.set_value(std::string(kMaxValueBytes + 1, 'v')); }),
            "value: too large");
  EXPECT_EQ(spoil([](auto& f) { f.set_value(std::string(kMaxValueBytes, 'v')); }), "accepted");
}

TEST(MessageCodec, RefusesRepliesThatSayNothingThatIsSo) {
  const ForwardReply reply{
      1, true, {Outcome::kApplied, absl::StatusCode::kOk, "", kDot, Hlc{1}, 2}};
  const auto spoil = [&](auto change) {
    return refusal_of(reply, [&](Record& r) { change(*r.mutable_forward_reply()); });
  };
  EXPECT_EQ(spoil([](auto& f) { f.set_status(17); }), "status out of range");
  EXPECT_EQ(spoil([](auto& f) { f.set_outcome(0); }), "enumerator out of range");
  EXPECT_EQ(spoil([](auto& f) { f.set_outcome(4); }), "enumerator out of range");
  EXPECT_EQ(spoil([](auto& f) { f.set_actor(0); }), "dot out of range");
  EXPECT_EQ(spoil([](auto& f) { f.set_counter(kMaxCounter + 1); }), "dot out of range");
  EXPECT_EQ(spoil([](auto& f) { f.set_hlc(kMaxHlc.bits); }), "time out of range");

  EXPECT_EQ(refusal_of(ScanChunkReply{1, {}, {}, false, Hlc{}},
                       [](Record& r) { r.mutable_scan_reply()->set_more(true); }),
            "scan: cut short without an item");
  const SyncPage last{{}, {}, {}, false, true, {}, "a", "", 0, Hlc{}};
  EXPECT_EQ(refusal_of(last, [](Record& r) { r.mutable_sync_page()->set_last("b"); }),
            "sync: the last page ends at the end");
  EXPECT_EQ(refusal_of(last, [](Record& r) { r.mutable_sync_page()->set_more(true); }),
            "sync: the last page ends at the end");
}

TEST(MessageCodec, RefusesWhatNoRegionSays) {
  EXPECT_EQ(refusal_of(Probe{1, 2}, [](Record& r) { r.mutable_probe()->add_lags_ms(-2); }),
            "probe: a lag is out of range");
  const SyncRequest part{.applied = {}, .durable = {}, .after = "", .only = Clock{kDot}};
  EXPECT_EQ(refusal_of(part, [](Record& r) { r.mutable_sync_request()->set_full(true); }),
            "sync: a full transfer names no dots");
}

TEST(MessageCodec, RefusesRequestsOfNoWrite) {
  SyncPage page;
  page.items.push_back({kKey, {}, Clock{kDot}, {{{1, 2}, kDot, Hlc{3}, 0}}});
  const auto spoil = [&](auto change) {
    return refusal_of(page, [&](Record& r) {
      change(*r.mutable_sync_page()->mutable_items(0)->mutable_requests(0));
    });
  };
  EXPECT_EQ(spoil([](auto& request) { request.set_actor(0); }), "request: no actor");
  EXPECT_EQ(spoil([](auto& request) { request.set_counter(0); }), "request: counter out of range");
  EXPECT_EQ(spoil([](auto& request) { request.set_hlc(kMaxHlc.bits); }),
            "request: time out of range");
}

TEST(MessageCodec, AWriteWithoutARequestIdTakesNoByteMore) {
  Delta delta{kKey, {kDot, Hlc{1}, "v"}, Clock{kDot}, false};
  const std::size_t plain = encode_message({Partition{1}, delta}).size();
  Record record;
  ASSERT_TRUE(record.ParseFromString(encode_message({Partition{1}, delta})));
  EXPECT_FALSE(record.delta().has_request_id());
  delta.request = RequestId{1, 2};
  EXPECT_EQ(encode_message({Partition{1}, delta}).size(), plain + 20);
}

TEST(MessageCodec, RefusesUnknownKindsAndPartitionsOutOfRange) {
  Record record;
  record.set_partition(1);
  EXPECT_EQ(refusal(record.SerializeAsString()),
            "message of a kind that this release does not know");
  EXPECT_EQ(refusal(""), "message of a kind that this release does not know");
  EXPECT_EQ(refusal("\x08"), "not a peer message");
  EXPECT_EQ(refusal_of(Probe{1, 2}, [](Record& r) { r.set_partition(kMaxAllPartitions); }),
            "partition out of range");
  const std::string last =
      spoilt(Probe{1, 2}, [](Record& r) { r.set_partition(kMaxAllPartitions - 1); });
  EXPECT_EQ(partition_of_message(last).value(), Partition{kMaxAllPartitions - 1});
  for (const std::uint32_t partition :
       {static_cast<std::uint32_t>(kMaxAllPartitions), UINT32_MAX}) {
    const std::string bytes = spoilt(Probe{1, 2}, [&](Record& r) { r.set_partition(partition); });
    EXPECT_EQ(partition_of_message(bytes).status().code(), absl::StatusCode::kInvalidArgument);
  }
  EXPECT_FALSE(partition_of_message("\x08").ok()) << "cut off in the middle of the number";
}

}  // namespace
}  // namespace kv::message_codec_test
