kv_library(kv_memory SRCS budget.cc victims.cc DEPS kv_base PRIVATE_DEPS kv_log absl::strings)
