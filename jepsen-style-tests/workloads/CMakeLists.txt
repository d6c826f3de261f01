# What clients ask for.
kv_library(kv_workloads SRCS commands.cc invariants.cc workload.cc DEPS kv_history kv_base PRIVATE_DEPS absl::strings)
kv_test(workloads_test SRCS workload_test.cc DEPS kv_workloads)
