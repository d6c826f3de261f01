#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/v1/record.pb.h"
#include "node/base/sealed.h"
#include "node/causality/clock_codec.h"
#include "node/causality/scratch.h"
#include "node/storage/timeline.h"

namespace kv::storage {
namespace {

bool is_valid_timeline(Timeline timeline) {
  constexpr Timeline kLimit = Timeline{1} << 62U;
  const unsigned owner = owner_seat(timeline);
  const unsigned partner = partner_seat(timeline);
  return timeline == 0 ||
         (timeline < kLimit && owner < kSeats && partner < kSeats && owner != partner);
}

absl::Status damaged_timeline(absl::string_view why) {
  return absl::DataLossError(absl::StrCat("timeline record: ", why));
}

}  // namespace

void timeline_to_record(const TimelineState& state, v1::TimelineStateRecord* out) {
  out->set_current(state.current);
  out->set_opened(state.opened);
  out->set_proposed(state.proposed);
  out->set_merge_below(state.merge_below);
  out->set_unheard(state.unheard);
  out->set_doubted(state.doubted);
  for (const auto& [timeline, dots] : state.rollbacks) {
    auto* const rollback = out->add_rollbacks();
    rollback->set_timeline(timeline);
    encode_clock(dots, rollback->mutable_dots());
  }
}

absl::StatusOr<TimelineState> timeline_from_record(const v1::TimelineStateRecord& record) {
  TimelineState state{record.current(),     record.opened(),  record.proposed(),
                      record.merge_below(), record.unheard(), record.doubted()};
  for (const Timeline each : {state.current, state.opened, state.proposed, state.merge_below})
    if (!is_valid_timeline(each)) return absl::InvalidArgumentError("timeline out of range");
  if (state.opened > state.current)
    return absl::InvalidArgumentError("a timeline was opened before it was entered");
  if ((state.unheard | state.doubted) >= seat_bit(kSeats))
    return absl::InvalidArgumentError("seat out of range");
  if (static_cast<std::size_t>(record.rollbacks_size()) > kMaxRememberedRollbacks)
    return absl::InvalidArgumentError("too many rollbacks");
  for (const auto& rollback : record.rollbacks()) {
    auto dots = decode_clock(rollback.dots());
    if (!dots.ok()) return dots.status();
    state.rollbacks[rollback.timeline()] = *std::move(dots);
  }
  return state;
}

std::string encode_timeline(const TimelineRecord& record) {
  Scratch<v1::TimelineRecord> out;
  timeline_to_record(record.state, out->mutable_state());
  out->set_members(record.members);
  out->set_actor(record.actor.id);
  if (record.before_tail.has_value()) encode_clock(*record.before_tail, out->mutable_kept());
  return out.sealed();
}

absl::StatusOr<TimelineRecord> decode_timeline(std::string_view bytes) {
  const auto body = unseal(bytes);
  if (!body.ok()) return damaged_timeline(body.status().message());
  Scratch<v1::TimelineRecord> in;
  if (!in.parse(*body)) return damaged_timeline("cannot be parsed");
  auto state = timeline_from_record(in->state());
  if (!state.ok()) return damaged_timeline(state.status().message());
  auto kept = decode_clock(in->kept());
  if (!kept.ok()) return damaged_timeline(kept.status().message());
  TimelineRecord record{*std::move(state), in->members(), Actor{in->actor()}};
  if (in->has_kept()) record.before_tail = *std::move(kept);
  return record;
}

}  // namespace kv::storage
