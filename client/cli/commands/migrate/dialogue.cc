#include "client/cli/commands/migrate/dialogue.h"

#include <algorithm>
#include <thread>
#include <utility>
#include "client/cli/text/human.h"

namespace kv::cli::migrate {

void Outage::endure(const std::string& what) {
  if (!std::exchange(is_on_, true)) {
    began_ = Clock::now();
    return dialogue_.say(what + "; retrying");
  }
  dialogue_.stop_if_interrupted();
  const Clock::duration lasted = Clock::now() - began_;
  if (lasted > dialogue_.retry_for)
    throw Fatal(kUnreachable, what + ". Gave up after " + human_duration(dialogue_.retry_for) +
                                  " (--retry-for); run it again");
  std::this_thread::sleep_for(
      std::clamp<Clock::duration>(lasted, std::chrono::milliseconds(100), std::chrono::seconds(2)));
}

}  // namespace kv::cli::migrate
