kv_test(e2e_users_test E2E TIMEOUT 300 SRCS users_test.cc DEPS kv_e2e_harness)
