// Sessions, each a collection with a TTL. Clients add items, renew or shorten the TTL, remove it, and log
// out. A *login* is a visit that finds the key missing and adds the first item.
//
// An item must be there as long as a client was promised that, by a renewal or by the TTL that its own
// writer saw. It must be gone when all such promises have ended or were replaced. In particular, a later
// login under the same name does not prolong it.
#include <algorithm>
#include <array>
#include <set>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/purposes/application.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kPersistentMs = 1'000'000'000;  // Longer than any run.

std::vector<redis::Args> read_items(const ApplicationKey& key) {
  const std::array<redis::Args, 4> by_type{{{"HKEYS", key.name},
                                            {"SMEMBERS", key.name},
                                            {"LRANGE", key.name, "0", "-1"},
                                            {"ZRANGE", key.name, "0", "-1"}}};
  return {by_type.at(key.variant % by_type.size())};
}

redis::Args add_item(const ApplicationKey& key, const std::string& item) {
  const std::array<redis::Args, 4> by_type{{{"HSET", key.name, item, "1"},
                                            {"SADD", key.name, item},
                                            {"RPUSH", key.name, item},
                                            {"ZINCRBY", key.name, "1", item}}};
  return by_type.at(key.variant % by_type.size());
}

Visit use_session_store(const ApplicationKey& key, const Turn& turn) {
  constexpr std::array<std::int64_t, 6> kLongestMs{40, 400, 400, 400, 3'000, 200'000};
  const std::int64_t ttl_ms =
      turn.rng.between(10, kLongestMs.at(turn.rng.below(kLongestMs.size())));
  const std::string ttl = absl::StrCat(ttl_ms);
  const redis::Args add = add_item(key, absl::StrCat(turn.number));
  const std::uint64_t choice = turn.rng.below(30);
  if (choice == 0) return {Visit::Does::kDelete, 0, {{"DEL", key.name}}};
  if (choice == 1) return {Visit::Does::kRenew, kPersistentMs, {{"PERSIST", key.name}}};
  if (choice < 6) return {Visit::Does::kRenew, ttl_ms, {{"PEXPIRE", key.name, ttl}}};
  if (choice < 11) return {Visit::Does::kAddAndRenew, ttl_ms, {add, {"PEXPIRE", key.name, ttl}}};
  if (choice < 16) return {Visit::Does::kAdd, 0, {add, {"PTTL", key.name}}};
  return {};
}

// Judges one read. An item is represented by the visit that added it.
class SessionJudge {
 public:
  SessionJudge(const MergeTable& order, std::span<const Visit> all, const Visit& read)
      : order_(order), all_(all), read_(read) {
    for (const Visit& visit : all) {
      Visits& found = found_[&visit];
      if (!visit.is_answered()) continue;
      for (const RedisReply& item : visit.replies.front().items)
        found.insert(adder_of(all, item.text));
    }
  }

  std::string first_wrong() {
    if (found_.at(&read_).contains(nullptr)) return "it has an item that nobody added";
    for (const Visit& item : all_) {
      if (!item.adds()) continue;
      std::string wrong = found_.at(&read_).contains(&item) ? why_gone(item) : why_there(item);
      if (!wrong.empty()) return wrong;
    }
    return "";
  }

 private:
  using Visits = std::set<const Visit*>;

  // The TTL that the visit has set, or else the one that it saw.
  static std::int64_t ttl_ms(const Visit& visit) {
    if (visit.renews()) return visit.amount;
    const bool has_ttl = visit.is_answered() && visit.replies.back().number >= 0;
    return has_ttl ? visit.replies.back().number : kPersistentMs;
  }
  // PEXPIRE and PERSIST reply 0 if they change nothing.
  static bool may_have_renewed(const Visit& visit) {
    return visit.renews() && (!visit.is_answered() || visit.replies.back().number == 1);
  }
  bool may_see(const Visit& visit, const Visit& other) const {
    return order_.may_see(*visit.command, *other.command);
  }
  bool had(const Visit& visit, const Visit& item) const {
    return &visit == &item || found_.at(&visit).contains(&item);
  }

  // Returns the logins whose sessions the visit may have continued. Null stands for unknown ones.
  const Visits& logins_of(const Visit* visit) {
    const auto [known, is_new] = logins_.try_emplace(visit);
    Visits& logins = known->second;
    if (!is_new) return logins;
    if (visit == nullptr || !visit->is_answered()) return logins = {nullptr};
    if (found_.at(visit).empty()) return logins = {visit};
    for (const Visit* item : found_.at(visit)) {
      const Visits& earlier = logins_of(item);
      logins.insert(earlier.begin(), earlier.end());
    }
    return logins;
  }

  // A renewal covers the items that it found, and those that were concurrently added after their login,
  // which one server would have put into the same session.
  bool may_cover(const Visit& renewal, const Visit& item) {
    if (had(renewal, item)) return true;
    if (renewal.must_see(item)) return false;
    return std::ranges::any_of(logins_of(&renewal), [&](const Visit* login) {
      return login == nullptr || !order_.is_later(*login->command, *item.command);
    });
  }
  // One server would have put an item into the session of a login that came before it. If that login
  // set no TTL, the item stays, although its writer had not heard of the login and was told a TTL.
  bool may_join_endless_login(const Visit& item, const Visit& login) const {
    return login.does == Visit::Does::kAdd && found_.at(&login).empty() && !item.must_see(login) &&
           !order_.is_later(*login.command, *item.command);
  }
  bool must_cover(const Visit& renewal, const Visit& item) {
    if (had(renewal, item)) return true;
    // A logout ends the session, and so does the next login. Only the item's own TTL is certain then.
    const auto ends_session = [&](const Visit& other) {
      const bool may_be_login = other.adds() && found_.at(&other).empty();
      return (may_be_login || other.does == Visit::Does::kDelete) && may_see(other, renewal) &&
             may_see(read_, other);
    };
    if (std::ranges::any_of(all_, ends_session)) return false;
    const Visits& logins = logins_of(&item);
    const Visit* login = *logins.begin();
    return logins.size() == 1 && login != nullptr && had(item, *login) && had(renewal, *login) &&
           !may_see(renewal, item);
  }

  // A renewal gives way only to a TTL that was set in knowledge of it. An item that came without a
  // renewal also obeys a concurrent TTL, unless that had run out before the item was written.
  bool may_be_shortened(const Visit& promise) const {
    return std::ranges::any_of(all_, [&](const Visit& other) {
      if (!may_have_renewed(other) || !may_see(read_, other) ||
          order_.must_last(*other.command, other.amount, *read_.command))
        return false;
      return may_see(other, promise) ||
             (!promise.renews() && order_.may_last(*other.command, other.amount, *promise.command));
    });
  }
  bool is_replaced(const Visit& promise, const Visit& item) const {
    return std::ranges::any_of(all_, [&](const Visit& other) {
      return may_have_renewed(other) && read_.must_see(other) && other.must_see(promise) &&
             had(other, item);
    });
  }

  // These return why the item has to be there, or to be gone, or "" if it need not.
  std::string why_there(const Visit& item) {
    if (!read_.must_see(item) || may_be_deleted(order_, all_, item, read_)) return "";
    for (const Visit& promise : all_)
      if (read_.must_see(promise) &&
          order_.must_last(*promise.command, ttl_ms(promise), *read_.command) &&
          (&promise == &item || (may_have_renewed(promise) && must_cover(promise, item))) &&
          !may_be_shortened(promise))
        return absl::StrCat("item ", item.number, " is missing despite ",
                            described(*promise.command));
    return "";
  }
  std::string why_gone(const Visit& item) {
    for (const Visit& logout : all_)
      if (logout.does == Visit::Does::kDelete && read_.must_see(logout) && had(logout, item))
        return absl::StrCat("item ", item.number, " is back after ", described(*logout.command));
    for (const Visit& promise : all_)
      if (may_see(read_, promise) &&
          order_.may_last(*promise.command, ttl_ms(promise), *read_.command) &&
          (&promise == &item || (may_have_renewed(promise) && may_cover(promise, item)) ||
           may_join_endless_login(item, promise)) &&
          !is_replaced(promise, item))
        return "";
    return absl::StrCat("item ", item.number, " has expired, and nobody has renewed its session");
  }

  const MergeTable& order_;
  const std::span<const Visit> all_;
  const Visit& read_;
  std::map<const Visit*, Visits> found_;   // The items that each visit has read.
  std::map<const Visit*, Visits> logins_;  // The results of logins_of().
};

std::string judge_session(const MergeTable& order, const ApplicationKey& /*key*/,
                          std::span<const Visit> all, const Visit& read) {
  return SessionJudge(order, all, read).first_wrong();
}

}  // namespace

const Application kSessionStore{"login",    Check::kSessionLife, 8,
                                read_items, use_session_store,   judge_session};

}  // namespace kv::sim
