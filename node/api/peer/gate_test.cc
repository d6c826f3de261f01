#include "node/api/peer/gate.h"

#include <gtest/gtest.h>

#include "node/ring/plan.h"
#include "node/ring/recovery.h"
#include "node/ring/testing/changes.h"

namespace kv::gate_test {
namespace {

PeerIdentity identity(const std::string& node, const Ring& ring) {
  PeerIdentity identity;
  identity.cluster = "c";
  identity.node = node;
  identity.ring_digest = ring.digest();
  return identity;
}

// The listener's thread checks a peer, and another one learns that the peer has been removed.
TEST(PeerGate, WhoIsRemovedWhileItComesInIsCut) {
  Ring ring(Ring::make({{"n1", ""}, {"n2", ""}, {"n3", ""}}, 8, 2)->topology());
  PeerGate gate(identity("n1", ring), ring);
  const auto n2 = gate.check(identity("n2", ring));
  const auto n3 = gate.check(identity("n3", ring));
  ASSERT_TRUE(n2.ok() && n3.ok());

  ring.take(changed(ring.topology(), {.removes = {"n2"}}));
  gate.follow_ring();
  int cut = 0;
  gate.enter(*n2, &n2, [&] { ++cut; });
  EXPECT_EQ(cut, 1);
  gate.follow_ring();
  EXPECT_EQ(cut, 1) << "once";
  gate.leave(*n2, &n2);
  gate.enter(*n3, &n3, [&] { ++cut; });
  EXPECT_EQ(cut, 1) << "it stays";
  gate.leave(*n3, &n3);
}

TEST(PeerGate, ConfigurationsAreStillComparedAfterTheVoteOnTheFormat) {
  const Ring first = Ring::make({{"n1", ""}, {"n2", ""}}, 8, 2).value();
  const Ring other = Ring::make({{"n1", ""}, {"n2", ""}}, 16, 2).value();
  const Ring voted(upgraded(first.topology()));
  const auto admits = [](const Ring& own, const Ring& of_peer) {
    const PeerGate gate(identity("n1", own), own);
    return gate.check(introduced(identity("n2", of_peer), of_peer, 0)).ok();
  };
  EXPECT_TRUE(admits(voted, first));
  EXPECT_TRUE(admits(first, voted));
  EXPECT_FALSE(admits(voted, other));
  EXPECT_FALSE(admits(other, voted));
}

TEST(PeerGate, TheSidesOfARecoveryStayApart) {
  const Topology first =
      Ring::make({{"n1", "", "eu"}, {"n2", "", "eu"}, {"n3", "", "us"}}, 8, 3)->topology();
  const Topology eu = moved(*recovered(first, {"us"}, false, 0));
  const Topology us = moved(*recovered(first, {"eu"}, true, 0));
  const Topology again = changed(eu, {.adds = {{.id = "n3", .zone = "", .region = "us"}}});
  // The peer has tried before, and so knows this node's version.
  const auto admits = [](const char* self, const Topology& own, const char* peer,
                         const Topology& of_peer) {
    const Ring here(own);
    const Ring there(of_peer);
    const PeerGate gate(identity(self, here), here);
    return gate.check(introduced(identity(peer, there), there, own.version)).ok();
  };
  EXPECT_TRUE(admits("n1", eu, "n2", first)) << "it has only missed the recovery";
  EXPECT_TRUE(admits("n2", first, "n1", eu));
  EXPECT_FALSE(admits("n1", eu, "n3", first));
  EXPECT_FALSE(admits("n1", again, "n3", first));
  EXPECT_FALSE(admits("n3", first, "n1", again));
  EXPECT_FALSE(admits("n1", again, "n3", us));
  EXPECT_TRUE(admits("n1", again, "n3", again));
}

}  // namespace
}  // namespace kv::gate_test
