kv_library(kv_coordinator SRCS election.cc epochs.cc failover/replica_timeline.cc failover/tail_rollback.cc failover/tail_scan.cc failover/timeline_peer.cc failover/timeline_proposer.cc failover/timelines.cc join_answers.cc known_requests.cc latency.cc offered_clock.cc pending_writes.cc pre_write_query.cc primary_balancer.cc promises.cc pubsub/publish.cc pubsub/publish_queue.cc read_repair.cc read_window.cc reads.cc request_id.cc
                retry_order.cc router.cc scans/scan.cc scans/scan_visible.cc session.cc scans/snapshot_reads.cc scans/snapshots.cc transferred_write.cc validate.cc write_task.cc writes.cc DEPS kv_keyspace kv_replica kv_ring)
kv_test(coordinator_test SRCS join_answers_test.cc latency_test.cc read_repair_test.cc session_reads_test.cc session_test.cc reads_test.cc request_id_test.cc requests_test.cc router_test.cc scans/scan_test.cc validate_test.cc writes_test.cc
        DEPS kv_coordinator rapidcheck rapidcheck_gtest)

if(NOT BUILD_TESTING)
  return()
endif()

kv_test(publish_test SRCS pubsub/publish_test.cc DEPS kv_coordinator)

# Cases of each law and policy, and operations of the histories of which every one is tried: where nothing is optimised they would
# take minutes.
kv_test(laws_test SRCS laws_test.cc TIMEOUT 300 DEPS kv_coordinator rapidcheck)
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  target_compile_definitions(laws_test PRIVATE KV_LAW_CASES=50000 KV_LAW_OPERATIONS=5)
else()
  target_compile_definitions(laws_test PRIVATE KV_LAW_CASES=10000 KV_LAW_OPERATIONS=3)
endif()
