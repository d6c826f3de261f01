kv_library(kv_core SRCS core.cc held_writes.cc identity.cc local_replicas.cc low_disk_filter.cc maintenance.cc maintenance_tasks.cc membership.cc membership_recovery.cc
                        partition_moves.cc peer_debts.cc quarantine.cc replica_inspector.cc status.cc sync_scheduler.cc topology_fence.cc voting.cc
           DEPS kv_keyspace kv_redis_executor kv_replication)
kv_library(kv_core_testing SRCS testing/cluster.cc testing/cluster_heartbeats.cc testing/cluster_inspect.cc testing/cluster_links.cc testing/cluster_regions.cc DEPS kv_core)
kv_test(core_test SRCS backups_test.cc commands_test.cc convergence_test.cc core_test.cc events_test.cc eviction_test.cc identity_test.cc large_reads_test.cc local_level_test.cc membership_test.cc election_test.cc one_order_test.cc
             maintenance_test.cc readers_test.cc scrub_test.cc slow_primary_test.cc strict_test.cc sync_scheduler_test.cc topology_fence_test.cc voting_test.cc
        TIMEOUT 180 DEPS kv_core_testing kv_feed)
kv_test(primaries_test SRCS primaries_test.cc DEPS kv_core_testing)
kv_test(lagging_coordinator_test SRCS lagging_coordinator_test.cc DEPS kv_core_testing)
kv_test(region_link_test SRCS link_test.cc TIMEOUT 180 DEPS kv_core_testing)
kv_test(lost_region_test SRCS lost_region_test.cc TIMEOUT 180 DEPS kv_core_testing)
