#include "node/runtime/shard/shard.h"

#include <algorithm>
#include <atomic>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <chrono>
#include <climits>
#include <condition_variable>
#include <deque>
#include <optional>
#include <span>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/mutex.h"
#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"
#include "node/runtime/log/log.h"
#include "node/runtime/shard/cache_shares.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/open_requests.h"
#include "node/runtime/shard/outgoing_frames.h"
#include "node/runtime/shard/thread_cpu.h"
#include "node/runtime/shard/thread_name.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// How many events share a commit at most: bounds the time until the first of them is answered.
constexpr std::size_t kMaxGroup = 512;
// And how large they are, about: a group is held several times, as its batch, its messages and in the storage's memory.
constexpr std::size_t kMaxGroupBytes = 8 << 20;

// A step of what comes in bulk takes so long, or so many times what the rest of its group took; a single event may exceed it.
constexpr std::int64_t kBulkStepUs = 1000;
constexpr std::int64_t kBulkShare = 2;

// Times what may be queued. Who is refused sends everything again, which costs more than it saves, so that is for the worst only.
constexpr std::size_t kHeldTimes = 4;

// How often a thread that brought work looks for more of it, before it leaves the rest to the shard's own.
constexpr int kRoundsForOthers = 8;
// So much at once is left to it, too: whoever brought it has others' requests to read.
constexpr std::size_t kBytesForOthers = 1 << 20;

// A script need not run when it is queued: it may wait in the core, and any later event may let it
// go on. None waits longer than this.
constexpr std::int64_t kScriptWaitsMs = 120'000;
// When compaction falls behind, RocksDB delays commits more and more. After a commit that took this
// long, brief turns stay out of the shard for as long as after a script, so that heartbeats and the
// clients of other shards are still answered.
constexpr std::int64_t kSlowCommitUs = 100'000;

// While groups follow each other this closely, the next one will probably handle the core's timers, and
// most timers, such as those of hedged reads, are cancelled first. Timers that are not due at once are
// then rounded up, so that the shard's thread wakes less often in vain.
constexpr std::int64_t kActiveGapUs = 1000;
constexpr std::int64_t kDueAtOnceUs = 100;
constexpr std::int64_t kActiveTimerStepUs = 4000;

// One thread executes several shards together while they have at most this many events in all. More
// work than that pays for waking their own threads, and so do more requests than that at one shard.
constexpr std::size_t kMaxSharedEvents = 64;

thread_local Shard::Turn* current_turn = nullptr;
thread_local bool submits_bulk = false;
thread_local std::vector<std::function<void()>>* work_after_answers = nullptr;

struct Inspect {
  std::size_t queued_requests = 0;  // before it
  std::size_t queued_bytes = 0;
  std::function<void(const CoreStatus&)> callback;
};
struct Look {
  std::function<void(const Core&)> callback;
};
struct Received {
  FromPeer message;
  std::size_t bytes = 0;  // as it came
};
struct SyncEnded {
  std::uint64_t core = 0;  // the one that asked for it
};
using Queued = std::variant<Asked, Received, PeerUp, PeerDown, WallHeard, NewTopology,
                            TopologyHeard, NewSizeLimits, SyncEnded, Inspect, Look>;

Asked to_asked(ClientCommand&& command, Shard::OnCommand&& answer) {
  std::size_t bytes = 0;
  for (const std::string& arg : command.args) bytes += arg.size();
  return {std::move(command), std::move(answer), bytes};
}

Asked to_asked(ClientControl&& control, Shard::OnCommand&& answer) {
  std::size_t bytes = 0;
  if (const auto* publication = std::get_if<Publication>(&control.what))
    bytes = publication->channel.size() + publication->payload.size();
  if (const auto* wait = std::get_if<ClientControl::AwaitKey>(&control.what))
    bytes = wait->key.size();
  return {std::move(control), std::move(answer), bytes};
}

std::size_t bytes_of(const Queued& item) {
  if (const auto* asked = std::get_if<Asked>(&item)) return asked->bytes;
  const auto* received = std::get_if<Received>(&item);
  return received == nullptr ? 0 : received->bytes;
}

// Whoever asks for it bounds by itself what it hands over, so a full queue need not reject it.
bool is_bounded(const Asked& asked) {
  if (const auto* command = std::get_if<ClientCommand>(&asked.request))
    return command->connection != 0 || command->is_paced;
  const auto* control = std::get_if<ClientControl>(&asked.request);
  return control != nullptr && (std::holds_alternative<ClientControl::FindPrimary>(control->what) ||
                                std::holds_alternative<Publication>(control->what) ||
                                std::holds_alternative<ClientControl::HandOver>(control->what));
}

// Others wait for answers, and for acknowledgements. Any order is as good for the core.
bool is_bulk(const Message& message) {
  if (const auto* group = std::get_if<Group>(&message.body))
    return group->answered || group->is_bulk;
  if (const auto* delta = std::get_if<Delta>(&message.body))
    return delta->answered || delta->is_bulk;
  if (const auto* forwarded = std::get_if<ForwardRequest>(&message.body))
    return forwarded->write.is_bulk;
  // A command stays behind the writes that its client has made here before: nobody waits for those any more.
  return is_anti_entropy(message) || is_about_commands(message) ||
         std::holds_alternative<ScanChunkRequest>(message.body) ||
         std::holds_alternative<ScrubRequest>(message.body) ||
         std::holds_alternative<ScrubReply>(message.body);
}

bool is_transactional_push(const Message& message) {
  const auto* group = std::get_if<Group>(&message.body);
  return group != nullptr && group->predecessors.has_value();
}

// A transaction may have some.
bool is_script(const std::vector<std::string>& args) {
  return !args.empty() && (args.front() == redis::kEval || args.front() == redis::kExec);
}

bool is_script(const Queued& item) {
  const auto* received = std::get_if<Received>(&item);
  if (received == nullptr) return false;
  const auto& body = received->message.message.body;
  if (const auto* strict = std::get_if<StrictRequest>(&body))
    return is_script(strict->operation.args);
  const auto* command = std::get_if<CommandRequest>(&body);
  return command != nullptr && (is_script(command->args) || command->piece.has_value());
}

[[noreturn]] void die(const absl::Status& status) {
  log::error(absl::StrCat("cannot continue: ", status.ToString()));
  std::abort();
}

// A commit that fails costs all requests under way. So for so long after one, peers are not heard if that would take another.
constexpr std::int64_t kFullMs = 5'000;
constexpr std::int64_t kLogFailedCommitsEveryMs = 60'000;

}  // namespace

struct Shard::Impl {
  Impl(const Options& o, const Ring& r, NodeIndex s, storage::Engine& e, OutgoingFrames& out)
      : options(o), ring(r), self(s), engine(e), outgoing(out), rng(o.seed) {
    make_core();
  }

  CoreOptions core_options();
  void make_core() {
    core.emplace(core_options(), ring, self, engine, Rng(rng.next()));
    ++core_number;
    follow_ring();
  }
  void follow_ring();

  bool ask(Asked&& asked);  // A rejected request is left unchanged.
  void ask_or_reject(Asked asked);
  void post(Queued item, bool bulk = false);
  bool is_much() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
    return queue_load.bytes + bulk_load.bytes > kBytesForOthers;
  }
  bool has_queued() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
    return !queue.empty() || !bulk_queue.empty() || !backlog.empty();
  }
  void wake() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);
  bool may_execute(Turn::Length length) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);
  void help(Turn::Length length);
  void wake_own_thread();
  void run();
  void execute_queue(int rounds, Turn::Length length) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);
  // Makes this thread the one that executes the shard, and takes what is queued.
  void take_queue() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);
  // Ends that, and wakes the shard's own thread if there is more to do.
  void release() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);
  // Takes the queue if it is short and quick enough to be executed together with those of other shards,
  // which have `events` so far. Adds its own to them.
  bool take_to_share(std::size_t& events) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);

  // The shards that one thread executes together. Each has taken its queue.
  using Team = absl::InlinedVector<Impl*, 8>;
  static void share_turn(Team team);
  static void execute_groups(Team team);
  static void commit(const Team& team);
  static void deliver(const Team& team);

  // Steps the core with the next group of the taken events, which leaves `effects`.
  void step_group();
  void handle_backlog(Now at);
  void check_free_space(Now at);
  void resize_key_cache(Instant at);

  void handle(Queued& item, Now at);
  void handle_request(Asked& asked, Now at);
  absl::Status commit(const storage::WriteBatch& batch, const Team& team);
  void on_committed();
  bool changes_catalog(const storage::WriteBatch& batch) const;
  void start_over(const absl::Status& why);
  void finish_group();
  Instant rounded_if_active(Instant at);
  void wake_up_at(Instant at);

  const Options options;
  const Ring& ring;
  const NodeIndex self;
  storage::Engine& engine;
  OutgoingFrames& outgoing;
  Rng rng;

  boost::asio::thread_pool sync_pool{1};
  std::thread thread;

  Mutex mutex;
  std::condition_variable changed;  // what the shard's thread waits for
  std::vector<Queued> queue ABSL_GUARDED_BY(mutex);
  std::deque<Queued> bulk_queue ABSL_GUARDED_BY(mutex);
  struct Load {
    std::size_t requests = 0;
    std::size_t bytes = 0;
  };
  Load queue_load ABSL_GUARDED_BY(mutex);
  Load bulk_load ABSL_GUARDED_BY(mutex);
  std::atomic<std::size_t> held_bytes{0};  // of all requests that have no answer yet
  bool accepting ABSL_GUARDED_BY(mutex) = false;
  bool is_stopping ABSL_GUARDED_BY(mutex) = false;
  bool is_busy ABSL_GUARDED_BY(mutex) = false;             // some thread executes the queue
  bool is_woken ABSL_GUARDED_BY(mutex) = false;            // the shard's thread is to do so
  Instant wake_at ABSL_GUARDED_BY(mutex);                  // when the core wants its next step
  Instant sleeping_until ABSL_GUARDED_BY(mutex) = kNever;  // the shard's thread
  // Until then a group may take long, because of a script or a slow commit.
  std::optional<Instant> slow_until ABSL_GUARDED_BY(mutex);

  std::atomic<std::uint64_t> catalog_changes{0};
  std::atomic<std::uint64_t> expired_keys{0};
  std::atomic<Instant> busy_since{kNever};    // with this group or script
  std::atomic<std::size_t> bulk_commands{0};  // Transactional pushes in `bulk_queue` and `backlog`.
  std::atomic<std::size_t> large_read_bytes{0};
  std::optional<ClockVerdict> told_verdict;  // The last one given to Options::on_clock_verdict.

  // Of the thread that executes the queue.
  std::vector<Queued> taken;
  std::size_t next_taken = 0;  // The first one that the core has not had.
  Effects* effects = nullptr;  // Of the current group. Null if its commit has failed.
  std::deque<Queued> backlog;  // taken from bulk_queue
  bool is_disk_low = false;    // as the core was told
  NewSizeLimits size_limits;   // likewise
  Instant log_failed_commit_from{};
  Instant resize_cache_from{};
  Instant last_group_at{};
  std::optional<Core> core;
  std::uint64_t core_number = 0;  // of the current one
  std::uint64_t shown = 0;        // version of the topology
  std::vector<bool> up;           // peers, to tell a new core
  OpenRequests requests{self, held_bytes};
  std::uint64_t anti_entropy_bytes_sent = 0;
  std::uint64_t anti_entropy_bytes_received = 0;
  // Of a team that this shard leads. They keep their memory from one commit to the next.
  storage::WriteBatch shared_batch;
  CommitFrames frames;
};

CoreOptions Shard::Impl::core_options() {
  CoreOptions all = options.core;
  if (options.cache_shares != nullptr)
    all.key_cache_bytes = options.cache_shares->budget_of(all.shard);
  if (all.cpu_clock == nullptr) all.cpu_clock = thread_cpu_us;
  if (all.run_script != nullptr)
    all.run_script = [this](const auto&... script) {
      busy_since.store(monotonic_now(), std::memory_order_relaxed);
      return options.core.run_script(script...);
    };
  return all;
}

// ---- Queueing, on any thread ------------------------------------------------------------------------------------------

bool Shard::Impl::ask(Asked&& asked) {
  const MutexLock lock(mutex);
  const bool is_full =
      queue_load.requests + bulk_load.requests >= options.max_queued_requests ||
      queue_load.bytes + bulk_load.bytes + asked.bytes > options.max_queued_bytes ||
      held_bytes + asked.bytes > kHeldTimes * options.max_queued_bytes;
  if (!accepting || (is_full && !is_bounded(asked))) return false;
  held_bytes += asked.bytes;
  Load& load = submits_bulk ? bulk_load : queue_load;
  ++load.requests;
  load.bytes += asked.bytes;
  if (auto* write = std::get_if<ClientWrite>(&asked.request)) write->is_bulk = submits_bulk;
  if (const auto* command = std::get_if<ClientCommand>(&asked.request);
      command != nullptr && is_script(command->args))
    slow_until = after_ms(monotonic_now(), kScriptWaitsMs);
  if (submits_bulk)
    bulk_queue.emplace_back(std::move(asked));
  else
    queue.emplace_back(std::move(asked));
  wake();
  return true;
}

void Shard::Impl::ask_or_reject(Asked asked) {
  const OnCommand& on_command = std::get<OnCommand>(asked.answer);
  if (!ask(std::move(asked))) on_command({0, unavailable("the node's request queue is full")});
}

void Shard::Impl::post(Queued item, bool bulk) {
  const MutexLock lock(mutex);
  if (is_script(item)) slow_until = after_ms(monotonic_now(), kScriptWaitsMs);
  if (bulk)
    bulk_queue.push_back(std::move(item));
  else
    queue.push_back(std::move(item));
  wake();
}

// Makes some thread look at the queue. A busy one does so before it ends.
void Shard::Impl::wake() {
  if (is_busy || is_woken) return;
  // With many requests, the shard's thread begins while this one is still reading further ones.
  if (current_turn != nullptr && queue_load.requests <= kMaxSharedEvents)
    return current_turn->add(*this);
  is_woken = true;
  changed.notify_one();
}

bool Shard::Impl::may_execute(Turn::Length length) {
  if (length == Turn::Length::kAny) return true;
  if (slow_until.has_value() && *slow_until <= monotonic_now()) slow_until.reset();
  return !slow_until.has_value();
}

void Shard::Impl::help(Turn::Length length) {
  const MutexLock lock(mutex);
  if (is_busy || is_woken || is_stopping || !has_queued()) return;
  if (!is_much() && may_execute(length)) return execute_queue(kRoundsForOthers, length);
  is_woken = true;
  changed.notify_one();
}

void Shard::Impl::wake_own_thread() {
  const MutexLock lock(mutex);
  if (is_busy || !has_queued()) return;
  is_woken = true;
  changed.notify_one();
}

// The shard's own thread.
void Shard::Impl::run() {
  name_this_thread(absl::StrCat("shard-", options.core.shard));
  boost::asio::post(sync_pool, [] { name_this_thread("sync"); });
  MutexLock lock(mutex);
  while (true) {
    const Instant at = monotonic_now();
    const bool is_due = wake_at <= at;
    if (!is_busy && (is_woken || is_stopping || is_due)) {
      execute_queue(INT_MAX, Turn::Length::kAny);
      if (is_stopping) return;
      continue;
    }
    // Past the time, and another thread is busy: that one says when it has ended.
    sleeping_until = is_due ? kNever : wake_at;
    if (sleeping_until == kNever)
      changed.wait(lock.native());
    else
      changed.wait_for(lock.native(),
                       std::chrono::microseconds(elapsed_us(at, sleeping_until) + 1));
  }
}

// ---- Executing, on one thread at a time ---------------------------------------------------------

void Shard::Impl::take_queue() {
  is_busy = true;
  is_woken = false;
  taken.swap(queue);
  queue_load = {};
  if (!backlog.empty()) return;
  backlog.swap(bulk_queue);
  bulk_load = {};
}

void Shard::Impl::release() {
  busy_since.store(kNever, std::memory_order_relaxed);
  is_busy = false;
  is_woken = has_queued();
  if (is_woken || is_stopping || wake_at < sleeping_until) changed.notify_one();
}

// Runs until nothing is queued; after `rounds` the shard's own thread continues.
// Precondition: no thread is busy.
void Shard::Impl::execute_queue(int rounds, Turn::Length length) {
  do {
    take_queue();
    mutex.unlock();
    execute_groups({this});
    mutex.lock();
  } while (has_queued() && --rounds > 0 && (rounds > kRoundsForOthers || !is_much()) &&
           may_execute(length));
  release();
}

bool Shard::Impl::take_to_share(std::size_t& events) {
  const std::size_t mine = queue.size() + bulk_queue.size() + backlog.size();
  if (mine == 0 || events + mine > kMaxSharedEvents || bulk_load.requests > 0 || is_much() ||
      is_stopping || !may_execute(Turn::Length::kBrief))
    return false;
  events += mine;
  take_queue();
  return true;
}

void Shard::Impl::share_turn(Team team) {
  for (int rounds = kRoundsForOthers - 1; !team.empty(); --rounds) {
    execute_groups(team);
    std::size_t events = 0;
    const Team done = team;
    team.clear();
    for (Impl* const shard : done) {
      const MutexLock lock(shard->mutex);
      if (rounds > 0 && shard->take_to_share(events))
        team.push_back(shard);
      else
        shard->release();
    }
  }
}

void Shard::Impl::execute_groups(Team team) {
  while (!team.empty()) {
    for (Impl* const shard : team) shard->step_group();
    commit(team);
    deliver(team);
    for (Impl* const shard : team) shard->finish_group();
    const auto is_done = [](const Impl* shard) { return shard->taken.empty(); };
    team.erase(std::remove_if(team.begin(), team.end(), is_done), team.end());
  }
}

void Shard::Impl::step_group() {
  const Now at = machine_now();
  busy_since.store(at.mono, std::memory_order_relaxed);
  requests.begin_group();
  const std::size_t first = next_taken;
  for (std::size_t bytes = 0;
       next_taken < taken.size() && next_taken < first + kMaxGroup && bytes < kMaxGroupBytes;
       ++next_taken)
    bytes += bytes_of(taken[next_taken]);
  const std::span<Queued> group = std::span(taken).subspan(first, next_taken - first);
  // Before the first step of the group: what the core says now has been committed.
  for (const Queued& item : group)
    if (const auto* look = std::get_if<Look>(&item)) look->callback(*core);
  resize_key_cache(at.mono);
  check_free_space(at);
  for (Queued& item : group) handle(item, at);
  handle_backlog(at);
  effects = &core->flush(machine_now());
  follow_ring();
}

void Shard::Impl::handle_backlog(Now at) {
  if (backlog.empty()) return;
  const Instant began = monotonic_now();
  const std::int64_t limit_us = std::max(kBulkStepUs, kBulkShare * elapsed_us(at.mono, began));
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < kMaxGroup && bytes < kMaxGroupBytes && !backlog.empty(); ++i) {
    bytes += bytes_of(backlog.front());
    if (const auto* received = std::get_if<Received>(&backlog.front());
        received != nullptr && is_transactional_push(received->message.message))
      --bulk_commands;
    handle(backlog.front(), at);
    backlog.pop_front();
    if (elapsed_us(began, monotonic_now()) >= limit_us) return;
  }
}

void Shard::Impl::resize_key_cache(Instant at) {
  if (options.cache_shares == nullptr || at < resize_cache_from) return;
  resize_cache_from = after_ms(at, CacheShares::kIntervalMs);
  KeyCache& cache = core->key_cache();
  options.cache_shares->adjust(options.core.shard, {cache.bytes(), cache.lookups()}, at,
                               [&cache](std::size_t bytes) { cache.set_budget(bytes); });
}

// Tells the core when free disk space runs low, and when there is enough again.
void Shard::Impl::check_free_space(Now at) {
  const absl::Status space = engine.room();
  if (is_disk_low != space.ok()) return;
  is_disk_low = !space.ok();
  requests.set_low_disk(is_disk_low);
  if (space.ok())
    log::info("there is room on the disk again");
  else
    log::error(std::string(space.message()));
  core->step(DiskSpaceChanged{std::string(space.message())}, at);
}

void Shard::Impl::handle(Queued& item, Now at) {
  if (auto* asked = std::get_if<Asked>(&item)) {
    if (!requests.reject_for_reads(*asked)) handle_request(*asked, at);
  } else if (auto* received = std::get_if<Received>(&item)) {
    if (is_anti_entropy(received->message.message)) anti_entropy_bytes_received += received->bytes;
    core->step(std::move(received->message), at);
  } else if (auto* peer_up = std::get_if<PeerUp>(&item)) {
    up[peer_up->peer.value] = true;
    core->step(*peer_up, at);
  } else if (auto* peer_down = std::get_if<PeerDown>(&item)) {
    up[peer_down->peer.value] = false;
    core->step(*peer_down, at);
  } else if (auto* wall = std::get_if<WallHeard>(&item)) {
    core->step(*wall, at);
  } else if (auto* topology = std::get_if<NewTopology>(&item)) {
    core->step(std::move(*topology), at);
  } else if (auto* heard = std::get_if<TopologyHeard>(&item)) {
    core->step(std::move(*heard), at);
  } else if (auto* limits = std::get_if<NewSizeLimits>(&item)) {
    size_limits = *limits;
    core->step(std::move(*limits), at);
  } else if (auto* sync = std::get_if<SyncEnded>(&item)) {
    // A core that started over meanwhile has synced by itself, and has asked for none of these.
    if (sync->core == core_number) core->step(Synced{}, at);
  } else if (auto* inspect = std::get_if<Inspect>(&item)) {
    CoreStatus status = core->status(at);
    status.maintenance_backlog = core->maintenance_backlog(at);
    status.anti_entropy.bytes_sent = anti_entropy_bytes_sent;
    status.anti_entropy.bytes_received = anti_entropy_bytes_received;
    status.queued_requests = inspect->queued_requests;
    status.queued_bytes = inspect->queued_bytes;
    inspect->callback(status);
  }
}

void Shard::Impl::handle_request(Asked& asked, Now at) {
  const std::uint64_t id = requests.add(asked);
  const auto cpu_us = [this] {
    return options.core.cpu_clock == nullptr ? thread_cpu_us() : options.core.cpu_clock();
  };
  const std::int64_t began_us = asked.took == nullptr ? 0 : cpu_us();
  std::visit(
      [&](auto& request) {
        request.id = id;
        core->step(std::move(request), at);
      },
      asked.request);
  if (asked.took != nullptr) asked.took(cpu_us() - began_us);
}

// The nodes that it names may be more.
void Shard::Impl::follow_ring() {
  if (core->ring().version() == shown) return;
  shown = core->ring().version();
  up.resize(core->ring().nodes().size());
  options.on_shown(shown);
}

// Commits the batches of all shards as one. If there is no space for that, each is tried alone.
void Shard::Impl::commit(const Team& team) {
  Team writers;
  for (Impl* const shard : team)
    if (!shard->effects->batch.empty()) writers.push_back(shard);
  bool is_committed = false;
  if (writers.size() > 1) {
    Impl& leader = *writers.front();
    for (const Impl* const shard : writers) leader.shared_batch.append(shard->effects->batch);
    is_committed = leader.commit(leader.shared_batch, team).ok();
    leader.shared_batch.clear();
  }
  for (Impl* const shard : writers) {
    const absl::Status status =
        is_committed ? absl::OkStatus() : shard->commit(shard->effects->batch, team);
    if (status.ok())
      shard->on_committed();
    else
      shard->start_over(status);
  }
}

// Returns only if the batch was committed, or if the disk is full and nothing has changed.
absl::Status Shard::Impl::commit(const storage::WriteBatch& batch, const Team& team) {
  const Instant began = monotonic_now();
  absl::Status committed = engine.commit(batch);
  if (const Instant ended = monotonic_now(); elapsed_us(began, ended) >= kSlowCommitUs) {
    for (Impl* const shard : team) {
      const MutexLock lock(shard->mutex);
      shard->slow_until = after_ms(ended, kScriptWaitsMs);
    }
  }
  if (!committed.ok() && !absl::IsResourceExhausted(committed)) die(committed);
  return committed;
}

void Shard::Impl::on_committed() {
  if (changes_catalog(effects->batch)) ++catalog_changes;
  expired_keys.store(core->expired_keys(), std::memory_order_relaxed);
  options.on_commit();
  options.on_stored(effects->batch);
}

// Starts syncs, sends each peer the messages of all shards at once, and answers the requests.
void Shard::Impl::deliver(const Team& team) {
  Impl& leader = *team.front();
  for (Impl* const shard : team) {
    if (shard->effects == nullptr) continue;
    if (shard->effects->sync) {
      boost::asio::post(shard->sync_pool, [shard, asked_by = shard->core_number] {
        const absl::Status synced = shard->engine.sync();
        if (!synced.ok()) die(synced);
        shard->post(SyncEnded{asked_by});
      });
    }
    shard->anti_entropy_bytes_sent +=
        leader.frames.add(shard->effects->messages, shard->core->ring().format() >= kBundlesFormat);
  }
  leader.outgoing.send(leader.frames);
  const auto sends_gathered = [](const Impl* shard) {
    return shard->effects != nullptr && shard->effects->sends_gathered;
  };
  if (std::ranges::any_of(team, sends_gathered)) leader.outgoing.send_gathered();
  std::vector<std::function<void()>> deferred;
  auto* const outer = std::exchange(work_after_answers, &deferred);
  for (Impl* const shard : team)
    if (shard->effects != nullptr)
      for (ClientReply& reply : shard->effects->replies) shard->requests.answer(reply);
  work_after_answers = outer;
  for (const auto& work : deferred) work();
}

void Shard::Impl::finish_group() {
  if (effects != nullptr) {
    for (const PublicationKind kind : effects->missed) options.on_missed(kind);
    for (const auto& [channel, payload] : effects->published)
      options.on_published(channel, payload);
    for (const std::string& warning : effects->warnings) log::warn(warning);
    if (!effects->topology.empty()) options.on_topology(effects->topology);
    wake_up_at(rounded_if_active(effects->wake_at));
  }
  large_read_bytes.store(core->large_read_bytes(), std::memory_order_relaxed);
  if (core->clock_verdict() != told_verdict)
    options.on_clock_verdict(told_verdict.emplace(core->clock_verdict()));
  if (next_taken < taken.size()) return;
  taken.clear();
  next_taken = 0;
}

bool Shard::Impl::changes_catalog(const storage::WriteBatch& batch) const {
  const std::string prefix = storage::partition_prefix(ring.catalog());
  const auto first =
      batch.changes().lower_bound(storage::WriteBatch::Key{storage::Family::kObjects, prefix});
  return first != batch.changes().end() && first->first.first == storage::Family::kObjects &&
         first->first.second.starts_with(prefix);
}

void Shard::Impl::start_over(const absl::Status& why) {
  if (!effects->published.empty() || !effects->missed.empty())
    for (const auto kind : {PublicationKind::kMessage, PublicationKind::kKeyEvent})
      options.on_missed(kind);
  effects = nullptr;
  if (const Instant at = monotonic_now(); at >= log_failed_commit_from) {
    log_failed_commit_from = after_ms(at, kLogFailedCommitsEveryMs);
    log::error(absl::StrCat("nothing of the last group was written: ", std::string(why.message())));
  }
  std::vector<Asked> reads = requests.fail_group(std::string(why.message()));
  LastPublished published = std::move(core->last_published());
  SkewGuard clocks = std::move(core->clocks());
  make_core();
  core->last_published() = std::move(published);
  core->clocks() = std::move(clocks);
  const absl::Status recovered = core->recover(true);
  if (!recovered.ok()) die(recovered);
  for (std::size_t i = 0; i < up.size(); ++i)
    if (up[i]) core->step(PeerUp{NodeIndex{static_cast<std::uint16_t>(i)}}, machine_now());
  core->step(NewSizeLimits{size_limits}, machine_now());
  const absl::Status space = engine.room();
  is_disk_low = !space.ok();
  requests.set_low_disk(is_disk_low);
  if (is_disk_low)
    core->step(DiskSpaceChanged{std::string(space.message()), after_ms(monotonic_now(), kFullMs)},
               machine_now());
  for (Asked& read : reads) handle_request(read, machine_now());
  wake_up_at(monotonic_now());
}

Instant Shard::Impl::rounded_if_active(Instant at) {
  const Instant now = monotonic_now();
  const bool is_active = elapsed_us(std::exchange(last_group_at, now), now) < kActiveGapUs;
  if (!is_active || at == kNever || elapsed_us(now, at) < kDueAtOnceUs) return at;
  return after_us(at,
                  kActiveTimerStepUs - 1 - (at.us + kActiveTimerStepUs - 1) % kActiveTimerStepUs);
}

void Shard::Impl::wake_up_at(Instant at) {
  const MutexLock lock(mutex);
  wake_at = at;
}

// ---- The public face --------------------------------------------------------------------------------------------------

Shard::Shard(const Options& options, const Ring& ring, NodeIndex self, storage::Engine& engine,
             OutgoingFrames& outgoing)
    : impl_(std::make_unique<Impl>(options, ring, self, engine, outgoing)) {}

Shard::~Shard() { stop(); }

absl::Status Shard::recover(bool keep_actors, bool is_same_disk) {
  return impl_->core->recover(keep_actors, is_same_disk);
}

void Shard::start() {
  KV_CHECK(!impl_->thread.joinable(), "started once");
  const MutexLock lock(impl_->mutex);
  impl_->accepting = true;
  impl_->thread = std::thread([impl = impl_.get()] { impl->run(); });
}

void Shard::stop() {
  if (!impl_->thread.joinable()) return;
  {
    const MutexLock lock(impl_->mutex);
    impl_->accepting = false;
  }
  impl_->sync_pool.join();
  {
    const MutexLock lock(impl_->mutex);
    impl_->is_stopping = true;
    impl_->changed.notify_one();
  }
  impl_->thread.join();
}

Shard::Bulk::Bulk() : outer_(std::exchange(submits_bulk, true)) {}

Shard::Bulk::~Bulk() { submits_bulk = outer_; }

void Shard::after_answers(std::function<void()> work) {
  if (work_after_answers == nullptr) return work();
  work_after_answers->push_back(std::move(work));
}

Shard::Turn::Turn(Length length) : length_(length) {
  if (current_turn == nullptr) current_turn = this;
}

Shard::Turn::~Turn() {
  if (current_turn != this) return;
  current_turn = nullptr;
  if (shards_.size() == 1) {
    shards_.front()->help(length_);
    return;
  }
  Impl::Team team;
  Impl::Team others;
  std::size_t events = 0;
  for (Impl* const shard : shards_) {
    const MutexLock lock(shard->mutex);
    (!shard->is_busy && shard->take_to_share(events) ? team : others).push_back(shard);
  }
  for (Impl* const shard : others) {
    if (team.empty() && shard == others.back())
      shard->help(length_);
    else
      shard->wake_own_thread();
  }
  Impl::share_turn(std::move(team));
}

void Shard::Turn::add(Impl& shard) {
  if (std::find(shards_.begin(), shards_.end(), &shard) == shards_.end()) shards_.push_back(&shard);
}

bool Shard::submit(ClientWrite write, OnWrite answer) {
  const std::size_t bytes = write.key.size() + (write.value ? write.value->size() : 0);
  return impl_->ask({std::move(write), std::move(answer), bytes});
}

bool Shard::submit(ClientGet get, OnRead answer) {
  const std::size_t bytes = get.key.size();
  return impl_->ask({std::move(get), std::move(answer), bytes});
}

bool Shard::submit(ClientScan scan, OnRead answer, OnTime took) {
  const std::size_t bytes = scan.from.size() + scan.end.size();
  return impl_->ask({std::move(scan), std::move(answer), bytes, 0, std::move(took)});
}

bool Shard::submit(ClientCommand command, OnCommand answer) {
  return impl_->ask(to_asked(std::move(command), std::move(answer)));
}

bool Shard::submit(ClientControl control, OnCommand answer) {
  return impl_->ask(to_asked(std::move(control), std::move(answer)));
}

void Shard::submit_or_reject(ClientCommand&& command, OnCommand&& answer) {
  impl_->ask_or_reject(to_asked(std::move(command), std::move(answer)));
}

void Shard::submit_or_reject(ClientControl&& control, OnCommand&& answer) {
  impl_->ask_or_reject(to_asked(std::move(control), std::move(answer)));
}

bool Shard::submit(ClientChange change, OnChange answer) {
  return impl_->ask({std::move(change), std::move(answer), 0});
}

void Shard::post(FromPeer message, std::size_t encoded_bytes) {
  // A command that overtook its predecessors would only have to wait for them in the core.
  const bool is_command = is_transactional_push(message.message);
  const bool bulk = is_bulk(message.message) || (is_command && impl_->bulk_commands > 0);
  if (bulk && is_command) ++impl_->bulk_commands;
  impl_->post(Received{std::move(message), encoded_bytes}, bulk);
}
void Shard::post(PeerUp event) { impl_->post(event); }
void Shard::post(PeerDown event) {
  impl_->outgoing.drop(event.peer);
  impl_->post(event);
}
void Shard::post(WallHeard event) { impl_->post(event); }
void Shard::post(NewTopology event) { impl_->post(std::move(event)); }
void Shard::post(NewSizeLimits event) { impl_->post(std::move(event)); }
void Shard::post(TopologyHeard event) { impl_->post(std::move(event)); }

void Shard::look(std::function<void(const Core&)> callback) {
  impl_->post(Look{std::move(callback)});
}

std::uint64_t Shard::catalog_changes() const { return impl_->catalog_changes; }
std::uint64_t Shard::expired_keys() const { return impl_->expired_keys; }

bool Shard::is_hung(Instant now) const {
  return impl_->busy_since.load(std::memory_order_relaxed) <= after_ms(now, -kHungMs);
}

std::size_t Shard::held_bytes() const { return impl_->held_bytes + impl_->large_read_bytes; }

void Shard::inspect(std::function<void(const CoreStatus&)> callback) {
  Inspect inspect{.callback = std::move(callback)};
  {
    const MutexLock lock(impl_->mutex);
    inspect.queued_requests = impl_->queue_load.requests + impl_->bulk_load.requests;
    inspect.queued_bytes = impl_->queue_load.bytes + impl_->bulk_load.bytes;
  }
  impl_->post(std::move(inspect));
}

}  // namespace kv
