#include "node/messages/bundle_codec.h"

#include <algorithm>
#include <cstring>
#include <initializer_list>
#include <utility>

#include "node/base/bytes.h"
#include "node/base/limits.h"
#include "node/messages/frames.h"
#include "node/messages/group_codec.h"
#include "node/messages/message_codec.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

constexpr char kBundleStart = '\0';
// A bundle takes no further entry beyond this size, so no frame is much larger than its largest message.
constexpr std::size_t kFullBundleBytes = 64 << 10;

enum class EntryKind : std::uint8_t { kGroup = 1, kAck = 2, kReadRequest = 3, kSameReply = 4 };

void append_head(std::string& out, EntryKind kind, const Message& message) {
  out.push_back(static_cast<char>(kind));
  append_varint(out, message.partition.value);
  append_varint(out, message.timeline);
}

// The first flag is the lowest bit.
void append_flags(std::string& out, std::initializer_list<bool> flags) {
  unsigned bits = 0;
  unsigned bit = 0;
  for (const bool flag : flags) bits |= (flag ? 1U : 0U) << bit++;
  out.push_back(static_cast<char>(bits));
}

void append_runs(std::string& out, const Clock& clock) {
  append_varint(out, clock.runs().size());
  for (const Clock::Run& run : clock.runs()) {
    append_fixed64(out, run.actor.id);
    append_varint(out, run.first);
    append_varint(out, run.last - run.first);
  }
}

// Decodes the entries of one bundle.
class EntryReader {
 public:
  explicit EntryReader(std::string_view bundle) : in_(bundle.substr(1)), version_(in_.varint()) {}

  std::size_t left() const { return in_.left(); }
  // Returns why the bundle is invalid so far, or "".
  std::string_view fault() const {
    return in_.ok() ? std::string_view(fault_) : "bundle: cut short";
  }

  void read(Message& message) {
    const auto kind = static_cast<EntryKind>(in_.byte());
    const std::uint64_t partition = in_.varint();
    require(partition < kMaxAllPartitions, "partition out of range");
    message.partition = Partition{static_cast<std::uint16_t>(partition)};
    message.timeline = in_.varint();
    message.version = std::max<std::uint64_t>(version_, 1);
    switch (kind) {
      case EntryKind::kGroup:
        return read(message.body.emplace<Group>());
      case EntryKind::kAck:
        return read(message.body.emplace<Ack>());
      case EntryKind::kReadRequest:
        return read(message.body.emplace<ReadRequest>());
      case EntryKind::kSameReply:
        return read(message.body.emplace<ReadReply>());
    }
    require(false, "bundle: an entry of a kind that this release does not know");
  }

 private:
  void read(Group& group) {
    flags_ = in_.byte();
    group.wants_durable = next_flag();
    group.answered = next_flag();
    group.is_bulk = next_flag();
    group.has_next = next_flag();
    group.to_pass_on = next_flag();
    group.writes = in_.sized();
    if (next_flag()) read(group.predecessors.emplace());
    if (const absl::Status checked = check_writes(group); !checked.ok())
      require(false, std::string(checked.message()));
  }

  void read(Ack& ack) {
    flags_ = in_.byte();
    ack.durable = next_flag();
    ack.is_repeated = next_flag();
    ack.promised = in_.varint();
    read(ack.dots);
  }

  void read(ReadRequest& request) {
    flags_ = in_.byte();
    request.request = in_.fixed64();
    request.key = in_.sized();
    request.withhold_above = in_.varint();
    if (next_flag()) request.state = in_.fixed64();
    require(storage::is_storage_key(request.key),
            "key: no policy, no bucket or a size out of range");
  }

  void read(ReadReply& reply) {
    reply.is_same = true;
    reply.request = in_.fixed64();
    reply.floor = Hlc{in_.fixed64()};
    require(reply.floor < kMaxHlc, "time out of range");
  }

  void read(Clock& clock) {
    Clock::Run previous;
    for (std::uint64_t left = in_.varint(); left > 0; --left) {
      Clock::Run run{Actor{in_.fixed64()}, in_.varint()};
      const std::uint64_t further = in_.varint();
      const bool ascends = previous.actor < run.actor ||
                           (previous.actor == run.actor && previous.last + 1 < run.first);
      if (run.actor.id == 0 || !ascends || run.first == 0 || run.first > kMaxCounter ||
          further > kMaxCounter - run.first)
        return require(false, "clock: runs out of order or out of range");
      run.last = run.first + further;
      clock.append(run);
      previous = run;
    }
  }

  bool next_flag() { return (std::exchange(flags_, flags_ >> 1U) & 1U) != 0; }

  void require(bool holds, std::string_view what) {
    if (!holds && fault_.empty()) fault_ = what;
  }

  ByteReader in_;
  const std::uint64_t version_;
  unsigned flags_ = 0;
  std::string fault_;
};

}  // namespace

bool encode_bundle_entry(const Message& message, std::string& entry) {
  entry.clear();
  if (const auto* group = std::get_if<Group>(&message.body)) {
    append_head(entry, EntryKind::kGroup, message);
    append_flags(entry, {group->wants_durable, group->answered, group->is_bulk, group->has_next,
                         group->to_pass_on, group->predecessors.has_value()});
    append_sized(entry, group->writes);
    if (group->predecessors.has_value()) append_runs(entry, *group->predecessors);
  } else if (const auto* ack = std::get_if<Ack>(&message.body)) {
    if (!ack->lost.empty() || !ack->overwrites.empty()) return false;
    append_head(entry, EntryKind::kAck, message);
    append_flags(entry, {ack->durable, ack->is_repeated});
    append_varint(entry, ack->promised);
    append_runs(entry, ack->dots);
  } else if (const auto* request = std::get_if<ReadRequest>(&message.body)) {
    append_head(entry, EntryKind::kReadRequest, message);
    append_flags(entry, {request->state.has_value()});
    append_fixed64(entry, request->request);
    append_sized(entry, request->key);
    append_varint(entry, request->withhold_above);
    if (request->state.has_value()) append_fixed64(entry, *request->state);
  } else if (const auto* reply = std::get_if<ReadReply>(&message.body)) {
    if (!reply->is_same) return false;
    append_head(entry, EntryKind::kSameReply, message);
    append_fixed64(entry, reply->request);
    append_fixed64(entry, reply->floor.bits);
  }
  return !entry.empty();
}

void FrameBuilder::add_message(std::string_view encoded) {
  append_frame(frames_, encoded);
  bundle_at_ = std::string::npos;
}

void FrameBuilder::add_entry(std::string_view entry, std::uint64_t version) {
  if (bundle_at_ == std::string::npos || version != version_ ||
      frames_.size() - bundle_at_ + entry.size() > kFullBundleBytes) {
    bundle_at_ = frames_.size();
    version_ = version;
    append_frame(frames_, {&kBundleStart, 1});
    append_varint(frames_, version);
  }
  frames_.append(entry);
  const auto length = static_cast<std::uint32_t>(frames_.size() - bundle_at_ - kFrameHead);
  std::memcpy(&frames_[bundle_at_], &length, kFrameHead);
}

void FrameBuilder::clear() {
  frames_.clear();
  bundle_at_ = std::string::npos;
}

absl::Status decode_frame(std::string_view bytes,
                          absl::FunctionRef<void(Message&&, std::size_t)> receive) {
  if (!bytes.starts_with(kBundleStart)) {
    auto message = decode_message(bytes);
    if (!message.ok()) return message.status();
    receive(*std::move(message), bytes.size());
    return absl::OkStatus();
  }
  EntryReader entries(bytes);
  while (entries.left() > 0) {
    const std::size_t before = entries.left();
    Message message;
    entries.read(message);
    if (!entries.fault().empty()) break;
    receive(std::move(message), before - entries.left());
  }
  if (entries.fault().empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(std::string(entries.fault()));
}

}  // namespace kv
