kv_library(kv_resolution SRCS object.cc policy.cc lww.cc siblings.cc fww.cc decimal.cc extreme.cc condition.cc counter.cc sums.cc undo_marks.cc register.cc
           DEPS kv_causality kv_fixed_point absl::statusor PRIVATE_DEPS absl::strings)
kv_test(resolution_test SRCS object_test.cc lww_test.cc policies_test.cc counter_test.cc decimal_test.cc TIMEOUT 180 DEPS kv_resolution rapidcheck rapidcheck_gtest)
