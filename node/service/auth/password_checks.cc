#include "node/service/auth/password_checks.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace kv::auth {
namespace {

constexpr std::size_t kMostRight = 64 * 1024;
constexpr std::size_t kMostWrong = 1024;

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
  Job job{of, [this, of, stored = std::string(attempt.hash),
               given = std::string(attempt.password)] { return judge(of, stored, given); }};
  if (!enqueue(std::string(attempt.host), std::move(job), done)) done(Verdict::kBusy);
}

// In a queue that no login shares: an admin can change a password while somebody guesses it.
void PasswordChecks::hash(const std::string& password,
                          const std::function<void(const std::string&)>& done) {
  const auto made = std::make_shared<std::string>();
  Job job{std::nullopt, [made, password] {
            *made = hash_password(password);
            return Verdict::kRight;
          }};
  if (!enqueue("", std::move(job), [made, done](Verdict) { done(*made); })) done("");
}

bool PasswordChecks::enqueue(const std::string& host, Job job, const Done& done) {
  const MutexLock lock(mutex_);
  if (is_stopped_ || attempts_ >= kMostAttempts) return false;
  if (jobs_.size() >= kMostHosts && !jobs_.contains(host)) return false;
  const std::size_t wrong = places_of_wrong(host);
  if (wrong >= kMostOfHost) return false;
  std::deque<Job>& jobs = jobs_[host];
  const auto alike = std::find_if(jobs.begin(), jobs.end(), [&](const Job& other) {
    return job.of.has_value() && other.of == job.of;
  });
  const bool is_new = alike == jobs.end();
  if (is_new ? jobs.size() + wrong >= kMostOfHost : alike->waiting.size() >= kMostAlike)
    return false;
  (is_new ? jobs.emplace_back(std::move(job)) : *alike).waiting.push_back(done);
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
  // However many had waited together, a place comes back in time.
  constexpr std::int64_t kLongestMs = std::int64_t{kMostOfHost - 1} * kWrongMs + kGuessMs;
  wrong.until = std::min(wrong.until, after_ms(now, kLongestMs));
}

// A password that was right from another machine has had to wait for its turn, but is not hashed again.
PasswordChecks::Verdict PasswordChecks::judge(const Fingerprint& of, const std::string& hash,
                                              const std::string& password) {
  const Fingerprint anywhere = fingerprint({hash, password});
  MutexLock lock(mutex_);
  if (!right_.contains(anywhere)) {
    lock.unlock();
    ++hashed_;
    const std::optional<bool> is_right = is_password_of(hash, password);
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

void PasswordChecks::work() {
  std::string last;  // the host that has had its turn
  MutexLock lock(mutex_);
  for (;;) {
    wake_.wait(lock.native(), [this] {
      mutex_.assert_held();
      return is_stopped_ || !jobs_.empty();
    });
    if (jobs_.empty()) return;
    auto host = jobs_.upper_bound(last);
    if (host == jobs_.end()) host = jobs_.begin();
    last = host->first;
    Job& job = host->second.front();  // it stays there, so that others can join it
    Verdict verdict = Verdict::kBusy;
    if (!is_stopped_) {
      lock.unlock();
      verdict = job.run();
      lock.lock();
    }
    if (verdict == Verdict::kWrong) note_wrong(last);
    std::vector<Done> waiting = std::move(job.waiting);
    attempts_ -= waiting.size();
    host->second.pop_front();
    if (host->second.empty()) jobs_.erase(host);
    lock.unlock();
    for (const Done& done : waiting) done(verdict);
    waiting.clear();
    lock.lock();
  }
}

}  // namespace kv::auth
