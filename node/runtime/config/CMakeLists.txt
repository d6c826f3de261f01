kv_library(kv_config SRCS config.cc config_reader.cc environment.cc memory_plan.cc peers.cc rules.cc sample.cc toml_tree.cc values.cc
           DEPS kv_log absl::statusor PRIVATE_DEPS kv_base absl::status absl::strings)
kv_test(config_test SRCS config_test.cc cluster_configs_test.cc environment_test.cc memory_plan_test.cc peers_test.cc values_test.cc ../memory/budget_test.cc DEPS kv_config kv_memory rapidcheck)
kv_fuzz(config_fuzz SRCS config_fuzz.cc DEPS kv_config)
