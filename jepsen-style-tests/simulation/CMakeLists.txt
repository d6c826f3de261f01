# The core as simulations see it: with marks and planted bugs.
kv_library(kv_simulation SRCS commands.cc coverage.cc layout.cc plan.cc plan_one_server.cc plan_regions.cc plan_wrong_clock.cc run.cc run_log.cc transcript.cc trial.cc oracle.cc oracle_damage.cc oracle_numbers.cc oracle_order.cc oracle_requests.cc violations.cc
                drivers/command_clients.cc drivers/disk_faults.cc drivers/fault_injector.cc drivers/key_value_clients.cc drivers/mender.cc
                drivers/network_faults.cc drivers/node_control.cc drivers/one_server_faults.cc drivers/topology_changes.cc
                judges/answer_judge.cc judges/bank_judge.cc judges/bounds_judge.cc judges/client_operation.cc judges/final_judge.cc judges/format_judge.cc
                judges/indexes.cc judges/local_judge.cc judges/majority_judge.cc judges/process_judge.cc judges/scrub_judge.cc judges/topology_judge.cc
                bank/bank_clients.cc bank/drills.cc bank/ledger.cc bank/plan_bank.cc tracer.cc wire_text_codec.cc
                purposes/application.cc purposes/high_scores.cc purposes/rate_limiter.cc purposes/recent_entries.cc purposes/session_store.cc
                lifetimes/key_history.cc lifetimes/lifetime_clients.cc lifetimes/plan_lifetimes.cc lifetimes/run_lifetimes.cc lifetimes/touch_judge.cc lifetimes/window_judge.cc
                conflicts/conflict_model.cc conflicts/oracle_conflicts.cc
                plan_regions_redis.cc judges/field_uses.cc judges/merge_table.cc judges/region_clients.cc judges/region_uses.cc
                judges/additions.cc judges/client_history.cc judges/client_session.cc judges/one_database.cc judges/redis_clients.cc judges/skew.cc judges/true_time.cc judges/strict_clients.cc judges/survivors.cc watch/cluster_watcher.cc watch/watchers.cc
           DEPS kv_core_testing_sim kv_feed_sim kv_checkers kv_workloads PRIVATE_DEPS kv_simulation_sequential kv_proto_records nlohmann_json::nlohmann_json absl::str_format)
kv_library(kv_simulation_sequential SRCS sequential/core_api.cc sequential/retrying_client.cc sequential/run_sequential.cc DEPS kv_core_testing_sim kv_sequential)
kv_binary(simulate SRCS main.cc DEPS kv_simulation CLI11::CLI11)
target_compile_definitions(simulate PRIVATE KV_TRANSCRIPTS="${CMAKE_CURRENT_SOURCE_DIR}/transcripts"
                                            KV_PROTOS="${PROJECT_SOURCE_DIR}/proto/kv/v1"
                                            KV_KEPT_SEEDS="${CMAKE_CURRENT_SOURCE_DIR}/kept_seeds.txt"
                                            KV_PLANTED_SEEDS="${CMAKE_CURRENT_SOURCE_DIR}/planted_seeds.txt")

# For speed: another allocator, and protobuf, Abseil and the C++ library without the detour of a shared library. The sanitizers
# bring an allocator of their own.
if(NOT KV_SANITIZE AND NOT KV_FUZZ)
  find_library(KV_TCMALLOC libtcmalloc_minimal.a REQUIRED)
  find_library(KV_STATIC_PROTOBUF libprotobuf.a REQUIRED)
  find_library(KV_STATIC_ABSL libabsl_strings.a REQUIRED)
  cmake_path(GET KV_STATIC_ABSL PARENT_PATH libraries)
  file(GLOB absl "${libraries}/libabsl_*.a")
  target_link_options(simulate PRIVATE -static-libstdc++ -static-libgcc
                      "${KV_STATIC_PROTOBUF}" ${absl} "LINKER:--whole-archive" "${KV_TCMALLOC}" "LINKER:--no-whole-archive")
endif()
