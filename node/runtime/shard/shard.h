// Runs one core: one queue in, and the effects executed in their order.
//
// Whatever has been queued while the last group was committed makes up the next group, and shares one commit: group commit
// without a timer or a lock on the data.
//
// One thread at a time executes the queue. It is the thread that brought the work, where a Turn
// says so and the shard is idle: a request is then answered without waking another thread. Else it
// is the shard's own, which also keeps the times and takes over when the work does not end. Syncs
// run on a thread of their own, so that only requests that wait for the disk wait for it.
//
// What comes in bulk (batches, scans, pages of anti-entropy, writes that nobody waits for any more) takes turns with all the rest:
// a step of about a millisecond, or as much time as the rest needs. So a single request waits for little else.
//
// While hardly any disk space is left, the core takes only what frees space. A disk that is full
// all the same makes the commit fail with nothing changed: the core, which has gone ahead, is read
// anew from the engine. The writes of that group are answered "not applied" and earlier ones under
// way "outcome unknown"; reads begin again. Any other failure of a commit or a sync ends the
// process.
//
// Thread-safe, but for start() and stop().
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/core/core.h"
#include "node/messages/redis_failure.h"

namespace kv {

class CacheShares;
class OutgoingFrames;

class Shard {
  struct Impl;

 public:
  struct Options {
    CoreOptions core;
    std::size_t max_queued_requests = 10'000;
    std::size_t max_queued_bytes = 64 << 20;
    std::uint64_t seed = 0;
    // If set, it sizes the key cache in place of `core.key_cache_bytes`.
    std::shared_ptr<CacheShares> cache_shares{};
    std::function<void()> on_commit = [] {};  // after each; does not block
    std::function<void(const std::string& channel, const std::string& payload)> on_published =
        [](const std::string&, const std::string&) {};  // likewise
    // With what a commit has stored, before any request that it answers. Does not block.
    std::function<void(const storage::WriteBatch&)> on_stored = [](const storage::WriteBatch&) {};
    // Publications of another node were lost on their way here. Does not block.
    std::function<void(PublicationKind)> on_missed = [](PublicationKind) {};
    // A later version of the topology is on the disk; all shards are to be told of it (NewTopology).
    std::function<void(const std::string& document)> on_topology = [](const std::string&) {};
    std::function<void(std::uint64_t version)> on_shown = [](std::uint64_t) {
    };  // by this shard, from now on
    // The shard's verdict on the machine's wall clock has changed. Does not block.
    std::function<void(const ClockVerdict&)> on_clock_verdict = [](const ClockVerdict&) {};
  };

  using OnWrite = std::function<void(const ClientWriteReply&)>;
  using OnRead = std::function<void(ClientReadReply)>;
  using OnCommand = std::function<void(ClientCommandReply)>;
  using OnChange = std::function<void(const ClientChangeReply&)>;
  using OnTime = std::function<void(std::int64_t cpu_us)>;

  // While a Turn lives on a thread, what this thread queues waits for its end. Then this thread
  // executes it, unless another is at it. If it has queued a little work at each of several shards, it
  // executes them together, with one commit and one send to each peer. A shard with much work uses its
  // own thread, which may begin before the turn ends. A Turn inside another one joins the outer one.
  class Turn {
   public:
    // kBrief: others depend on this thread, so a shard with scripts or slow commits uses its own.
    enum class Length : std::uint8_t { kAny, kBrief };
    explicit Turn(Length length = Length::kAny);
    ~Turn();
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;

    // True if this thread has queued something that waits for the end of the turn.
    bool has_work() const { return !shards_.empty(); }

   private:
    friend class Shard;
    void add(Impl& shard);

    const Length length_;
    std::vector<Impl*> shards_;  // that this thread has queued something at
  };

  // While one lives on a thread, the requests that this thread submits are executed as bulk.
  class Bulk {
   public:
    Bulk();
    ~Bulk();
    Bulk(const Bulk&) = delete;
    Bulk& operator=(const Bulk&) = delete;

   private:
    const bool outer_;
  };

  // Called from a request's callback, this runs `work` once the whole group has been answered, so
  // that a transport can send those answers together. Anywhere else it runs `work` at once.
  static void after_answers(std::function<void()> work);

  // `ring`, `engine` and `outgoing` outlive the shard. All shards of a node share the last two.
  // The callbacks of one shard come from one thread at a time.
  Shard(const Options& options, const Ring& ring, NodeIndex self, storage::Engine& engine,
        OutgoingFrames& outgoing);
  ~Shard();

  absl::Status recover(bool keep_actors, bool is_same_disk = true);  // before start(); see Core
  void start();
  void stop();  // what is queued is executed first; then nothing more

  // Requests; their ids are set here. Each gets one answer, unless false is returned: the queue is full or the shard has
  // stopped.
  bool submit(ClientWrite write, OnWrite answer);
  bool submit(ClientGet get, OnRead answer);
  // `took`, if given, hears before the answer how long this shard has read for it.
  bool submit(ClientScan scan, OnRead answer, OnTime took = nullptr);
  bool submit(ClientCommand command, OnCommand answer);
  bool submit(ClientControl control, OnCommand answer);
  bool submit(ClientChange change, OnChange answer);  // to the first shard
  // These answer a rejected request themselves, so the caller need not keep a copy of `answer`.
  void submit_or_reject(ClientCommand&& command, OnCommand&& answer);
  void submit_or_reject(ClientControl&& control, OnCommand&& answer);

  // From the peers' side; never refused, since what a peer may have under way is bounded.
  void post(FromPeer message, std::size_t encoded_bytes);
  void post(PeerUp event);
  void post(PeerDown event);
  void post(WallHeard event);
  void post(NewTopology event);
  void post(TopologyHeard event);  // to the first shard

  void post(NewSizeLimits event);

  // How often a commit has changed the catalog, if this shard has it. It counts before anybody hears of the commit.
  std::uint64_t catalog_changes() const;
  std::uint64_t expired_keys() const;  // of Redis databases, that this shard has deleted

  // Whether it has finished neither a group nor a script for kHungMs, as when its disk hangs.
  bool is_hung(Instant now) const;
  static constexpr std::int64_t kHungMs = 10'000;

  std::size_t held_bytes() const;  // of the requests that have no answer yet

  // Calls back with the state of the shard.
  void inspect(std::function<void(const CoreStatus&)> callback);

  // Calls back with the core, between two groups of events. Not after stop().
  void look(std::function<void(const Core&)> callback);

 private:
  std::unique_ptr<Impl> impl_;
};

// All shards of the node, and which of them owns a partition. Thread-safe.
class Shards {
 public:
  explicit Shards(std::vector<std::unique_ptr<Shard>> shards) : shards_(std::move(shards)) {}

  Shard& of(Partition partition) const { return *shards_[partition.value % shards_.size()]; }
  const std::vector<std::unique_ptr<Shard>>& all() const { return shards_; }

 private:
  std::vector<std::unique_ptr<Shard>> shards_;
};

// Hands a ClientCommand or a ClientControl to the shard of its partition, or answers that the queue
// is full. `done` is called once, on any thread. Thread-safe.
template <typename Request>
void submit_command(const Shards& shards, Request request, Shard::OnCommand done) {
  Shard& shard = shards.of(request.partition);
  shard.submit_or_reject(std::move(request), std::move(done));
}

}  // namespace kv
