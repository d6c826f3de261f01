#include "node/runtime/shard/shard.h"

#include <algorithm>
#include <atomic>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <chrono>
#include <climits>
#include <condition_variable>
#include <deque>
#include <map>
#include <optional>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/mutex.h"
#include "node/messages/frames.h"
#include "node/messages/message_codec.h"
#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"
#include "node/redis/executor/traits.h"
#include "node/runtime/log/log.h"
#include "node/runtime/shard/cache_shares.h"
#include "node/runtime/shard/clock.h"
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

// Messages that nobody waits for leave at once when the last of their kind is this old; else they gather until then, or until
// there are so many. One alone waits less: its client may be about to ask for it, as WAIT does.
constexpr std::int64_t kGatherUs = 5000;
constexpr std::int64_t kGatherOneUs = 2000;
constexpr std::size_t kGatherBytes = 64 * 1024;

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
using OnAnswer = std::variant<Shard::OnWrite, Shard::OnRead, Shard::OnCommand, Shard::OnChange>;
struct Asked {
  std::variant<ClientWrite, ClientGet, ClientScan, ClientCommand, ClientControl, ClientChange>
      request;
  OnAnswer answer;
  std::size_t bytes = 0;
  int restarts = 0;
  Shard::OnTime took{};
};
struct UnderWay {
  explicit UnderWay(Asked& asked)
      : answer(std::move(asked.answer)), bytes(asked.bytes), restarts(asked.restarts) {}

  OnAnswer answer;
  std::size_t bytes = 0;                                                    // of the request
  std::variant<std::monostate, ClientGet, ClientScan, ClientCommand> read;  // to begin it again
  int restarts = 0;
  std::uint64_t connection = 0;  // As in ClientCommand.
};
// The Redis reads that one connection has under way.
struct ConnectionReads {
  std::size_t count = 0;
  // The id of its latest command that has been answered or may have taken effect. An earlier read
  // cannot begin again, because it would then run after that command.
  std::uint64_t overtaken_by = 0;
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

// Returns true if the command certainly writes nothing. Transactions are costly to decode, so they
// are only examined while the disk is low.
bool only_reads(const std::vector<std::string>& args, bool is_disk_low) {
  if (args.empty()) return false;
  if (args.front() != redis::kExec || !is_disk_low) return !is_write(args);
  const auto exec = redis::decode(args);
  return exec.has_value() && std::ranges::none_of(exec->commands, is_write);
}

[[noreturn]] void die(const absl::Status& status) {
  log::error(absl::StrCat("cannot continue: ", status.ToString()));
  std::abort();
}

// A commit that fails costs all requests under way. So for so long after one, peers are not heard if that would take another.
constexpr std::int64_t kFullMs = 5'000;
// Of a read, after commits that have failed: it may be what makes them fail.
constexpr int kMostRestarts = 3;
constexpr std::int64_t kLogFailedCommitsEveryMs = 60'000;

WriteResult write_without_space(const std::string& why) {
  return {
      Outcome::kNotApplied, absl::StatusCode::kResourceExhausted, why + "; not applied", {}, {}, 0};
}

RedisReply command_without_space(const std::string& why) {
  return failed(RedisFailure::kNoSpace, absl::StrCat("MISCONF ", why, "; nothing was changed"));
}

ClientReadReply unreadable(std::uint64_t id, const std::string& why) {
  ClientReadReply reply;
  reply.id = id;
  reply.code = absl::StatusCode::kUnavailable;
  reply.message = why + "; ask another node";
  return reply;
}

}  // namespace

struct Shard::Impl {
  Impl(const Options& o, const Ring& r, NodeIndex s, storage::Engine& e, Send send_message)
      : options(o), ring(r), self(s), engine(e), send(std::move(send_message)), rng(o.seed) {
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
  void run();
  void execute_queue(int rounds, Turn::Length length) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);
  void execute_groups();
  void handle_backlog(Now at);
  void check_free_space(Now at);
  void resize_key_cache(Instant at);

  void handle(Queued& item, Now at);
  void handle_request(Asked& asked, Now at);
  void execute(Effects& effects);
  bool changes_catalog(const storage::WriteBatch& batch) const;
  void start_over(const absl::Status& why);
  std::vector<Asked> take_repeatable_reads();
  bool reject_for_reads(Asked& asked);
  void answer_all(std::vector<ClientReply>& replies);
  void answer(ClientReply& reply);
  void wake_up_at(Instant at);
  Instant send_all(const std::vector<Envelope>& messages);

  const Options options;
  const Ring& ring;
  const NodeIndex self;
  storage::Engine& engine;
  const Send send;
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
  std::deque<Queued> backlog;  // taken from bulk_queue
  bool is_disk_low = false;    // as the core was told
  NewSizeLimits size_limits;   // likewise
  Instant log_failed_commit_from{};
  Instant resize_cache_from{};
  std::optional<Core> core;
  std::uint64_t core_number = 0;  // of the current one
  std::uint64_t shown = 0;        // version of the topology
  std::vector<bool> up;           // peers, to tell a new core
  std::uint64_t next_id = 1;
  std::uint64_t group_first_id = 1;  // requests from here on are of the group being executed
  std::map<std::uint64_t, UnderWay> under_way;
  absl::flat_hash_map<std::uint64_t, ConnectionReads> connection_reads;  // By connection.
  std::uint64_t anti_entropy_bytes_sent = 0;
  std::uint64_t anti_entropy_bytes_received = 0;
  struct Outgoing {
    std::string frames;
    std::size_t messages = 0;
    bool is_urgent = false;
    Instant gathered_at{};  // when the last that could wait were sent
  };
  std::vector<Outgoing> outgoing;  // by receiver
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
  if (current_turn != nullptr) return current_turn->add(*this);
  is_woken = true;
  changed.notify_one();
}

bool Shard::Impl::may_execute(Turn::Length length) {
  if (length != Turn::Length::kBrief) return length == Turn::Length::kAny;
  if (slow_until.has_value() && *slow_until <= monotonic_now()) slow_until.reset();
  return !slow_until.has_value();
}

void Shard::Impl::help(Turn::Length length) {
  const MutexLock lock(mutex);
  if (is_busy || is_stopping || !has_queued()) return;
  if (!is_much() && may_execute(length)) return execute_queue(kRoundsForOthers, length);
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

// Runs until nothing is queued; after `rounds` the shard's own thread continues.
// Precondition: no thread is busy.
void Shard::Impl::execute_queue(int rounds, Turn::Length length) {
  is_busy = true;
  is_woken = false;
  do {
    taken.swap(queue);
    queue_load = {};
    if (backlog.empty()) {
      backlog.swap(bulk_queue);
      bulk_load = {};
    }
    mutex.unlock();
    execute_groups();
    mutex.lock();
  } while (has_queued() && --rounds > 0 && (rounds > kRoundsForOthers || !is_much()) &&
           may_execute(length));
  busy_since.store(kNever, std::memory_order_relaxed);
  is_busy = false;
  is_woken = has_queued();
  if (is_woken || is_stopping || wake_at < sleeping_until) changed.notify_one();
}

void Shard::Impl::execute_groups() {
  std::size_t last = 0;
  do {
    const std::size_t first = last;
    const Now at = machine_now();
    busy_since.store(at.mono, std::memory_order_relaxed);
    group_first_id = next_id;
    for (std::size_t bytes = 0;
         last < taken.size() && last < first + kMaxGroup && bytes < kMaxGroupBytes; ++last)
      bytes += bytes_of(taken[last]);
    // Before the first step of the group: what the core says now has been committed.
    for (std::size_t i = first; i < last; ++i)
      if (const auto* look = std::get_if<Look>(&taken[i])) look->callback(*core);
    resize_key_cache(at.mono);
    check_free_space(at);
    for (std::size_t i = first; i < last; ++i) handle(taken[i], at);
    handle_backlog(at);
    execute(core->flush(machine_now()));
    large_read_bytes.store(core->large_read_bytes(), std::memory_order_relaxed);
    if (core->clock_verdict() != told_verdict)
      options.on_clock_verdict(told_verdict.emplace(core->clock_verdict()));
  } while (last < taken.size());
  taken.clear();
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
  if (space.ok())
    log::info("there is room on the disk again");
  else
    log::error(std::string(space.message()));
  core->step(DiskSpaceChanged{std::string(space.message())}, at);
}

void Shard::Impl::handle(Queued& item, Now at) {
  if (auto* asked = std::get_if<Asked>(&item)) {
    if (!reject_for_reads(*asked)) handle_request(*asked, at);
  } else if (auto* received = std::get_if<Received>(&item)) {
    if (is_anti_entropy(received->message.message)) anti_entropy_bytes_received += received->bytes;
    core->step(std::move(received->message), at);
  } else if (auto* peer_up = std::get_if<PeerUp>(&item)) {
    up[peer_up->peer.value] = true;
    core->step(*peer_up, at);
  } else if (auto* peer_down = std::get_if<PeerDown>(&item)) {
    up[peer_down->peer.value] = false;
    outgoing[peer_down->peer.value].frames.clear();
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

// Rejects a write while a read is on its last attempts, since another failed commit would interrupt it
// again. Returns true if it did. The oldest request has been restarted most often.
bool Shard::Impl::reject_for_reads(Asked& asked) {
  if (!is_disk_low || under_way.empty() || under_way.begin()->second.restarts < kMostRestarts - 1)
    return false;
  const auto* command = std::get_if<ClientCommand>(&asked.request);
  if (command != nullptr ? only_reads(command->args, is_disk_low)
                         : !std::holds_alternative<ClientWrite>(asked.request))
    return false;
  const std::string text = "the node could not write: disk full. Free some space there";
  held_bytes -= asked.bytes;
  if (command != nullptr)
    std::get<OnCommand>(asked.answer)({next_id++, command_without_space(text)});
  else
    std::get<OnWrite>(asked.answer)({next_id++, self, write_without_space(text)});
  return true;
}

void Shard::Impl::handle_request(Asked& asked, Now at) {
  const std::uint64_t id = next_id++;
  UnderWay& started = under_way.emplace_hint(under_way.end(), id, asked)->second;
  if (const auto* get = std::get_if<ClientGet>(&asked.request)) started.read = *get;
  if (const auto* scan = std::get_if<ClientScan>(&asked.request)) started.read = *scan;
  if (const auto* command = std::get_if<ClientCommand>(&asked.request)) {
    started.connection = command->connection;
    if (only_reads(command->args, is_disk_low)) {
      started.read = *command;
      if (command->connection != 0) ++connection_reads[command->connection].count;
    }
  }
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
  outgoing.resize(up.size());
  options.on_shown(shown);
}

void Shard::Impl::execute(Effects& effects) {
  follow_ring();
  if (!effects.batch.empty()) {
    const Instant began = monotonic_now();
    const absl::Status committed = engine.commit(effects.batch);
    if (const Instant ended = monotonic_now(); elapsed_us(began, ended) >= kSlowCommitUs) {
      const MutexLock lock(mutex);
      slow_until = after_ms(ended, kScriptWaitsMs);
    }
    if (absl::IsResourceExhausted(committed)) {
      if (!effects.published.empty() || !effects.missed.empty())
        for (const auto kind : {PublicationKind::kMessage, PublicationKind::kKeyEvent})
          options.on_missed(kind);
      return start_over(committed);
    }
    if (!committed.ok()) die(committed);
    if (changes_catalog(effects.batch)) ++catalog_changes;
    expired_keys.store(core->expired_keys(), std::memory_order_relaxed);
    options.on_commit();
    options.on_stored(effects.batch);
  }
  if (effects.sync) {
    boost::asio::post(sync_pool, [this, asked_by = core_number] {
      const absl::Status synced = engine.sync();
      if (!synced.ok()) die(synced);
      post(SyncEnded{asked_by});
    });
  }
  const Instant next_send = send_all(effects.messages);
  answer_all(effects.replies);
  for (const PublicationKind kind : effects.missed) options.on_missed(kind);
  for (const auto& [channel, payload] : effects.published) options.on_published(channel, payload);
  for (const std::string& warning : effects.warnings) log::warn(warning);
  if (!effects.topology.empty()) options.on_topology(effects.topology);
  wake_up_at(std::min(effects.wake_at, next_send));
}

bool Shard::Impl::changes_catalog(const storage::WriteBatch& batch) const {
  const std::string prefix = storage::partition_prefix(ring.catalog());
  const auto first =
      batch.changes().lower_bound(storage::WriteBatch::Key{storage::Family::kObjects, prefix});
  return first != batch.changes().end() && first->first.first == storage::Family::kObjects &&
         first->first.second.starts_with(prefix);
}

// Returns when to look again at what gathers.
Instant Shard::Impl::send_all(const std::vector<Envelope>& messages) {
  for (const Envelope& envelope : messages) {
    const std::string bytes = encode_message(envelope.message);
    if (is_anti_entropy(envelope.message))
      anti_entropy_bytes_sent += bytes.size() * envelope.to.size();
    for (const NodeIndex to : envelope.to) {
      Outgoing& out = outgoing[to.value];
      out.messages = out.frames.empty() ? 1 : out.messages + 1;
      append_frame(out.frames, bytes);
      out.is_urgent |= !envelope.can_wait;
    }
  }
  Instant next = kNever;
  for (std::size_t i = 0; i < outgoing.size(); ++i) {
    Outgoing& out = outgoing[i];
    if (out.frames.empty()) continue;
    const Instant at = monotonic_now();
    const Instant due = after_us(out.gathered_at, out.messages > 1 ? kGatherUs : kGatherOneUs);
    if (!out.is_urgent && out.frames.size() < kGatherBytes && due > at) {
      next = std::min(next, due);
      continue;
    }
    if (!out.is_urgent) out.gathered_at = at;
    send(NodeIndex{static_cast<std::uint16_t>(i)}, out.frames);
    out.frames.clear();
    out.is_urgent = false;
  }
  return next;
}

void Shard::Impl::answer_all(std::vector<ClientReply>& replies) {
  std::vector<std::function<void()>> deferred;
  auto* const outer = std::exchange(work_after_answers, &deferred);
  for (ClientReply& reply : replies) answer(reply);
  work_after_answers = outer;
  for (const auto& work : deferred) work();
}

void Shard::Impl::answer(ClientReply& reply) {
  const std::uint64_t id = std::visit([](const auto& r) { return r.id; }, reply);
  auto it = under_way.begin();  // Most requests are answered in order.
  if (it == under_way.end() || it->first != id) it = under_way.find(id);
  KV_CHECK(it != under_way.end(), "every request is answered once");
  held_bytes -= it->second.bytes;  // first: who is answered may ask again
  if (const auto reads = connection_reads.find(it->second.connection);
      reads != connection_reads.end()) {
    reads->second.overtaken_by = std::max(reads->second.overtaken_by, id);
    if (std::holds_alternative<ClientCommand>(it->second.read) && --reads->second.count == 0)
      connection_reads.erase(reads);
  }
  if (auto* written = std::get_if<ClientWriteReply>(&reply))
    std::get<OnWrite>(it->second.answer)(*written);
  else if (auto* command = std::get_if<ClientCommandReply>(&reply))
    std::get<OnCommand>(it->second.answer)(std::move(*command));
  else if (auto* change = std::get_if<ClientChangeReply>(&reply))
    std::get<OnChange>(it->second.answer)(*change);
  else
    std::get<OnRead>(it->second.answer)(std::move(std::get<ClientReadReply>(reply)));
  under_way.erase(it);
}

// Removes the reads that can begin again after a failed commit from `under_way`, and returns them in order.
std::vector<Asked> Shard::Impl::take_repeatable_reads() {
  auto connections = std::exchange(connection_reads, {});
  for (const auto& [id, started] : under_way) {
    if (id >= group_first_id) break;  // The failed group has had no effect.
    if (started.connection == 0 || std::holds_alternative<ClientCommand>(started.read)) continue;
    std::uint64_t& overtaken_by = connections[started.connection].overtaken_by;
    overtaken_by = std::max(overtaken_by, id);
  }
  std::vector<Asked> reads;
  for (auto next = under_way.begin(); next != under_way.end();) {
    const auto it = next++;
    UnderWay& started = it->second;
    if (std::holds_alternative<std::monostate>(started.read) || started.restarts == kMostRestarts ||
        it->first < connections[started.connection].overtaken_by)
      continue;
    const auto repeat = [&](auto& read) {
      reads.push_back(
          {std::move(read), std::move(started.answer), started.bytes, started.restarts + 1});
    };
    if (auto* get = std::get_if<ClientGet>(&started.read))
      repeat(*get);
    else if (auto* scan = std::get_if<ClientScan>(&started.read))
      repeat(*scan);
    else
      repeat(std::get<ClientCommand>(started.read));
    under_way.erase(it);
  }
  return reads;
}

void Shard::Impl::start_over(const absl::Status& why) {
  if (const Instant at = monotonic_now(); at >= log_failed_commit_from) {
    log_failed_commit_from = after_ms(at, kLogFailedCommitsEveryMs);
    log::error(absl::StrCat("nothing of the last group was written: ", std::string(why.message())));
  }
  const std::string text = absl::StrCat("the node could not write: ", std::string(why.message()));
  const WriteResult refused = write_without_space(text);
  WriteResult unknown{Outcome::kUnknown,
                      absl::StatusCode::kDeadlineExceeded,
                      text + "; it may have been stored",
                      {},
                      {},
                      0};
  std::vector<Asked> reads = take_repeatable_reads();
  for (auto& [id, started] : std::exchange(under_way, {})) {
    held_bytes -= started.bytes;
    if (auto* on_write = std::get_if<OnWrite>(&started.answer))
      (*on_write)({id, self, id >= group_first_id ? refused : unknown});
    else if (auto* on_command = std::get_if<OnCommand>(&started.answer))
      (*on_command)(
          {id, id >= group_first_id
                   ? command_without_space(text)
                   : failed(RedisFailure::kUnknown,
                            absl::StrCat("MISCONF ", text, "; it may have been executed"))});
    else if (auto* on_change = std::get_if<OnChange>(&started.answer))
      (*on_change)({id, absl::StatusCode::kDeadlineExceeded,
                    text + "; the cluster may have changed all the same: `kv cluster status`"});
    else
      std::get<OnRead>(started.answer)(unreadable(id, text));
  }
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
  if (is_disk_low)
    core->step(DiskSpaceChanged{std::string(space.message()), after_ms(monotonic_now(), kFullMs)},
               machine_now());
  for (Asked& read : reads) handle_request(read, machine_now());
  wake_up_at(monotonic_now());
}

void Shard::Impl::wake_up_at(Instant at) {
  const MutexLock lock(mutex);
  wake_at = at;
}

// ---- The public face --------------------------------------------------------------------------------------------------

Shard::Shard(const Options& options, const Ring& ring, NodeIndex self, storage::Engine& engine,
             Send send)
    : impl_(std::make_unique<Impl>(options, ring, self, engine, std::move(send))) {}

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
  for (Impl* shard : shards_) shard->help(shard == shards_.back() ? length_ : Length::kNone);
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
void Shard::post(PeerDown event) { impl_->post(event); }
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
