kv_library(kv_merge SRCS json.cc laws.cc library.cc merge_function.cc merging.cc samples.cc sandbox.cc state.cc
           DEPS kv_base kv_memory nlohmann_json::nlohmann_json kv_lua absl::statusor PRIVATE_DEPS kv_log kv_asio absl::strings)
kv_test(merge_test SRCS json_test.cc laws_test.cc merge_function_test.cc merging_test.cc sandbox_test.cc DEPS kv_merge)
kv_fuzz(sandbox_fuzz SRCS sandbox_fuzz.cc DEPS kv_merge)
