kv_library(kv_access SRCS audit.cc authorizer.cc catalog.cc password.cc password_checks.cc permissions.cc rate.cc records.cc user_admin.cc user_cache.cc
           DEPS kv_shards kv_log kv_proto_api PRIVATE_DEPS kv_redis kv_service OpenSSL::Crypto absl::strings)
kv_test(access_test SRCS authorizer_test.cc splits_test.cc DEPS kv_access kv_service kv_core_testing)
