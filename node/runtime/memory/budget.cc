#include "node/runtime/memory/budget.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/runtime/log/log.h"

namespace kv {
namespace {

constexpr std::array<const char*, kMemoryKinds> kKindNames = {
    "requests",        "redis_commands", "redis_replies",  "messages",      "transactions",
    "subscriptions",   "client_names",   "scripts",        "lua_states",    "running_scripts",
    "merge_functions", "grpc_requests",  "grpc_responses", "http_requests", "http_responses",
    "watchers",        "tracking",       "slow_log",       "without_login"};
constexpr std::array kKindsOfWork = {MemoryKind::kRunningScripts, MemoryKind::kMergeFunctions};

constexpr std::chrono::milliseconds kEnforceEvery{250};
constexpr std::chrono::milliseconds kEnforceEveryWhenShort{10};
constexpr std::chrono::milliseconds kSilentTurn{100};  // then another client gets it
constexpr std::chrono::seconds kLogPeriod{10};
constexpr std::size_t kLoggedInPeriod = 10;

std::string size_in_words(std::size_t bytes) {
  return bytes < (10 << 20) ? absl::StrCat(bytes >> 10, " KiB") : absl::StrCat(bytes >> 20, " MiB");
}

std::ptrdiff_t change_from(std::size_t before, std::size_t now) {
  return static_cast<std::ptrdiff_t>(now) - static_cast<std::ptrdiff_t>(before);
}

}  // namespace

MemoryBudget::MemoryBudget(Options options) : options_(std::move(options)) {}

MemoryBudget::~MemoryBudget() {
  {
    const MutexLock lock(wake_mutex_);
    is_stopping_ = true;
    wake_.notify_one();
  }
  if (thread_.joinable()) thread_.join();
}

MemoryBudget& MemoryBudget::unlimited() {
  static auto* const budget = new MemoryBudget(Options{});  // threads may outlive main()
  return *budget;
}

void MemoryBudget::start() {
  thread_ = std::thread([this] { run(); });
}

void MemoryBudget::run() {
  for (;;) {
    enforce(Clock::now());
    const bool is_urgent = used() + used(MemoryKind::kWithoutLogin) > short_from(limit());
    MutexLock lock(wake_mutex_);
    wake_.wait_for(lock.native(), is_urgent ? kEnforceEveryWhenShort : kEnforceEvery, [this] {
      wake_mutex_.assert_held();
      return is_woken_ || is_stopping_;
    });
    is_woken_ = false;
    if (is_stopping_) return;
  }
}

void MemoryBudget::add(MemoryKind kind, std::ptrdiff_t bytes) {
  const auto change = static_cast<std::size_t>(bytes);
  by_kind_[static_cast<std::size_t>(kind)].fetch_add(change, std::memory_order_relaxed);
  if (kind != MemoryKind::kWithoutLogin) used_.fetch_add(change, std::memory_order_relaxed);
  const std::size_t all = used() + used(MemoryKind::kWithoutLogin);
  if (bytes <= 0 || all <= short_from(limit()) || all - change > short_from(limit())) return;
  const MutexLock lock(wake_mutex_);
  is_woken_ = true;
  wake_.notify_one();
}

std::shared_ptr<void> MemoryBudget::add_source(MemoryKind kind, std::function<std::size_t()> bytes,
                                               std::function<void()> shrink) {
  const MutexLock lock(sources_mutex_);
  const auto source = sources_.insert(sources_.end(), {kind, std::move(bytes), std::move(shrink)});
  return {this, [this, source](void*) {
            const MutexLock removing(sources_mutex_);
            add(source->kind, change_from(source->charged, 0));
            sources_.erase(source);
          }};
}

std::shared_ptr<void> MemoryBudget::set_lender(std::function<void(std::size_t)> lend) {
  const MutexLock lock(sources_mutex_);
  lend_ = std::move(lend);
  return {this, [this](void*) {
            const MutexLock removing(sources_mutex_);
            lend_ = nullptr;
            borrowed_ = 0;
          }};
}

// Work uses idle memory of clients first, but leaves them half of theirs if the cache can help.
void MemoryBudget::borrow() {
  constexpr std::size_t kStep = 1 << 20;
  if (lend_ == nullptr) return;
  std::size_t work = 0;
  for (const MemoryKind kind : kKindsOfWork) work += used(kind);
  const std::size_t all = used_;
  const std::size_t wanted =
      std::min<std::size_t>({work, all - std::min(all, limit() / 2), options_.lendable.bytes});
  const std::size_t bytes = wanted / kStep * kStep;
  if (bytes == borrowed_) return;
  lend_(bytes);
  borrowed_ = bytes;
}

void MemoryBudget::read_sources() {
  const MutexLock lock(sources_mutex_);
  borrow();  // or caches would shrink for a script that has just grown
  for (Source& source : sources_) {
    // To empty a small cache would only cost time.
    if (source.shrink && is_short() && source.charged > limit() / 16) source.shrink();
    const std::size_t bytes = source.bytes();
    add(source.kind, change_from(std::exchange(source.charged, bytes), bytes));
  }
  borrow();
}

bool MemoryBudget::should_wait(MemoryKind kind) {
  if (!is_short() || used(kind) <= limit() / 4) return false;
  has_waiter_ = true;
  return true;
}

std::uint64_t MemoryBudget::total() const {
  std::uint64_t bytes = limit();
  for (const Use& use : options_.reserved) bytes += use.bytes;
  return bytes;
}

std::vector<MemoryBudget::Use> MemoryBudget::uses() const {
  std::vector<Use> all = options_.reserved;
  for (Use& use : all)
    if (use.kind == options_.lendable.kind) use.bytes -= borrowed_;
  all.reserve(all.size() + kMemoryKinds);
  for (std::size_t i = 0; i < kMemoryKinds; ++i) all.push_back({kKindNames[i], by_kind_[i]});
  return all;
}

// ---- Accounts -----------------------------------------------------------------------------------

void MemoryBudget::settle(MemoryAccount& account, std::size_t slot) {
  constexpr std::size_t kChunk = MemoryAccount::kChunkBytes;
  const MutexLock lock(mutex_);
  const std::size_t bytes = account.exact_[slot] / kChunk * kChunk;
  const std::size_t before = std::exchange(account.charged_[slot], bytes);
  if (slot != MemoryAccount::kShared)
    add(static_cast<MemoryKind>(slot), change_from(before, bytes));
  if (slot == static_cast<std::size_t>(MemoryKind::kRedisCommands)) account.is_waiting_ = false;
  if (account.charged(MemoryKind::kRedisCommands) < MemoryAccount::kAlwaysRead) {
    account.had_turn_ = false;
    if (turn_ == &account) turn_ = nullptr;
  }
  if (std::ranges::all_of(account.charged_, [](std::size_t each) { return each == 0; }))
    accounts_.erase(&account);
  else if (before == 0 && accounts_.insert(&account).second)
    account.moved_at_ = Clock::now();
}

void MemoryBudget::forget(MemoryAccount& account) {
  const MutexLock lock(mutex_);
  if (turn_ == &account) turn_ = nullptr;
  if (accounts_.erase(&account) == 0) return;
  for (std::size_t i = 0; i < kMemoryKinds; ++i)
    add(static_cast<MemoryKind>(i), change_from(account.charged_[i], 0));
}

// One client is always read from, or all could wait for each other in the midst of their commands.
bool MemoryBudget::take_turn(MemoryAccount& account, Clock::time_point now) {
  const MutexLock lock(mutex_);
  // After a long wait TCP takes seconds to resume. A client that has lost its turn by that silence
  // may finish, or it would wait again, and lose the next one too.
  if (account.had_turn_ && used() <= limit()) return true;
  if (turn_ != nullptr && turn_ != &account) {
    turn_->note_progress(now);
    const bool is_silent =
        now - turn_->moved_at_ >
        (used() > limit() ? options_.patience : std::min(options_.patience, kSilentTurn));
    if (!is_silent && (is_short() || now - turn_since_ <= options_.patience)) {
      if (!std::exchange(account.is_waiting_, true)) ++slowed_;
      account.moved_at_ = now;  // it is not to blame
      has_waiter_ = true;
      return false;
    }
  }
  if (std::exchange(turn_, &account) != &account) account.moved_at_ = turn_since_ = now;
  account.is_waiting_ = false;
  account.had_turn_ = true;
  return true;
}

void MemoryAccount::set_owner(std::function<std::string()> name, std::function<void()> disconnect) {
  name_ = std::move(name);
  disconnect_ = std::move(disconnect);
}

void MemoryAccount::add(MemoryKind kind, std::ptrdiff_t bytes) {
  const auto slot = static_cast<std::size_t>(kind);
  const auto change = static_cast<std::size_t>(bytes);
  const std::size_t before = exact_[slot].fetch_add(change, std::memory_order_relaxed);
  if (before / kChunkBytes != (before + change) / kChunkBytes) budget_.settle(*this, slot);
}

// A command is copied several times on its way to the disk, so commands get only a quarter.
bool MemoryAccount::must_take_turns() const {
  constexpr MemoryKind kCommands = MemoryKind::kRedisCommands;
  return exact_[static_cast<std::size_t>(kCommands)].load(std::memory_order_relaxed) >
             kAlwaysRead &&
         (budget_.is_short() || budget_.used(kCommands) > budget_.limit() / 4);
}

// A trickle is no progress.
void MemoryAccount::note_progress(MemoryBudget::Clock::time_point now) {
  const std::size_t moved = moved_.load(std::memory_order_relaxed);
  if (moved - moved_before_ < kChunkBytes && !is_served_.load(std::memory_order_relaxed)) return;
  moved_before_ = moved;
  moved_at_ = now;
}

// "40 MiB, mostly messages"
std::string MemoryAccount::holdings() const {
  const auto most = static_cast<std::size_t>(std::ranges::max_element(charged_) - charged_.begin());
  return absl::StrCat(
      size_in_words(std::accumulate(charged_.begin(), charged_.end(), std::size_t{0})), ", mostly ",
      kKindNames[most == kShared ? static_cast<std::size_t>(MemoryKind::kMessages) : most]);
}

// ---- Enforcing ----------------------------------------------------------------------------------

void MemoryBudget::enforce(Clock::time_point now) {
  read_sources();
  // Without the lock: these calls may destroy an account.
  for (const Verdict& verdict : judge(now)) {
    log_verdict(verdict, now);
    if (verdict.disconnect) verdict.disconnect();
  }
}

MemoryConsumer MemoryBudget::classify(MemoryAccount& account, Clock::time_point now) const {
  account.note_progress(now);
  MemoryConsumer consumer{
      .idle = account.charged(MemoryKind::kMessages) + account.charged(MemoryKind::kTransactions) +
              account.charged(MemoryKind::kSubscriptions) +
              account.charged(MemoryKind::kClientNames),
      .shared = account.charged_[MemoryAccount::kShared],
      .paced =
          account.charged(MemoryKind::kRedisCommands) + account.charged(MemoryKind::kRedisReplies),
      .unpaced =
          account.charged(MemoryKind::kGrpcRequests) + account.charged(MemoryKind::kGrpcResponses) +
          account.charged(MemoryKind::kHttpRequests) + account.charged(MemoryKind::kHttpResponses),
      .without_login = account.charged(MemoryKind::kWithoutLogin)};
  if (now - account.moved_at_ > options_.patience)
    consumer.idle += std::exchange(consumer.paced, 0) + std::exchange(consumer.unpaced, 0);
  return consumer;
}

std::vector<MemoryBudget::Verdict> MemoryBudget::judge(Clock::time_point now) {
  const MutexLock lock(mutex_);
  MemoryPressure pressure{.limit = limit(),
                          .used = used(),
                          .shared = used(MemoryKind::kMessages),
                          .has_waiter = has_waiter_.exchange(false),
                          .least_victims = least_victims_};
  const auto deduct = [](std::size_t& from, std::size_t bytes) { from -= std::min(from, bytes); };
  std::vector<MemoryAccount*> candidates;
  std::vector<MemoryConsumer> consumers;
  const MemoryAccount* waiter = nullptr;  // the largest
  for (MemoryAccount* account : accounts_) {
    const MemoryConsumer one = classify(*account, now);
    deduct(pressure.shared, account->charged(MemoryKind::kMessages));
    if (account->is_victim_) {  // its memory is about to be free
      deduct(pressure.used, one.idle + one.shared + one.paced + one.unpaced);
      deduct(pressure.shared, one.shared);
      continue;
    }
    candidates.push_back(account);
    consumers.push_back(one);
    constexpr MemoryKind kCommands = MemoryKind::kRedisCommands;
    if (account->is_waiting_ &&
        (waiter == nullptr || account->charged(kCommands) > waiter->charged(kCommands)))
      waiter = account;
  }
  std::vector<Verdict> verdicts;
  if (pressure.has_waiter && waiter != nullptr && now >= log_slowed_from_) {
    log_slowed_from_ = now + kLogPeriod;
    verdicts.push_back({waiter->name_, nullptr, waiter->holdings()});
  }
  const std::vector<std::size_t> victims = choose_victims(consumers, pressure);
  for (const std::size_t i : victims) {
    candidates[i]->is_victim_ = true;
    verdicts.push_back(
        {candidates[i]->name_, candidates[i]->disconnect_, candidates[i]->holdings()});
  }
  disconnected_ += victims.size();
  if (!victims.empty() && consumers[victims.front()].shared > 0)
    least_victims_ = 2 * victims.size();
  else if (candidates.size() == accounts_.size())
    least_victims_ = 1;
  return verdicts;
}

// " (running_scripts take 90 MiB)"; empty if no work is to blame.
std::string MemoryBudget::largest_work() const {
  const MemoryKind kind =
      std::ranges::max(kKindsOfWork, {}, [this](MemoryKind each) { return used(each); });
  const std::size_t bytes = used(kind);
  if (bytes <= limit() / 4) return "";
  return absl::StrCat(" (", kKindNames[static_cast<std::size_t>(kind)], " take ",
                      size_in_words(bytes), ")");
}

void MemoryBudget::log_verdict(const Verdict& verdict, Clock::time_point now) {
  if (now >= log_until_) {
    log_until_ = now + kLogPeriod;
    logged_ = 0;
  }
  const bool disconnects = verdict.disconnect != nullptr;
  if (disconnects && ++logged_ > kLoggedInPeriod) return;
  log::warn(absl::StrCat(
      disconnects ? "disconnected " : "slowed ", verdict.name(), ", which holds ", verdict.holdings,
      ": the ", size_in_words(limit()), " of memory for clients are short", largest_work(),
      ". Fix that client, or raise limits.memory_bytes",
      disconnects && logged_ == kLoggedInPeriod ? ". Further ones are only counted for a while"
                                                : ""));
}

}  // namespace kv
