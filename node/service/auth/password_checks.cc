#include "node/service/auth/password_checks.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <memory>
#include <utility>

namespace kv::auth {
namespace {

constexpr std::size_t kMostRight = 64 * 1024;
constexpr std::size_t kMostWrong = 1024;
constexpr std::int64_t kLookEveryMs = 20;

Fingerprint fingerprint_of(const PasswordChecks::Attempt& attempt) {
  return fingerprint({attempt.host, attempt.name, attempt.hash, attempt.password});
}

// Its neighbour makes room, which is one at random.
void keep(std::set<Fingerprint>& kept, std::size_t most, const Fingerprint& one) {
  const auto next = std::next(kept.insert(one).first);
  if (kept.size() > most) kept.erase(next == kept.end() ? kept.begin() : next);
}

}  // namespace

void PasswordChecks::stop() {
  {
    const MutexLock lock(mutex_);
    is_stopped_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

std::optional<PasswordChecks::Verdict> PasswordChecks::remembered(const Attempt& attempt) const {
  const Fingerprint of = fingerprint_of(attempt);
  const MutexLock lock(mutex_);
  if (right_.contains(of)) return Verdict::kRight;
  if (wrong_.contains(of)) return Verdict::kWrong;
  return std::nullopt;
}

void PasswordChecks::check(const Attempt& attempt, const Done& done) {
  const Fingerprint of = fingerprint_of(attempt);
  Job job{of, [this, of, stored = std::string(attempt.hash), given = std::string(attempt.password),
               is_plain = attempt.is_plain] { return judge(of, stored, given, is_plain); }};
  if (!enqueue(std::string(attempt.host), std::move(job), {done, attempt.deadline}))
    done(Verdict::kBusy);
}

// In a queue that no login shares: an admin can change a password while somebody guesses it.
void PasswordChecks::hash(const std::string& password, const std::string& old_hash,
                          const std::function<void(const std::string&)>& done) {
  const auto made = std::make_shared<std::string>();
  Job job{std::nullopt, [made, password, old_hash] {
            const bool is_same =
                is_password_hash(old_hash) && is_password_of(old_hash, password).value_or(false);
            *made = is_same ? old_hash : hash_password(password);
            return Verdict::kRight;
          }};
  if (!enqueue("", std::move(job), {[made, done](Verdict) { done(*made); }})) done("");
}

bool PasswordChecks::enqueue(const std::string& host, Job job, Waiter waiter) {
  const MutexLock lock(mutex_);
  if (is_stopped_ || attempts_ >= kMostAttempts) return false;
  if (queues_.size() >= kMostHosts && !queues_.contains(host)) return false;
  Queue& queue = queues_[host];
  if (queue.attempts >= kMostAttemptsOfHost) return false;
  const auto alike = std::find_if(queue.jobs.begin(), queue.jobs.end(), [&](const Job& other) {
    return job.of.has_value() && other.of == job.of;
  });
  const bool is_new = alike == queue.jobs.end();
  if (is_new && queue.jobs.size() >= kMostJobsOfHost) return false;
  job.since = now_();
  Job& joined = is_new ? queue.jobs.emplace_back(std::move(job)) : *alike;
  joined.waiting.push_back(std::move(waiter));
  ++joined.attempts;
  ++queue.attempts;
  ++attempts_;
  wake_.notify_one();
  return true;
}

std::size_t PasswordChecks::places_of_wrong(const std::string& host) const {
  const auto wrong = wrong_of_.find(host);
  if (wrong == wrong_of_.end()) return 0;
  const std::int64_t left_ms =
      std::max<std::int64_t>(elapsed_us(now_(), wrong->second.until) / 1000, 0);
  return static_cast<std::size_t>((left_ms + kWrongMs - 1) / kWrongMs);
}

void PasswordChecks::note_wrong(const std::string& host) {
  const Instant now = now_();
  std::erase_if(wrong_of_, [now](const auto& entry) { return entry.second.until <= now; });
  Wrong& wrong = wrong_of_.try_emplace(host, Wrong{now}).first->second;
  wrong.until = after_ms(wrong.until, ++wrong.count > kMostMistakes ? kGuessMs : kWrongMs);
  if (!wrong.ran_out.has_value() && places_of_wrong(host) >= kPlacesOfHost) wrong.ran_out = now;
}

// A password that was right from another machine has had to wait for its turn, but is not hashed again.
PasswordChecks::Verdict PasswordChecks::judge(const Fingerprint& of, const std::string& hash,
                                              const std::string& password, bool is_plain) {
  const Fingerprint anywhere = fingerprint({hash, password});
  MutexLock lock(mutex_);
  if (!right_.contains(anywhere)) {
    lock.unlock();
    if (!is_plain) ++hashed_;
    const std::optional<bool> is_right =
        is_plain ? fingerprint({hash}) == fingerprint({password}) : is_password_of(hash, password);
    if (!is_right.has_value()) return Verdict::kBusy;
    lock.lock();
    if (!*is_right) {
      keep(wrong_, kMostWrong, of);
      return Verdict::kWrong;
    }
    keep(right_, kMostRight, anywhere);
  }
  keep(right_, kMostRight, of);
  return Verdict::kRight;
}

// Of those that have a place; end() if none has.
PasswordChecks::Queues::iterator PasswordChecks::next_after(const std::string& host) {
  auto next = queues_.upper_bound(host);
  for (std::size_t left = queues_.size(); left > 0; --left, ++next) {
    if (next == queues_.end()) next = queues_.begin();
    if (places_of_wrong(next->first) < kPlacesOfHost) return next;
  }
  return queues_.end();
}

void PasswordChecks::pop(Queue& queue, std::vector<Waiter>& told) {
  Job& job = queue.jobs.front();
  std::move(job.waiting.begin(), job.waiting.end(), std::back_inserter(told));
  queue.attempts -= job.attempts;
  attempts_ -= job.attempts;
  queue.jobs.pop_front();
}

void PasswordChecks::pop_overdue(std::vector<Waiter>& told) {
  const Instant now = now_();
  if (now < next_look_ && !is_stopped_) return;
  next_look_ = after_ms(now, kLookEveryMs);
  const auto has_time = [now](const Waiter& waiter) {
    return waiter.deadline == Instant{} || now < waiter.deadline;
  };
  for (auto& [host, queue] : queues_) {
    const bool is_held = places_of_wrong(host) >= kPlacesOfHost;
    const Instant ran_out = is_held ? wrong_of_.at(host).ran_out.value_or(now) : now;
    while (!queue.jobs.empty() &&
           (is_stopped_ || after_ms(std::max(queue.jobs.front().since, ran_out), kHoldMs) <= now))
      pop(queue, told);
    for (Job& job : queue.jobs) {
      const auto late = std::partition(job.waiting.begin(), job.waiting.end(), has_time);
      std::move(late, job.waiting.end(), std::back_inserter(told));
      job.waiting.erase(late, job.waiting.end());
    }
  }
  std::erase_if(queues_, [](const auto& entry) { return entry.second.jobs.empty(); });
}

void PasswordChecks::work() {
  std::string last;  // the host that has had its turn
  MutexLock lock(mutex_);
  for (;;) {
    wake_.wait(lock.native(), [this] {
      mutex_.assert_held();
      return is_stopped_ || !queues_.empty();
    });
    if (queues_.empty()) return;
    std::vector<Waiter> told;
    Verdict verdict = Verdict::kBusy;
    pop_overdue(told);
    if (told.empty()) {
      const auto host = next_after(last);
      if (host == queues_.end()) {
        wake_.wait_for(lock.native(), std::chrono::milliseconds(kLookEveryMs));
        continue;
      }
      last = host->first;
      Job& job = host->second.jobs.front();  // it stays there, so that others can join it
      lock.unlock();
      verdict = job.run();
      lock.lock();
      if (verdict == Verdict::kWrong) note_wrong(last);
      pop(host->second, told);
      if (host->second.jobs.empty()) queues_.erase(host);
    }
    lock.unlock();
    for (const Waiter& waiter : told) waiter.done(verdict);
    told.clear();
    lock.lock();
  }
}

}  // namespace kv::auth
