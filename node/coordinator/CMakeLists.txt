kv_library(kv_coordinator SRCS join_answers.cc known_requests.cc latency.cc pending_writes.cc pre_write_query.cc read_repair.cc read_window.cc reads.cc request_id.cc
                retry_order.cc router.cc scans/scan.cc session.cc scans/snapshot_reads.cc scans/snapshots.cc transferred_write.cc validate.cc write_task.cc writes.cc DEPS kv_keyspace kv_replica kv_ring)
kv_test(coordinator_test SRCS join_answers_test.cc latency_test.cc read_repair_test.cc session_reads_test.cc session_test.cc reads_test.cc request_id_test.cc requests_test.cc router_test.cc scans/scan_test.cc validate_test.cc writes_test.cc
        DEPS kv_coordinator rapidcheck rapidcheck_gtest)

if(NOT BUILD_TESTING)
  return()
endif()

# Cases of each law and policy, and operations of the histories of which every one is tried: where nothing is optimised they would
# take minutes.
kv_test(laws_test SRCS laws_test.cc TIMEOUT 300 DEPS kv_coordinator rapidcheck)
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  target_compile_definitions(laws_test PRIVATE KV_LAW_CASES=50000 KV_LAW_OPERATIONS=5)
else()
  target_compile_definitions(laws_test PRIVATE KV_LAW_CASES=10000 KV_LAW_OPERATIONS=3)
endif()
