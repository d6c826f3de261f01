#include "jepsen-style-tests/process/jepsen/upgrade.h"

#include <absl/strings/str_cat.h>

#include <cstdint>
#include <stdexcept>

#include "jepsen-style-tests/checkers/checkers.h"
#include "jepsen-style-tests/process/harness/process.h"

namespace kv::jepsen {

std::uint32_t RollingUpgrade::upgrade_to(const std::string& binary) const {
  let_clients_work();
  nodes.set_binary(binary);
  for (const std::string& node : nodes.names()) {
    recorder.add(history::Condition{.at_us = recorder.now_us(), .out = {node}});
    nodes.stop(node);
    nodes.start(node);
    await_ready();
    recorder.add(history::Condition{.at_us = recorder.now_us()});
    let_clients_work();
  }
  const std::uint32_t old_format = vote();
  let_clients_work();
  return old_format;
}

// Waits for longer than the checkers excuse failures after a restart.
void RollingUpgrade::let_clients_work() const {
  const std::int64_t until_us = recorder.now_us() + check::Rules().grace_us + 1'000'000;
  while (recorder.now_us() < until_us) {
    look_after();
    e2e::pause_before_next_look();
  }
}

std::uint32_t RollingUpgrade::vote() const {
  const auto before = admin.cluster();
  if (!before.ok())
    throw std::runtime_error("cannot read the disk format: " + before.failure().message);
  const auto after = admin.upgrade_format(std::chrono::seconds(30));
  if (!after.ok())
    throw std::runtime_error("the vote on the disk format failed: " + after.failure().message);
  if (after->voted_format <= before->voted_format)
    throw std::runtime_error(absl::StrCat("the disk format stays ", before->voted_format,
                                          ": --upgrade-from needs a release with an older one"));
  return before->voted_format;
}

}  // namespace kv::jepsen
