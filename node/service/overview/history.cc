#include "node/service/overview/history.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

using Counts = google::protobuf::RepeatedField<std::uint64_t>;

// `sign`: 1 or -1.
void add_counts(const Counts& more, std::uint64_t sign, Counts* to) {
  if (to->size() < more.size()) to->Resize(more.size(), 0);
  for (int i = 0; i < more.size(); ++i) to->Set(i, to->Get(i) + sign * more.Get(i));
}

void add_signed(const v1::Activity& more, std::uint64_t sign, v1::Activity* to) {
  add_counts(more.reads(), sign, to->mutable_reads());
  add_counts(more.writes(), sign, to->mutable_writes());
  add_counts(more.redis(), sign, to->mutable_redis());
  add_counts(more.batched(), sign, to->mutable_batched());
}

}  // namespace

void add(const v1::Activity& more, v1::Activity* to) { add_signed(more, 1, to); }

RequestHistory::RequestHistory(std::function<v1::Activity()> count)
    : count_(std::move(count)), thread_([this] { run(); }) {}

RequestHistory::~RequestHistory() {
  {
    const MutexLock lock(mutex_);
    is_ending_ = true;
  }
  ends_.notify_all();
  thread_.join();
}

void RequestHistory::run() {
  v1::Activity before = count_();
  std::int64_t began_ms = wall_now().ms / kSpanMs * kSpanMs;
  MutexLock lock(mutex_);
  const auto left = [&] {  // the clock may be set meanwhile
    return std::chrono::milliseconds(std::min(began_ms + kSpanMs - wall_now().ms, kSpanMs));
  };
  while (!ends_.wait_for(lock.native(), left(), [this] {
    mutex_.assert_held();
    return is_ending_;
  })) {
    v1::Activity now = count_();
    v1::Activity span;
    span.set_began_ms(began_ms);
    add_signed(now, 1, &span);
    add_signed(before, -1, &span);
    spans_.push_back(std::move(span));
    if (spans_.size() > kSpans) spans_.pop_front();
    before = std::move(now);
    began_ms = wall_now().ms / kSpanMs * kSpanMs;
  }
}

void RequestHistory::fill(google::protobuf::RepeatedPtrField<v1::Activity>* out) const {
  const MutexLock lock(mutex_);
  for (const v1::Activity& span : spans_) *out->Add() = span;
}

}  // namespace kv
