// Hashes passwords on a thread of its own, one at a time, and remembers the verdicts: so logins cannot take more than one core and the
// memory of one hash, and a password that was seen before costs one fingerprint.
//
// Machines take turns. Each has a few places for wrong passwords, which come back slowly. While it
// has none, nothing of it is checked, so that who guesses gets little of the processor.
// A verdict is given at once only to a machine that has had it before.
// Else somebody could fill the queue, and try passwords against the memory as fast as the network allows.
//
// Thread-safe.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "node/base/mutex.h"
#include "node/runtime/shard/clock.h"
#include "node/service/auth/password.h"

namespace kv::auth {

class PasswordChecks {
 public:
  static constexpr std::size_t kPlacesOfHost = 16;
  static constexpr std::int64_t kWrongMs = 1000;  // so often a wrong password gives its place back
  // Programs with outdated passwords come to an end. After so many without a pause, somebody guesses, and waits longer.
  static constexpr std::size_t kMostMistakes = 64;
  static constexpr std::int64_t kGuessMs = 10'000;
  // So long an attempt waits for a place. A guesser thus gets its rejections slowly, too.
  static constexpr std::int64_t kHoldMs = 5000;
  // Of what waits. Attempts with the same name and password share a job.
  static constexpr std::size_t kMostHosts = 256;
  static constexpr std::size_t kMostJobsOfHost = 1024;
  static constexpr std::size_t kMostAttemptsOfHost = 8 * 1024;
  static constexpr std::size_t kMostAttempts = 32 * 1024;

  struct Attempt {
    std::string_view host;
    std::string_view name;
    std::string_view hash;  // empty: no password is right
    std::string_view password;
    bool is_plain = false;  // `hash` is the right password itself
    Instant deadline{};     // it is told kBusy then, and the check goes on; {}: none
  };
  enum class Verdict { kRight, kWrong, kBusy };
  using Done = std::function<void(Verdict)>;

  explicit PasswordChecks(std::function<Instant()> now = monotonic_now)
      : now_(std::move(now)), thread_([this] { work(); }) {}
  ~PasswordChecks() { stop(); }
  void stop();  // who waits is told kBusy

  std::optional<Verdict> remembered(const Attempt& attempt) const;
  // Both call back once: at once if it is busy, else on its thread.
  void check(const Attempt& attempt, const Done& done);
  // Gives `old_hash` if that is of the same password. An empty hash: busy.
  void hash(const std::string& password, const std::string& old_hash,
            const std::function<void(const std::string&)>& done);

  std::uint64_t hashed() const { return hashed_; }  // for check()

 private:
  struct Waiter {
    Done done;
    Instant deadline{};
  };
  struct Job {
    std::optional<Fingerprint> of;  // none: no other is like it
    std::function<Verdict()> run;
    Instant since{};
    std::size_t attempts = 0;  // that have joined it, whether or not they still wait
    std::vector<Waiter> waiting{};
  };
  struct Queue {
    std::deque<Job> jobs;
    std::size_t attempts = 0;
  };
  using Queues = std::map<std::string, Queue>;  // by host; none is empty

  struct Wrong {
    Instant until;  // when all places of the host are free again
    std::size_t count = 0;
    std::optional<Instant> ran_out{};  // of places, for the first time
  };

  bool enqueue(const std::string& host, Job job, Waiter waiter);
  Verdict judge(const Fingerprint& of, const std::string& hash, const std::string& password,
                bool is_plain);
  Queues::iterator next_after(const std::string& host) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Both add who is to be told to `told`.
  void pop(Queue& queue, std::vector<Waiter>& told) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void pop_overdue(std::vector<Waiter>& told) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::size_t places_of_wrong(const std::string& host) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void note_wrong(const std::string& host) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void work();

  const std::function<Instant()> now_;
  std::atomic<std::uint64_t> hashed_{0};
  mutable Mutex mutex_;
  std::condition_variable wake_;
  Queues queues_ ABSL_GUARDED_BY(mutex_);
  std::size_t attempts_ ABSL_GUARDED_BY(mutex_) = 0;               // in queues_
  Instant next_look_ ABSL_GUARDED_BY(mutex_){};                    // for what is overdue
  std::map<std::string, Wrong> wrong_of_ ABSL_GUARDED_BY(mutex_);  // by host
  std::set<Fingerprint> right_ ABSL_GUARDED_BY(mutex_);
  // Kept apart, so that wrong passwords push no right ones out.
  std::set<Fingerprint> wrong_ ABSL_GUARDED_BY(mutex_);
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace kv::auth
