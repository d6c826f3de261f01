kv_library(kv_primary SRCS election.cc epochs.cc failover/replica_timeline.cc failover/tail_rollback.cc failover/tail_scan.cc failover/timeline_peer.cc
                           failover/timeline_proposer.cc failover/timelines.cc primaries.cc primary_balancer.cc promises.cc
           DEPS kv_coordinator)
kv_test(election_test SRCS cluster_tests/election_test.cc cluster_tests/one_order_test.cc cluster_tests/slow_primary_test.cc
        TIMEOUT 180 DEPS kv_core_testing)
kv_test(epochs_test SRCS cluster_tests/epochs_test.cc TIMEOUT 180 DEPS kv_core_testing)
kv_test(rollback_test SRCS cluster_tests/rollback_test.cc TIMEOUT 180 DEPS kv_core_testing)
kv_test(primaries_test SRCS cluster_tests/primaries_test.cc DEPS kv_core_testing)
kv_test(even_primaries_test SRCS cluster_tests/even_primaries_test.cc TIMEOUT 180 DEPS kv_core_testing)
