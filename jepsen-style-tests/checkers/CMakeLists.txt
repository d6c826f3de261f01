# What histories are held against. Pure; whoever makes histories may use them.
kv_library(kv_checkers
  SRCS answers.cc availability.cc check.cc convergence.cc counter.cc elements.cc expiry.cc redis/check_one_server.cc redis/one_order.cc redis/one_server.cc regions.cc register.cc sessions.cc siblings.cc
       redis/check_invariants.cc redis/invariants.cc
       redis/model/bitmaps.cc redis/model/geo.cc redis/model/hashes.cc redis/model/keys.cc redis/model/keyspace.cc redis/model/lists.cc
       redis/model/sets.cc redis/model/sorted_sets.cc redis/model/streams.cc redis/model/strings.cc redis/model/words.cc
       progress.cc strict/check_lock.cc strict/check_strict.cc strict/linearizable.cc timeline.cc verdict.cc watch/watch.cc
  DEPS kv_history PRIVATE_DEPS absl::strings absl::str_format)
kv_test(checkers_test SRCS answers_test.cc durability_test.cc elements_test.cc expiry_test.cc redis/check_one_server_test.cc redis/invariants_test.cc redis/one_order_test.cc regions_test.cc register_test.cc sessions_test.cc siblings_test.cc strict/check_strict_test.cc strict/linearizable_test.cc watch/watch_test.cc DEPS kv_checkers kv_workloads)
kv_binary(check_bench SRCS check_bench.cc DEPS kv_checkers kv_base)

# One sequential client of the key-value API, and the plain server that its answers are compared with.
kv_library(kv_sequential SRCS sequential/client.cc sequential/generator.cc sequential/judge.cc sequential/operation.cc sequential/plain_server.cc
  DEPS kv_base PRIVATE_DEPS absl::strings)
kv_test(sequential_test SRCS sequential/client_test.cc sequential/judge_test.cc DEPS kv_sequential)
