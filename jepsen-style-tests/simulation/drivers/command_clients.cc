#include "jepsen-style-tests/simulation/drivers/command_clients.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"

namespace kv::sim {

CommandClients::CommandClients(const Plan& plan, Cluster& cluster, Oracle& oracle, RunLog& log)
    : log_(log) {
  const Violate report = [this](Check check, std::string text) {
    log_.violate(check, std::move(text));
  };
  if (plan.strict_keys > 0) strict_.emplace(plan, cluster, report);
  if (plan.one_server) one_database_.emplace(plan, cluster, report);
  if (plan.regions_redis) regional_.emplace(plan, cluster, report);
  if (plan.redis) redis_.emplace(cluster, oracle, report);
  if (plan.bank.has_value()) {
    const BankClients::Say tell = [this](const std::string& line) {
      log_.say([&] { return line; });
    };
    bank_.emplace(plan, cluster, report, log.has_transcript() ? tell : nullptr);
    bank_->expect_local_service(plan.only_link_fails);
    drills_.emplace(plan, cluster, *bank_, report);
  }
}

bool CommandClients::start(const Action& action) {
  if (action.is_bank) {
    log_.count(action.kind);
    bank_->start(action);
    return true;
  }
  if (!action.is_strict && !redis_.has_value() && !one_database_.has_value() &&
      !regional_.has_value())
    return false;
  log_.count(action.kind);
  const std::string asked = action.is_strict        ? strict_->start(action)
                            : redis_.has_value()    ? redis_->start(action)
                            : regional_.has_value() ? regional_->start(action)
                                                    : one_database_->start(action);
  log_.say([&] { return absl::StrCat("n", action.node + 1, " ", asked); });
  return true;
}

bool CommandClients::on_strict_reply(const ClientReply& reply) {
  const std::string told = strict_.has_value() ? strict_->answered(reply) : "";
  if (told.empty()) return false;
  log_.say([&] { return absl::StrCat("  ", told); });
  return true;
}

bool CommandClients::on_reply(const ClientCommandReply& reply) {
  if (bank_.has_value()) return bank_->on_reply(reply);
  const std::string told = redis_.has_value()      ? redis_->answered(reply)
                           : regional_.has_value() ? regional_->answered(reply)
                                                   : one_database_->answered(reply);
  log_.say([&] { return absl::StrCat("  ", told); });
  return !told.empty();
}

void CommandClients::end_planned_actions() {
  if (one_database_.has_value()) one_database_->await_answers();
  if (regional_.has_value()) regional_->await_answers();
  if (bank_.has_value()) bank_->expect_local_service(false);
}

}  // namespace kv::sim
