#include "jepsen-style-tests/simulation/bank/ledger.h"

#include <array>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/redis/exec.h"

namespace kv::sim {
namespace {

constexpr std::size_t kAccounts = 3;
constexpr std::size_t kSeats = 2;
constexpr char kWholeTransfer[] = "transfer";
constexpr char kOnlyLook[] = "look";  // The transaction around this script makes the writes.

// A missing key counts as 0.
std::int64_t integer_in(const std::string& text) {
  std::int64_t number = 0;
  return absl::SimpleAtoi(text, &number) ? number : 0;
}

std::string reader_of(const Ledger::Service& service) {
  return absl::StrCat("a command at ", to_string(service.level), " that n", service.node + 1,
                      " answered at ", service.end_us / 1000, " ms");
}

}  // namespace

// ---- Commands -----------------------------------------------------------------------------------

std::pair<std::size_t, redis::Args> Ledger::make_transfer(Rng& rng, std::size_t padding) {
  const std::size_t id = transfers_.size();
  Transfer& transfer = transfers_.emplace_back();
  transfer.from = rng.below(kAccounts);
  transfer.to = (transfer.from + 1 + rng.below(kAccounts - 1)) % kAccounts;
  transfer.amount = rng.between(1, 1'000'000);
  transfer.padding = padding;
  const bool is_script = rng.below(2) == 0;
  const redis::Args script{redis::kEval, "bits0", is_script ? kWholeTransfer : kOnlyLook, "0",
                           absl::StrCat(id)};
  if (is_script) return {id, script};
  std::vector<redis::Args> commands = writes_of(id);
  commands.insert(commands.begin(), script);
  return {id, redis::encode({{}, std::move(commands)})};
}

std::vector<redis::Args> Ledger::writes_of(std::size_t id) const {
  const Transfer& transfer = transfers_.at(id);
  const std::string amount = absl::StrCat(transfer.amount);
  std::vector<redis::Args> writes;
  for (std::size_t seat = 0; seat < kSeats; ++seat)
    if (seat != id % kSeats) writes.push_back({"DEL", absl::StrCat("seat", seat)});
  writes.push_back({"DECRBY", absl::StrCat("account", transfer.from), amount});
  if (transfer.padding > 0) writes.push_back({"SET", "pad", std::string(transfer.padding, 'p')});
  writes.push_back({"INCRBY", absl::StrCat("bits", id % kCounters),
                    absl::StrCat(std::int64_t{1} << (id / kCounters))});
  writes.push_back({"SET", absl::StrCat("seat", id % kSeats), absl::StrCat(id)});
  writes.push_back({"INCRBY", absl::StrCat("account", transfer.to), amount});
  return writes;
}

redis::Args Ledger::make_audit() {
  redis::Args args{"MGET"};
  for (std::size_t i = 0; i < kCounters; ++i) args.push_back(absl::StrCat("bits", i));
  for (std::size_t i = 0; i < kAccounts; ++i) args.push_back(absl::StrCat("account", i));
  for (std::size_t i = 0; i < kSeats; ++i) args.push_back(absl::StrCat("seat", i));
  return args;
}

// A node may run a script several times, as long as only the last run has an effect.
RedisReply Ledger::run_script(const std::string& source, const redis::Args& arguments,
                              const redis::RunCommand& call) {
  const auto id = static_cast<std::size_t>(integer_in(arguments.at(0)));
  RedisReply state = call(make_audit());
  if (state.is_error()) return state;
  if (is_judging_) check_state(state, absl::StrCat("transfer ", id));
  transfers_.at(id).saw = ids_in(state);
  transfers_.at(id).is_judged = is_judging_;
  executed_.set(id);
  if (source == kWholeTransfer)
    for (const redis::Args& write : writes_of(id))
      if (RedisReply reply = call(write); reply.is_error()) return reply;
  return RedisReply::ok();
}

// ---- One state ----------------------------------------------------------------------------------

Ledger::Ids Ledger::ids_in(const RedisReply& audit) {
  Ids ids;
  for (std::size_t counter = 0; counter < kCounters; ++counter) {
    auto bits = static_cast<std::uint64_t>(integer_in(audit.items.at(counter).text));
    for (std::size_t id = counter; bits != 0 && id < kCapacity; id += kCounters, bits >>= 1)
      ids[id] = (bits & 1U) != 0;
  }
  return ids;
}

std::string Ledger::named(const Ids& ids) {
  std::string text = ids.count() == 1 ? "transfer" : "transfers";
  for (std::size_t id = 0; id < kCapacity; ++id)
    if (ids[id]) absl::StrAppend(&text, " ", id);
  return text;
}

void Ledger::check_state(const RedisReply& audit, const std::string& reader) const {
  const Ids visible = ids_in(audit);
  if (const Ids phantoms = visible & ~executed_; phantoms.any())
    return violate_(Check::kWholeCommands,
                    absl::StrCat(reader, " sees ", named(phantoms), ", which no node executed"));
  std::array<std::int64_t, kAccounts> balances{};
  Ids causes;
  bool has_judged = false;
  for (std::size_t id = 0; id < transfers_.size(); ++id) {
    if (!visible[id]) continue;
    const Transfer& transfer = transfers_[id];
    balances.at(transfer.from) -= transfer.amount;
    balances.at(transfer.to) += transfer.amount;
    causes |= transfer.saw;
    has_judged |= transfer.is_judged;
  }
  const Ids latest = visible & ~causes;
  if (const Ids missing = causes & ~visible; missing.any())
    return violate_(Check::kAfterCauses, absl::StrCat(reader, " sees ", named(latest),
                                                      " without the earlier ", named(missing)));
  for (std::size_t account = 0; account < kAccounts; ++account)
    if (const std::int64_t shown = integer_in(audit.items.at(kCounters + account).text);
        shown != balances.at(account))
      violate_(Check::kWholeCommands,
               absl::StrCat(reader, " sees everything up to ", named(latest), ", but account",
                            account, " is ", shown, " instead of ", balances.at(account)));
  if (has_judged) check_seats(audit, latest, reader);
}

// Only the seats of the `latest` transfers, which no other visible one has seen, are taken.
void Ledger::check_seats(const RedisReply& audit, const Ids& latest,
                         const std::string& reader) const {
  for (std::size_t seat = 0; seat < kSeats; ++seat) {
    const RedisReply& shown = audit.items.at(kCounters + kAccounts + seat);
    bool is_taken = false;
    for (std::size_t id = seat; id < transfers_.size(); id += kSeats) is_taken |= latest[id];
    if (shown.is_null() ? is_taken : !latest.test(static_cast<std::size_t>(integer_in(shown.text))))
      violate_(Check::kWholeCommands,
               absl::StrCat(reader, " sees everything up to ", named(latest), ", but seat", seat,
                            " is ", shown.is_null() ? "missing" : shown.text));
  }
}

void Ledger::on_audit(const RedisReply& reply, const Service& service) {
  ++audits_;
  check_state(reply, reader_of(service));
  const Ids visible = ids_in(reply);
  shown_ |= visible;
  if (service.level != Level::kOne) observations_.push_back({service, visible});
}

void Ledger::on_acknowledged(std::size_t id, const Service& service) {
  Transfer& transfer = transfers_.at(id);
  transfer.acknowledged = service;
  if (transfer.is_judged && service.level != Level::kOne)
    observations_.push_back({service, transfer.saw});
}

// ---- The whole run ------------------------------------------------------------------------------

// A command at QUORUM or ALL sees what was acknowledged at these levels before it was sent. One at
// LOCAL sees what its region had acknowledged above ONE.
void Ledger::check_observation(const Observation& observation) const {
  const Service& read = observation.service;
  for (std::size_t id = 0; id < transfers_.size(); ++id) {
    const std::optional<Service>& write = transfers_[id].acknowledged;
    if (observation.saw[id] || !transfers_[id].is_judged || !write.has_value()) continue;
    if (write->level == Level::kOne || write->end_us >= read.start_us) continue;
    if (read.level == Level::kLocal ? write->region == read.region : write->level != Level::kLocal)
      violate_(Check::kCommandSees,
               absl::StrCat(reader_of(read), " misses transfer ", id, ", ", reader_of(*write)));
  }
}

void Ledger::check_pairs(const Ids& remaining, bool is_serial) const {
  const auto is_above_one = [](const Transfer& transfer) {
    return transfer.acknowledged.has_value() && transfer.acknowledged->level != Level::kOne;
  };
  for (std::size_t b = 0; b < transfers_.size(); ++b) {
    for (std::size_t a = 0; a < b; ++a) {
      const Transfer& first = transfers_[a];
      const Transfer& second = transfers_[b];
      if (!first.is_judged || !second.is_judged || first.saw[b] || second.saw[a]) continue;
      if (is_above_one(first) && is_above_one(second) &&
          first.acknowledged->region == second.acknowledged->region)
        return violate_(Check::kGrantedOnce,
                        absl::StrCat("transfers ", a, " and ", b,
                                     " were acknowledged above ONE, and neither saw the other"));
      if (is_serial && remaining[a] && remaining[b])
        return violate_(Check::kNoLateMerge, absl::StrCat("transfers ", a, " and ", b,
                                                          " remain, and neither saw the other"));
    }
  }
}

std::string Ledger::check_at_end(const RedisReply& last_audit,
                                 const OrderPromises& promises) const {
  const Ids remaining = ids_in(last_audit);
  if (const Ids wrong = (shown_ | remaining) & rejected_; wrong.any())
    violate_(Check::kNotAppliedIsNot, absl::StrCat("an audit shows the rejected ", named(wrong)));
  Ids acknowledged;
  for (std::size_t id = 0; id < transfers_.size(); ++id)
    acknowledged[id] = transfers_[id].acknowledged.has_value();
  if (promises.keeps_writes) {
    if (const Ids lost = acknowledged & ~remaining; lost.any())
      violate_(Check::kAcknowledgedStays, absl::StrCat("the last audit lacks ", named(lost)));
    check_pairs(remaining, promises.is_serial);
    for (const Observation& observation : observations_) {
      check_observation(observation);
      if (const Ids gone = observation.saw & ~remaining; gone.any() && promises.keeps_what_was_read)
        violate_(Check::kAcknowledgedStays,
                 absl::StrCat(reader_of(observation.service), " saw ", named(gone),
                              ", which the last audit lacks"));
    }
  }
  return absl::StrCat("of ", transfers_.size(), " transfers ", acknowledged.count(),
                      " were acknowledged, ", remaining.count(), " remain, and ",
                      (shown_ & ~remaining).count(), " were seen and are gone; ", audits_,
                      " audits were judged");
}

}  // namespace kv::sim
