# The pages on security and strict keys: their own commands, then the clients on the cluster that those have set up.
kv_test(e2e_manuals_test E2E TIMEOUT 240 SRCS reader.cc security_test.cc strict_test.cc DEPS kv_e2e_harness kv_client)
add_dependencies(e2e_manuals_test example_fenced)
