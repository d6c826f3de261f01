kv_library(kv_scripts SRCS bit.cc cjson.cc cmsgpack.cc coroutines.cc function_library.cc interpreter.cc library.cc patches.cc pattern.cc redis_api.cc redis_script.cc script_log.cc state.cc struct.cc
           DEPS kv_base kv_log kv_memory kv_redis kv_lua51 PRIVATE_DEPS kv_sha1 kv_asio absl::strings)
kv_test(scripts_test SRCS redis_script_test.cc DEPS kv_scripts)
kv_fuzz(script_fuzz SRCS script_fuzz.cc DEPS kv_scripts)
