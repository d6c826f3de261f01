set(openapi "${PROJECT_SOURCE_DIR}/proto/openapi.yaml")
set(embedded "${CMAKE_CURRENT_BINARY_DIR}/openapi.inc")
add_custom_command(
  OUTPUT "${embedded}"
  COMMAND "${CMAKE_COMMAND}" "-DIN=${openapi}" "-DOUT=${embedded}" -P "${CMAKE_CURRENT_SOURCE_DIR}/../embed.cmake"
  DEPENDS "${openapi}" ../embed.cmake
  COMMENT "Embedding the OpenAPI file"
  VERBATIM)
add_custom_target(kv_openapi DEPENDS "${embedded}")

kv_library(kv_http_api SRCS answers.cc browsers.cc buckets.cc call.cc collections.cc data_api.cc etag.cc input.cc keys.cc scan.cc watch.cc
           DEPS kv_metrics kv_admission PRIVATE_DEPS kv_memory nlohmann_json::nlohmann_json absl::strings GENERATED_BY kv_openapi)
