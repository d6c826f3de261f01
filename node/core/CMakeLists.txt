kv_library(kv_core SRCS clock_skew_log.cc core.cc held_writes.cc identity.cc journal_writer.cc local_replicas.cc low_disk_filter.cc maintenance.cc maintenance_tasks.cc topology/membership.cc topology/membership_recovery.cc
                        topology/partition_moves.cc peer_debts.cc quarantine.cc replica_inbox.cc replica_inspector.cc status.cc sync_scheduler.cc topology/topology_fence.cc topology/voting.cc
           DEPS kv_keyspace kv_redis_executor kv_replication)
kv_library(kv_core_testing SRCS testing/clients.cc testing/cluster.cc testing/cluster_inspector.cc testing/cluster_options.cc testing/disks.cc testing/effect_runner.cc
                                testing/event_queue.cc testing/heartbeats.cc testing/key_places.cc testing/network.cc testing/nodes.cc testing/processes.cc testing/region_links.cc testing/wall_clocks.cc
           DEPS kv_core)
kv_test(core_test SRCS cluster_tests/backups_test.cc cluster_tests/commands_test.cc cluster_tests/convergence_test.cc core_test.cc cluster_tests/events_test.cc cluster_tests/eviction_test.cc identity_test.cc cluster_tests/journal_test.cc cluster_tests/large_reads_test.cc cluster_tests/local_level_test.cc topology/membership_test.cc
             maintenance_test.cc cluster_tests/readers_test.cc cluster_tests/same_answers_test.cc cluster_tests/scrub_test.cc cluster_tests/strict_requests_test.cc cluster_tests/strict_test.cc sync_scheduler_test.cc topology/topology_fence_test.cc topology/voting_test.cc cluster_tests/wrong_clock_test.cc
        TIMEOUT 180 DEPS kv_core_testing kv_feed)
kv_test(lagging_coordinator_test SRCS cluster_tests/lagging_coordinator_test.cc DEPS kv_core_testing)
kv_test(retries_test SRCS cluster_tests/retries_test.cc DEPS kv_core_testing)
kv_test(region_link_test SRCS cluster_tests/link_test.cc TIMEOUT 180 DEPS kv_core_testing)
kv_test(lost_region_test SRCS cluster_tests/lost_region_test.cc TIMEOUT 180 DEPS kv_core_testing)
kv_test(command_order_test SRCS cluster_tests/command_order_test.cc TIMEOUT 180 DEPS kv_core_testing)
kv_test(atomic_repair_test SRCS cluster_tests/atomic_repair_test.cc TIMEOUT 180 DEPS kv_core_testing)
kv_test(rebuild_test SRCS cluster_tests/rebuild_test.cc TIMEOUT 180 DEPS kv_core_testing)
