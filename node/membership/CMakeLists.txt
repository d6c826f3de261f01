kv_library(kv_membership SRCS clock_verdict.cc liveness.cc peer_wall.cc skew_guard.cc DEPS kv_base)
kv_test(membership_test SRCS clock_verdict_test.cc liveness_test.cc peer_wall_test.cc skew_guard_test.cc DEPS kv_membership rapidcheck)
