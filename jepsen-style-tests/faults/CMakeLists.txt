# What goes wrong, and when.
kv_library(kv_faults SRCS draw_failovers.cc draw_links.cc draw_regions.cc link.cc schedule.cc DEPS kv_base PRIVATE_DEPS absl::strings)
kv_test(faults_test SRCS schedule_test.cc DEPS kv_faults)
