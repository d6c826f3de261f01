# The comments of admin.proto become the help texts of the metrics.
set(comments "${CMAKE_CURRENT_BINARY_DIR}/admin_proto_with_comments")
add_custom_command(
  OUTPUT "${comments}.inc"
  COMMAND protobuf::protoc -I "${PROJECT_SOURCE_DIR}/proto" --include_imports --include_source_info
          "--descriptor_set_out=${comments}.bin" kv/v1/admin.proto
  COMMAND "${CMAKE_COMMAND}" "-DIN=${comments}.bin" "-DOUT=${comments}.inc" -P "${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake"
  DEPENDS "${PROJECT_SOURCE_DIR}/proto/kv/v1/admin.proto" "${PROJECT_SOURCE_DIR}/proto/kv/v1/kv.proto" embed.cmake
  COMMENT "Generating the help texts of the metrics"
  VERBATIM)
set(page "${CMAKE_CURRENT_BINARY_DIR}/cluster_page.inc")
add_custom_command(
  OUTPUT "${page}"
  COMMAND "${CMAKE_COMMAND}" "-DIN=${CMAKE_CURRENT_SOURCE_DIR}/cluster_page.html" "-DOUT=${page}" -P "${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake"
  DEPENDS cluster_page.html embed.cmake
  COMMENT "Embedding the page that shows the cluster"
  VERBATIM)
add_custom_target(kv_metrics_help DEPENDS "${comments}.inc" "${page}")

kv_library(kv_metrics SRCS help_texts.cc host_names.cc http_server.cc metrics_page.cc monitoring.cc wire.cc
           DEPS kv_request_meter kv_overview kv_proto_api absl::status PRIVATE_DEPS kv_peers kv_memory kv_log kv_asio absl::strings absl::time
           GENERATED_BY kv_metrics_help)
kv_test(metrics_test SRCS http_server_test.cc metrics_page_test.cc monitoring_test.cc DEPS kv_metrics kv_asio)
