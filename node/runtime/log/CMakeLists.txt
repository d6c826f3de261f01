kv_library(kv_log SRCS crashes.cc lasting.cc log.cc DEPS absl::status
           PRIVATE_DEPS kv_base kv_spdlog absl::failure_signal_handler absl::stacktrace absl::symbolize absl::str_format absl::strings absl::time nlohmann_json::nlohmann_json)
kv_test(log_test SRCS log_test.cc DEPS kv_log kv_base absl::time nlohmann_json::nlohmann_json Threads::Threads)
