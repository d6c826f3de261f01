#include "node/service/buckets/bucket_deleter.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/runtime/log/log.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

constexpr std::int64_t kDeleterPauseMs = 10;
constexpr std::int64_t kDeleterRetryMs = 1000;
constexpr std::int64_t kDeleterRequestMs = 5000;
// Clients stop waiting after this long without progress here. It is more than any write's deadline.
constexpr std::int64_t kDeletionStalledMs = 75'000;
// A client may ask for the number of keys for this long after the end.
constexpr std::int64_t kEndedDeletionKeptMs = 10'000;

Instant catalog_deadline() { return after_ms(monotonic_now(), kDeleterRequestMs); }

// Returns the members, apart from those that were given up as lost. The oldest comes first.
std::vector<std::string> living_members(const Ring& ring) {
  std::vector<Member> members = Ring(ring).topology().members;
  std::ranges::stable_sort(members, {}, &Member::since);
  std::vector<std::string> ids;
  for (const Member& member : members)
    if (!member.is_lost) ids.push_back(member.id);
  return ids;
}

std::vector<std::string> unconfirmed_members(const Ring& ring, const CatalogEntry& entry) {
  std::vector<std::string> members = living_members(ring);
  std::erase_if(members, [&](const std::string& id) {
    return std::ranges::all_of(
        entry.deletions(), [&](const auto& each) { return each.second.confirmed.contains(id); });
  });
  return members;
}

}  // namespace

BucketDeleter::BucketDeleter(const Shards& shards, const Ring& ring, NodeIndex self,
                             const Buckets& buckets, WritesInFlight& writes)
    : shards_(shards),
      ring_(ring),
      self_(ring.node_id(self)),
      buckets_(buckets),
      catalog_(shards, ring),
      writes_(writes) {
  ticker_.start(
      {std::chrono::milliseconds(kDeleterRetryMs), std::chrono::milliseconds(kDeleterPauseMs)},
      [this] { tick(); });
}

// ---- Clients ------------------------------------------------------------------------------------

void BucketDeleter::start(const v1::DeleteBucketRequest& request, Instant deadline, Done done) {
  const std::string& name = request.name();
  absl::Status valid = buckets_.check_droppable(name);
  valid.Update(check_format(ring_, kKeyGroupsFormat, "deleting a bucket with its keys"));
  if (!valid.ok()) return done({}, not_applied(valid));
  if (request.deletion() != 0) return await(name, request.deletion(), deadline, std::move(done));
  // This node must not confirm another call's deletion while this call may still write its own.
  const auto marked = writes_.track<std::uint64_t>(
      deadline, [=, this](std::uint64_t id, const v1::Failure& failure) {
        if (failure.code() != 0) return done({}, failure);
        if (id != 0) return await(name, id, deadline, done);
        // The name may have a proposal that was abandoned, or the mark of DropBucket.
        buckets_.drop(name, deadline,
                      [done](const v1::DropBucketResponse& dropped, const v1::Failure& failed) {
                        v1::DeleteBucketResponse response;
                        response.set_name_is_free(dropped.name_is_free());
                        response.set_waiting(dropped.waiting());
                        done(std::move(response), failed);
                      });
      });
  mark_deleted(name, deadline).start([marked](const ValueOrFailure<std::uint64_t>& id) {
    marked(id.value, id.failure);
  });
}

Task<ValueOrFailure<std::uint64_t>> BucketDeleter::mark_deleted(std::string name,
                                                                Instant deadline) const {
  const ClientReadReply seen = co_await catalog_.read(name, Level::kQuorum, deadline);
  if (!is_ok(seen)) co_return {.failure = to_failure(seen)};
  const CatalogEntry entry(seen.items.at(0));
  if (!entry.deletions().empty()) co_return {entry.deletions().begin()->first};
  if (!entry.has_definition_or_proposal() && !entry.has_drop_mark())
    co_return {.failure = not_applied(no_such_bucket(name))};
  if (!entry.bucket().has_value()) co_return {0};
  const v1::Failure kept = co_await buckets_.remove_limit(name, deadline);
  if (kept.code() != 0) co_return {.failure = kept};
  const std::string deletion = encode_deletion(entry.id(), *entry.bucket(), self_);
  const WriteResult marked =
      co_await catalog_.write(name, deletion, seen.items.at(0).token, deadline);
  if (!is_ok(marked)) co_return {.failure = to_failure(marked, "")};
  co_return {entry.id()};
}

void BucketDeleter::await(const std::string& name, std::uint64_t id, Instant deadline, Done done) {
  {
    const MutexLock lock(mutex_);
    // The rest of the time is for the answer's way to a distant client.
    const Instant now = monotonic_now();
    job_for(name, id).waiters.push_back(
        {now, after_us(now, elapsed_us(now, deadline) / 3 * 2), std::move(done)});
  }
  ticker_.poke();
  answer_waiters();  // The ticker may have stopped.
}

// Only a turn that began after the client came can say that waiting is of no use.
void BucketDeleter::answer_waiters() {
  std::vector<std::pair<Done, v1::DeleteBucketResponse>> answers;
  MutexLock lock(mutex_);
  const Instant now = monotonic_now();
  const Instant next_look = is_stopped_ ? kNever : after_ms(now, 2 * kDeleterPauseMs);
  for (auto& each : jobs_) {
    Job& job = each.second;
    std::erase_if(job.waiters, [&](Waiter& waiter) {
      const bool is_new = waiter.since <= job.last_began;
      const bool has_ended = is_new && job.last.kind == Turn::kEnded;
      const bool is_blocked = is_new && (job.last.kind == Turn::kBlocked ||
                                         after_ms(job.progress.last_at, kDeletionStalledMs) < now);
      if (!has_ended && !is_blocked && next_look < waiter.deadline) return false;
      v1::DeleteBucketResponse response;
      response.set_name_is_free(has_ended);
      response.set_in_progress(!has_ended && !is_blocked);
      response.set_deletion(job.id);
      response.set_keys_deleted(job.progress.keys);
      if (!has_ended)
        response.set_waiting(
            absl::StrCat("a bucket \"", job.name,
                         "\" was dropped, and its name is free once every node has confirmed; now ",
                         job.last.why));
      answers.emplace_back(std::move(waiter.done), std::move(response));
      return true;
    });
  }
  lock.unlock();
  for (auto& [done, response] : answers) done(std::move(response), {});
}

void BucketDeleter::stop() {
  ticker_.stop();
  {
    const MutexLock lock(mutex_);
    is_stopped_ = true;
    for (auto& [key, job] : jobs_) job.progress.is_cancelled = true;
  }
  answer_waiters();
}

// ---- Scheduling ---------------------------------------------------------------------------------

// The job is then due.
BucketDeleter::Job& BucketDeleter::job_for(const std::string& name, std::uint64_t id) {
  const auto [it, is_new] = jobs_.try_emplace({name, id});
  Job& job = it->second;
  if (is_new) {
    job.name = name;
    job.id = id;
    job.progress.last_at = monotonic_now();
  }
  job.due_at = {};
  return job;
}

void BucketDeleter::follow_catalog() {
  const std::uint64_t next = buckets_.catalog_changes() + 1;
  if (followed_ == next || followed_.exchange(next) == next) return;
  must_list_ = true;
  ticker_.poke();
}

void BucketDeleter::list_deletions() {
  catalog_.read_all(Level::kOne, catalog_deadline())
      .start([this](const ValueOrFailure<std::vector<CatalogEntry>>& entries) {
        if (entries.failure.code() != 0) must_list_ = true;
        const MutexLock lock(mutex_);
        for (const CatalogEntry& entry : entries.value)
          for (const auto& [id, deletion] : entry.deletions()) job_for(deletion.bucket.name, id);
        for (auto& [key, job] : jobs_)
          if (job.last.kind != Turn::kEnded) job.due_at = {};
        if (!jobs_.empty()) ticker_.poke();
      });
}

void BucketDeleter::tick() {
  if (ring_.format() >= kKeyGroupsFormat && must_list_.exchange(false)) list_deletions();
  answer_waiters();
  std::vector<Job*> due;
  MutexLock lock(mutex_);
  const Instant now = monotonic_now();
  std::erase_if(jobs_, [&](const auto& each) {
    const Job& job = each.second;
    return !job.is_running && job.due_at == kNever && job.waiters.empty() &&
           after_ms(job.last_began, kEndedDeletionKeptMs) < now;
  });
  for (auto& [key, job] : jobs_) {
    if (!job.waiters.empty() || (!job.is_running && job.last.kind == Turn::kWorking))
      ticker_.poke();
    if (job.is_running || now < job.due_at) continue;
    job.is_running = true;
    job.due_at = kNever;
    due.push_back(&job);
  }
  lock.unlock();
  for (Job* const job : due)
    take_turn(job).start([this, job, now](Turn turn) {
      const MutexLock again(mutex_);
      const Instant ended = monotonic_now();
      // A turn that only waits is repeated soon, and one that has read much is followed by a pause.
      if (turn.kind == Turn::kWorking)
        job->due_at = std::min({job->due_at, after_us(ended, elapsed_us(now, ended)),
                                after_ms(ended, kDeleterRetryMs)});
      else if (turn.kind != Turn::kEnded)
        job->due_at = std::min(job->due_at, after_ms(ended, kDeleterRetryMs));
      if (job->last.kind == Turn::kBlocked) job->progress.last_at = ended;
      job->last = std::move(turn);
      job->last_began = now;
      job->is_running = false;
      ticker_.poke();
    });
}

// ---- The steps ----------------------------------------------------------------------------------

Task<BucketDeleter::Turn> BucketDeleter::take_turn(Job* job) const {
  const ClientReadReply seen =
      co_await catalog_.read(job->name, Level::kQuorum, catalog_deadline());
  if (!is_ok(seen)) co_return Turn{Turn::kBlocked, seen.message};
  const CatalogEntry entry(seen.items.at(0));
  const auto deletion = entry.deletions().find(job->id);
  if (deletion == entry.deletions().end()) co_return Turn{Turn::kEnded};
  const std::vector<std::string> members = living_members(ring_);
  if (std::ranges::count(members, self_) > 0 && !deletion->second.confirmed.contains(self_))
    co_return co_await confirm(job, deletion->second);

  const ClientReadReply all = co_await catalog_.read(job->name, Level::kAll, catalog_deadline());
  if (!is_ok(all)) co_return Turn{Turn::kBlocked, all.message};
  const CatalogEntry everywhere(all.items.at(0));
  if (!everywhere.deletions().contains(job->id)) co_return Turn{};
  const std::vector<std::string> missing = unconfirmed_members(ring_, everywhere);
  // A node that was asked confirms only after its sweep, which may take long.
  if (std::ranges::any_of(
          missing, [&](const std::string& id) { return deletion->second.asked.contains(id); }))
    job->progress.last_at = monotonic_now();
  if (!missing.empty())
    co_return Turn{Turn::kAwaitsOthers,
                   absl::StrCat("it waits for ", absl::StrJoin(missing, ", "))};
  if (members.front() != self_ || everywhere.deletions().begin()->first != job->id)
    co_return Turn{Turn::kAwaitsOthers, absl::StrCat(members.front(), " looks for its last keys")};
  co_return co_await finish(job, deletion->second, all.items.at(0).token);
}

bool BucketDeleter::have_writes_ended(Job& job) const {
  if (!job.earlier_writes.has_value()) job.earlier_writes = writes_.mark();
  return writes_.have_ended(*job.earlier_writes, monotonic_now());
}

Task<BucketDeleter::Turn> BucketDeleter::confirm(Job* job, BucketDeletion deletion) const {
  if (deletion.asked.contains(self_) && !job->has_swept) {
    job->earlier_writes.reset();
    const BucketSweep sweep{shards_,       ring_,           writes_,
                            job->progress, deletion.bucket, Level::kQuorum};
    const absl::StatusOr<bool> swept = co_await sweep_bucket(sweep);
    if (!swept.ok()) co_return Turn{Turn::kBlocked, std::string(swept.status().message())};
    job->has_swept = true;
  }
  // Requests go by this node's own copy of the catalog.
  const ClientReadReply here = co_await catalog_.read(job->name, Level::kOne, catalog_deadline());
  if (!is_ok(here) || ring_.node_id(here.replicas.at(0)) != self_ ||
      !CatalogEntry(here.items.at(0)).deletions().contains(job->id) || !have_writes_ended(*job))
    co_return Turn{Turn::kWorking, absl::StrCat("it waits for earlier writes at ", self_)};
  const std::string confirmation = encode_confirmation(job->id, self_);
  const WriteResult written =
      co_await catalog_.write(job->name, confirmation, std::nullopt, catalog_deadline());
  if (!is_ok(written)) co_return Turn{Turn::kBlocked, written.message};
  co_return Turn{};
}

// The write at ALL also syncs the deletes to every disk.
Task<BucketDeleter::Turn> BucketDeleter::finish(Job* job, BucketDeletion deletion,
                                                Token entry) const {
  if (!have_writes_ended(*job)) co_return Turn{};
  const BucketSweep sweep{shards_, ring_, writes_, job->progress, deletion.bucket, Level::kAll};
  const absl::StatusOr<bool> was_empty = co_await sweep_bucket(sweep);
  if (!was_empty.ok()) {
    job->earlier_writes.reset();
    co_return Turn{Turn::kBlocked, std::string(was_empty.status().message())};
  }
  if (!*was_empty) co_return Turn{};
  const WriteResult freed =
      co_await catalog_.write(job->name, std::nullopt, entry, catalog_deadline(), Level::kAll);
  if (!is_ok(freed)) co_return Turn{Turn::kBlocked, freed.message};
  log::info(absl::StrCat("bucket ", job->name, " is deleted, and its name is free"));
  co_return Turn{Turn::kEnded};
}

}  // namespace kv
