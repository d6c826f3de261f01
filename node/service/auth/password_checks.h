// Hashes passwords on a thread of its own, one at a time, and remembers the verdicts: so logins cannot take more than one core and the
// memory of one hash, and a password that was seen before costs one fingerprint.
//
// Machines take turns, and each has only a few places. A wrong password keeps its place for a while, so that who guesses gets little of
// the processor. A verdict is given at once only to a machine that has had it before.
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
  static constexpr std::size_t kMostOfHost = 16;  // different passwords that wait, or were wrong
  static constexpr std::int64_t kWrongMs = 1000;  // so often one of those gives its place back
  // Programs with outdated passwords come to an end. After so many without a pause, somebody guesses, and waits longer.
  static constexpr std::size_t kMostMistakes = 64;
  static constexpr std::int64_t kGuessMs = 10'000;
  static constexpr std::size_t kMostHosts = 256;
  static constexpr std::size_t kMostAlike = 1024;  // attempts that wait for the same verdict
  static constexpr std::size_t kMostAttempts = 32 * 1024;

  struct Attempt {
    std::string_view host;
    std::string_view name;
    std::string_view hash;  // empty: no password is right
    std::string_view password;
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
  // An empty hash: busy.
  void hash(const std::string& password, const std::function<void(const std::string&)>& done);

  std::uint64_t hashed() const { return hashed_; }  // for check()

 private:
  struct Job {
    std::optional<Fingerprint> of;  // none: no other is like it
    std::function<Verdict()> run;
    std::vector<Done> waiting{};
  };

  struct Wrong {
    Instant until;  // when all places of the host are free again
    std::size_t count = 0;
  };

  bool enqueue(const std::string& host, Job job, const Done& done);
  Verdict judge(const Fingerprint& of, const std::string& hash, const std::string& password);
  std::size_t places_of_wrong(const std::string& host) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void note_wrong(const std::string& host) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void work();

  const std::function<Instant()> now_;
  std::atomic<std::uint64_t> hashed_{0};
  mutable Mutex mutex_;
  std::condition_variable wake_;
  std::map<std::string, std::deque<Job>> jobs_ ABSL_GUARDED_BY(mutex_);  // by host
  std::size_t attempts_ ABSL_GUARDED_BY(mutex_) = 0;                     // in jobs_
  std::map<std::string, Wrong> wrong_of_ ABSL_GUARDED_BY(mutex_);        // by host
  std::set<Fingerprint> right_ ABSL_GUARDED_BY(mutex_);
  // Kept apart, so that wrong passwords push no right ones out.
  std::set<Fingerprint> wrong_ ABSL_GUARDED_BY(mutex_);
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace kv::auth
