# The client library: public headers in include/kv, which show nothing of gRPC or Protobuf.
kv_library(kv_client
  SRCS src/async.cc src/batch_failover.cc src/batch_pipeline.cc src/batch_retry.cc src/buckets.cc src/client.cc src/cluster.cc src/codec.cc src/endpoints.cc src/failure.cc src/limits.cc
       src/leaves.cc src/messages.cc src/node.cc src/ordered_cluster.cc src/probe.cc src/regions.cc src/removal.cc src/scan.cc src/single.cc src/watch.cc
       src/cache/cache.cc src/cache/change_watch.cc src/cache/write_back.cc
       src/connected/course.cc src/connected/fleet.cc src/connected/health.cc src/connected/hedged_get.cc src/connected/places.cc
       src/connected/router.cc
       src/lock/lock.cc src/lock/lock_value.cc src/lock/observing.cc src/lock/queue.cc src/lock/taking.cc
       src/policies/balancer.cc src/policies/breaker.cc src/policies/lru.cc
       src/secure/credentials.cc src/secure/handshake.cc src/secure/identity.cc src/secure/tls_files.cc src/secure/users.cc
       src/stream/blocking_attempt.cc src/stream/multiplex_call.cc src/stream/multiplexer.cc src/stream/node_stream.cc
       src/survey/cluster_changes.cc src/survey/conflicts.cc src/survey/inspect.cc src/survey/status.cc
  DEPS absl::status absl::statusor absl::strings absl::span
  PRIVATE_DEPS kv_proto_services OpenSSL::SSL OpenSSL::Crypto Threads::Threads)
target_include_directories(kv_client PUBLIC "$<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>")
target_compile_features(kv_client PUBLIC cxx_std_20)
add_library(Dunlin::client ALIAS kv_client)
# All that another project builds.
if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()

# What `kv bench` sends requests with.
kv_library(kv_load
  SRCS src/load/generator.cc src/load/histogram.cc src/load/keys.cc src/load/workload.cc
  DEPS absl::statusor absl::strings kv_client
  PRIVATE_DEPS kv_proto_services Threads::Threads)

kv_library(kv_client_testing
  SRCS testing/fake_node.cc testing/sockets.cc
  DEPS kv_client kv_proto_services Threads::Threads)

kv_test(client_unit_test
  SRCS src/backoff_test.cc src/batch_retry_test.cc src/codec_test.cc src/duty_cycle_test.cc src/failure_test.cc src/messages_test.cc
       src/connected/course_test.cc src/connected/fleet_test.cc src/connected/places_test.cc
       src/policies/balancer_test.cc src/policies/breaker_test.cc src/policies/late_test.cc src/policies/lru_test.cc
       src/policies/retry_budget_test.cc
  DEPS kv_client kv_client_testing)
kv_test(client_test
  SRCS src/batch_failover_test.cc src/batch_pipeline_test.cc src/client_test.cc src/resend_test.cc src/survey/status_test.cc src/watch_test.cc
  DEPS kv_client kv_client_testing)
kv_test(client_connect_test
  SRCS src/async_test.cc src/cache/cache_test.cc src/connected/router_test.cc src/lock/lock_test.cc src/regions_test.cc
       src/secure/login_test.cc src/stream/stream_test.cc
  DEPS kv_client kv_client_testing)
kv_test(load_test SRCS src/load/histogram_test.cc src/load/workload_test.cc DEPS kv_load)
