kv_library(kv_base SRCS check.cc hash.cc hlc.cc pace.cc sealed.cc types.cc utf8.cc wide_hash.cc DEPS absl::status absl::statusor absl::strings Boost::headers PRIVATE_DEPS kv_xxhash)
kv_test(base_test SRCS hlc_test.cc rng_test.cc sealed_test.cc utf8_test.cc DEPS kv_base)
