# A switch of our own, which hurts what passes it.
kv_library(kv_switch SRCS frame.cc switch.cc tap.cc DEPS kv_faults kv_base PRIVATE_DEPS absl::strings Threads::Threads)
kv_binary(slow_link SRCS slow_link.cc DEPS kv_switch absl::strings)
kv_test(switch_test SRCS switch_test.cc DEPS kv_switch)
kv_test(tap_test SRCS tap_test.cc DEPS kv_switch)
