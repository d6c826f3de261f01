#include "jepsen-style-tests/simulation/lifetimes/lifetime_clients.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/lifetimes/touch_judge.h"
#include "jepsen-style-tests/simulation/lifetimes/window_judge.h"
#include "node/coordinator/request_id.h"

namespace kv::sim {

LifetimeClients::LifetimeClients(const Plan& plan, Cluster& cluster, const TrueTime& time,
                                 RunLog& log)
    : cluster_(cluster), time_(time), log_(log) {
  for (std::uint32_t key = 0; key < plan.keys; ++key) {
    keys_.push_back(
        {cluster.keys().place(absl::StrCat(plan.policies[key % plan.policies.size()], "k", key))});
    numbers_[keys_.back().place.key] = key;
  }
}

void LifetimeClients::send(const Action& action, bool is_settled) {
  const Place& place = keys_.at(action.key).place;
  const Sent sent{action,
                  {.level = action.level,
                   .sent = cluster_.now(),
                   .earliest = time_.earliest(),
                   .is_settled = is_settled}};
  if (action.kind == Kind::kGet) {
    sent_.emplace(cluster_.clients().read(action.node, place, action.level, action.amount), sent);
    return;
  }
  WriteOptions options;
  options.level = action.level;
  options.timeout_ms = action.amount;
  options.ttl_ms = action.ttl_ms;
  options.renews = action.is_touch;
  options.request_id = absl::StrCat(action.request);
  const RequestId id =
      checked_request_id(options.request_id, KeyWrite{.key = place.key}).value().value();
  options.is_first_attempt = first_attempts_.emplace(id.name, sent).second;
  std::optional<std::string> value;
  if (action.kind == Kind::kPut) value = action.is_touch ? "" : absl::StrCat(action.value);
  sent_.emplace(cluster_.clients().write(action.node, place, value, options), sent);
}

void LifetimeClients::on_issued(const Delta& delta) {
  const std::uint32_t number = numbers_.at(delta.key);
  Key& key = keys_[number];
  IssuedWrite write{delta.version, delta.context};
  if (delta.request.has_value()) {
    const Sent& first = first_attempts_.at(delta.request->name);
    write.request = first.action;
    write.sent = first.reading.sent;
  }
  log_.say([&] {
    const Version& version = delta.version;
    const std::int64_t start_ms = cluster_.clocks().true_wall().ms - log_.now_ms();
    return absl::StrCat("  k", number, " gets ", to_string(version.dot), " at ",
                        version.hlc.wall_ms() - start_ms, " by ",
                        write.request.has_value() ? absl::StrCat("request ", write.request->request)
                                                  : "a correction",
                        ": ",
                        is_value(version)
                            ? absl::StrCat(absl::StripAsciiWhitespace(version.value.value()),
                                           " until ", version.expires.ms - start_ms)
                            : "deleted");
  });
  if (key.is_touched())
    TouchJudge(key.history, violate_for(number)).check_issued(write, time_);
  else
    WindowJudge(key.history, storage::policy_of(delta.key), violate_for(number))
        .check_issued(write, time_);
  key.history.push_back(std::move(write));
}

void LifetimeClients::on_reply(const ClientReply& reply) {
  if (const auto* written = std::get_if<ClientWriteReply>(&reply))
    return on_written(sent_.at(written->id), written->result);
  const auto& read = std::get<ClientReadReply>(reply);
  Sent sent = sent_.at(read.id);
  if (read.code != absl::StatusCode::kOk) return;
  for (const Version& version : read.items.at(0).versions)
    if (is_value(version)) sent.reading.value = version;
  log_.say([&] {
    return absl::StrCat("  ", to_string(sent.action), " -> ",
                        sent.reading.value.value_or(Version{}).value.value_or("nothing"));
  });
  check_reading(std::move(sent));
}

void LifetimeClients::on_written(const Sent& sent, const WriteResult& result) {
  const bool is_applied = result.outcome == kv::Outcome::kApplied;
  log_.say([&] {
    return absl::StrCat("  ", to_string(sent.action), " -> ",
                        is_applied ? to_string(result.dot) : result.message);
  });
  if (result.code == absl::StatusCode::kNotFound) check_reading(sent);
  if (!is_applied) return;
  ++log_.outcome().acknowledged;
  for (IssuedWrite& write : keys_[sent.action.key].history)
    if (write.version.dot == result.dot && !write.acknowledged.has_value())
      write.acknowledged = cluster_.now();
}

void LifetimeClients::check_reading(Sent sent) const {
  const Key& key = keys_[sent.action.key];
  const Violate violate = violate_for(sent.action.key);
  sent.reading.latest = time_.latest();
  if (key.is_touched())
    TouchJudge(key.history, violate).check_reading(sent.reading);
  else
    WindowJudge(key.history, storage::policy_of(key.place.key), violate)
        .check_reading(sent.reading);
}

void LifetimeClients::check_replicas(std::uint32_t key) const {
  if (!keys_[key].is_touched()) return;
  const Place& place = keys_[key].place;
  const TouchJudge judge(keys_[key].history, violate_for(key));
  for (const NodeIndex node : cluster_.ring().replicas(place.partition)) {
    const Object object = cluster_.inspect().object(node.value, place);
    for (const Version& held : object.versions)
      judge.check_stored(held, cluster_.inspect().replica(node.value, place.partition).clock);
  }
}

void LifetimeClients::check_conflicts() const {
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    for (const auto& [at, conflict] : cluster_.inspect().conflicts(node)) {
      const std::uint32_t key = numbers_.at(conflict.key);
      if (keys_[key].is_touched())
        TouchJudge(keys_[key].history, violate_for(key)).check_conflict(conflict);
    }
  }
}

Violate LifetimeClients::violate_for(std::uint32_t key) const {
  return [this, key](Check check, const std::string& text) {
    log_.violate(check, absl::StrCat("k", key, ": ", text));
  };
}

}  // namespace kv::sim
