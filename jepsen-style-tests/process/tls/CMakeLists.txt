kv_test(e2e_tls_test E2E TIMEOUT 180 SRCS tls_test.cc DEPS kv_e2e_harness)
