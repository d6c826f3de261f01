#include "client/cli/commands/cluster/kubernetes/rollout.h"

#include <gtest/gtest.h>

#include <cctype>
#include <string_view>

#include "client/cli/commands/cluster/kubernetes/quantity.h"

namespace kv::cli::kubernetes::rollout_test {
namespace {

// A letter for each pod: Missing, Terminating, Stopped, Unready or Ready. Lower case is outdated.
std::string step_for(std::string_view letters) {
  std::vector<Pod> pods;
  for (const char letter : letters) {
    const char upper = static_cast<char>(std::toupper(letter));
    pods.push_back({.name = std::to_string(pods.size()),
                    .state = static_cast<Pod::State>(std::string_view("MTSUR").find(upper)),
                    .is_outdated = letter != upper});
  }
  const RolloutStep step = next_step(pods);
  constexpr const char* kActions[] = {"done", "wait ", "evict ", "delete "};
  return kActions[static_cast<int>(step.action)] + step.pod.name;
}

TEST(Rollout, ReplacesReadyPodsFromTheLast) {
  EXPECT_EQ(step_for("rrr"), "evict 2");
  EXPECT_EQ(step_for("rrR"), "evict 1");
  EXPECT_EQ(step_for("RRR"), "done");
}

TEST(Rollout, WaitsWhileAnyOtherPodIsDown) {
  for (const char* pods : {"Mrr", "trr", "Trr", "Srr", "Urr", "SrR", "URR"})
    EXPECT_EQ(step_for(pods), "wait 0") << pods;
}

TEST(Rollout, ReplacesBrokenPodsFirst) {
  EXPECT_EQ(step_for("srr"), "delete 0");
  EXPECT_EQ(step_for("rur"), "delete 1");
  EXPECT_EQ(step_for("sss"), "delete 2");
  EXPECT_EQ(step_for("ssU"), "delete 1");
}

TEST(Rollout, DoesNotMakeAnOutageWorse) {
  for (const char* pods : {"srS", "srt", "urU", "uuu"}) EXPECT_EQ(step_for(pods), "wait 2") << pods;
}

TEST(KubernetesQuantity, HasBinaryAndDecimalUnits) {
  EXPECT_EQ(parse_quantity("1.5Gi"), 1610612736.0);
  EXPECT_EQ(parse_quantity("1.1Gi"), parse_quantity("1181116006400m"));
  for (const char* text : {"5G", "5000000k", "5e9", "5000000000"})
    EXPECT_EQ(parse_quantity(text), 5e9) << text;
  for (const char* text : {"", "Gi", "5i", "5GB", "nan"})
    EXPECT_FALSE(parse_quantity(text).has_value()) << text;
}

}  // namespace
}  // namespace kv::cli::kubernetes::rollout_test
