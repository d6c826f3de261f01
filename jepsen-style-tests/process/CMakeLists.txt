# End-to-end tests: the real binaries, as a user runs them. harness/ starts and hurts them.
kv_library(kv_e2e_process SRCS harness/idle_clients.cc harness/place.cc harness/process.cc)
kv_library(kv_e2e_harness
  SRCS harness/cluster.cc harness/direct_cluster.cc harness/kv.cc harness/plans.cc harness/script_cluster.cc
  DEPS kv_e2e_process nlohmann_json::nlohmann_json GTest::gtest
  PRIVATE_DEPS kv_client)
kv_use_precompiled(kv_e2e_harness kv_precompiled_gtest)
kv_library(kv_e2e_browser SRCS harness/browser.cc DEPS kv_e2e_process nlohmann_json::nlohmann_json PRIVATE_DEPS kv_asio absl::strings)
kv_library(kv_e2e_grpc_call SRCS harness/grpc_call.cc PRIVATE_DEPS gRPC::grpc++)

kv_test(e2e_browser_test E2E EXTENDED TIMEOUT 120 SRCS operations/browser_test.cc DEPS kv_e2e_browser kv_e2e_harness)
kv_test(e2e_bucket_drop_test E2E TIMEOUT 120 SRCS buckets/bucket_drop_test.cc DEPS kv_e2e_harness)
kv_test(e2e_buckets_test E2E TIMEOUT 240 SRCS buckets/buckets_test.cc DEPS kv_e2e_harness)
kv_test(e2e_commands_test E2E TIMEOUT 180 SRCS cli/commands_test.cc DEPS kv_e2e_harness kv_client)
kv_test(e2e_ends_test E2E LABELS nodes TIMEOUT 120 SRCS failures/ends_test.cc DEPS kv_e2e_harness kv_client)
kv_test(e2e_examples_test E2E TIMEOUT 300 SRCS clients/examples_test.cc DEPS kv_e2e_harness)
kv_test(e2e_examples_cpp_test E2E TIMEOUT 300 SRCS clients/examples_cpp_test.cc DEPS kv_e2e_harness)
kv_test(e2e_exit_codes_test E2E TIMEOUT 180 SRCS cli/exit_codes_test.cc DEPS kv_e2e_harness)
kv_test(e2e_faults_test E2E TIMEOUT 240 SRCS failures/faults_test.cc DEPS kv_e2e_harness)
kv_test(e2e_growth_test E2E TIMEOUT 240 SRCS operations/growth_test.cc DEPS kv_e2e_harness)
kv_test(e2e_import_export_test E2E TIMEOUT 120 SRCS cli/import_export_test.cc DEPS kv_e2e_harness kv_client)
kv_test(e2e_inspect_test E2E TIMEOUT 180 SRCS cli/inspect_test.cc DEPS kv_e2e_harness)
kv_test(e2e_jepsen_test E2E TIMEOUT 240 SRCS jepsen/jepsen_test.cc DEPS kv_e2e_harness)
kv_test(e2e_memory_test E2E TIMEOUT 120 SRCS operations/memory_test.cc DEPS kv_e2e_harness)
kv_test(e2e_metrics_test E2E TIMEOUT 120 SRCS operations/metrics_test.cc DEPS kv_e2e_harness kv_asio)
kv_test(e2e_old_data_test E2E TIMEOUT 240 SRCS releases/old_data_test.cc DEPS kv_e2e_harness)
kv_test(e2e_partition_test E2E EXTENDED TIMEOUT 240 SRCS failures/partition_test.cc DEPS kv_e2e_harness)
kv_test(e2e_proxy_test E2E TIMEOUT 180 SRCS redis_api/proxy_test.cc DEPS kv_e2e_harness)
kv_test(e2e_queues_test E2E EXTENDED TIMEOUT 300 SRCS redis_api/queues_test.cc DEPS kv_e2e_harness)
add_dependencies(e2e_queues_test slow_link)
kv_test(e2e_redis_test E2E TIMEOUT 300 SRCS redis_api/redis_test.cc DEPS kv_e2e_harness)
kv_test(e2e_regions_test E2E TIMEOUT 300 SRCS regions/region_changes_test.cc regions/two_regions_test.cc DEPS kv_e2e_harness)
kv_test(e2e_replication_test E2E TIMEOUT 180 SRCS consistency/replication_test.cc DEPS kv_e2e_harness)
kv_test(e2e_requests_test E2E TIMEOUT 240 SRCS consistency/requests_test.cc DEPS kv_e2e_harness kv_client)
kv_test(e2e_script_test E2E TIMEOUT 240 SRCS cluster_script/script_test.cc DEPS kv_e2e_harness)
kv_test(e2e_sessions_test E2E TIMEOUT 180 SRCS consistency/sessions_test.cc DEPS kv_e2e_harness kv_client)
kv_test(e2e_skew_test E2E TIMEOUT 180 SRCS failures/skew_test.cc DEPS kv_e2e_harness)
kv_test(e2e_start_test E2E TIMEOUT 180 SRCS operations/start_test.cc DEPS kv_e2e_harness kv_e2e_grpc_call)
kv_test(e2e_terminal_test E2E TIMEOUT 60 SRCS cli/terminal_test.cc DEPS kv_e2e_harness)
kv_test(e2e_versions_test E2E EXTENDED TIMEOUT 360 SRCS releases/versions_test.cc DEPS kv_e2e_harness)
kv_test(e2e_watch_test E2E TIMEOUT 180 SRCS cli/watch_test.cc DEPS kv_e2e_harness kv_client)
kv_test(e2e_traps_test E2E TIMEOUT 180 SRCS consistency/traps_test.cc DEPS kv_e2e_harness)

set(arg_TIMEOUT 120)
foreach(script IN ITEMS
    buckets/bucket_deletion
    buckets/bucket_ttls
    cli/backup
    cli/locks
    cli/merged_backup
    cli/native_api
    cli/slow_transfers
    consistency/batch_order
    consistency/levels
    operations/safe_to_stop
    redis_api/even_primaries
    redis_api/field_ttls
    redis_api/functions
    redis_api/large_replies
    redis_api/readers
    redis_api/redis_failover
    redis_api/redis_in_regions
    redis_api/redis_inline
    redis_api/redis_numbers
    redis_api/redis_removals
    redis_api/redis_slots
    redis_api/redis_tools
    redis_api/redis_tracking
    redis_api/scan
    redis_api/sharded
)
  get_filename_component(name ${script} NAME)
  add_test(NAME e2e_${name}_test COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/${script}_test.py")
  kv_register_test(e2e_${name}_test)
  set_property(TEST e2e_${name}_test APPEND PROPERTY LABELS e2e)
endforeach()
# This test keeps all cores busy. Beside other tests, its nodes can lose their peer connections.
set_property(TEST e2e_large_replies_test PROPERTY RUN_SERIAL TRUE)
# The stage "partitions" of scripts/test runs this test and e2e_partition_test.
add_test(NAME e2e_partition_proxy_test COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/cluster_script/partition_proxy_test.py")
kv_register_test(e2e_partition_proxy_test)
unset(arg_TIMEOUT)

# The node with a bug of one's choice: kvnode's own objects around the core, linked with the core that simulations run.
# They are not compiled again, because headers are the same in both builds of the core (scripts/check_layers).
set(around_the_core)
foreach(library kvnode kv_server kv_access kv_admission kv_grpc kv_http_api kv_metrics kv_overview kv_reports kv_redis_server
                kv_request_meter kv_service kv_peers kv_merge kv_scripts kv_sha1 kv_shards kv_tls kv_rocksdb_engine kv_config)
  kv_unit_of_library(unit ${library})
  list(APPEND around_the_core "$<TARGET_OBJECTS:${unit}>")
endforeach()
list(REMOVE_DUPLICATES around_the_core)
kv_binary(kvnode_planted SRCS planted/planted_bug.cc ${around_the_core}
          DEPS kv_core_sim kv_feed_sim kv_cluster_health kv_rdb kv_version kv_asio kv_log kv_memory OpenSSL::SSL OpenSSL::Crypto kv_proto_services kv_proto_node_services kv_lua kv_lua51 nlohmann_json::nlohmann_json CLI11::CLI11
               kv_rocksdb gRPC::grpc++_reflection)
target_link_options(kvnode_planted PRIVATE "LINKER:--wrap=sendmsg") # As kvnode.
kv_test(e2e_planted_test E2E TIMEOUT 300 SRCS planted/planted_test.cc DEPS kv_e2e_harness)

# For the stage "languages" of scripts/test.
kv_binary(kv_e2e_client_driver SRCS clients/driver.cc DEPS kv_client nlohmann_json::nlohmann_json absl::strings)

# For the stage "sequential".
kv_binary(kv_e2e_sequential_client SRCS sequential/main.cc DEPS kv_sequential nlohmann_json::nlohmann_json)

# The programs that these tests start.
add_dependencies(kv_tests_nodes kvnode kv)
add_dependencies(kv_tests_e2e kvnode kv kvnode_planted jepsen bad_disk slow_link kv_e2e_client_driver
                 example_account example_balancing example_cart example_feed example_resilience example_sessions example_views example_weather)

# With Debian's Redis only. The stage "migrate" of scripts/test runs the rest.
set(arg_TIMEOUT 240)
add_test(NAME e2e_migrate_test
         COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/migrate/migrate_test.py" --source redis7 --keys 1000 --test all_types --test snapshot_file)
kv_register_test(e2e_migrate_test)
set_property(TEST e2e_migrate_test APPEND PROPERTY LABELS e2e)
add_test(NAME e2e_redis_files_test COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/migrate/files_test.py" RoundTrip SizeLimits.test_evictions_from_a_pipe)
kv_register_test(e2e_redis_files_test)
set_property(TEST e2e_redis_files_test APPEND PROPERTY LABELS e2e)
