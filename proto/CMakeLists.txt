# Libraries, so that gRPC's headers stay out of everything that only needs records, and clients get only what they call:
#   kv_proto_records        record.proto, peer.proto and feed.proto, messages only (what the disk and the peers' codecs use)
#   kv_proto_api            kv.proto, admin.proto, backup.proto and status.proto, messages only
#   kv_proto_services       the services of kv.proto, admin.proto and backup.proto: gRPC
#   kv_proto_overview       overview.proto, messages only
#   kv_proto_node_services  what else a node serves: peer.proto, feed.proto, overview.proto and the standard service for health
# Beside them kv_cluster_health, the sentence that the nodes' page and `kv status` share, kv_fixed_point, the arithmetic
# of counters, and kv_rdb, the format of Redis' snapshots and of DUMP.

set(generated "${CMAKE_CURRENT_BINARY_DIR}/gen")
file(MAKE_DIRECTORY "${generated}/kv/v1" "${generated}/grpc/health/v1")

function(kv_generate proto out_messages out_service)
  set(messages "${generated}/${proto}.pb.cc")
  set(service "${generated}/${proto}.grpc.pb.cc")
  set(outputs "${messages}" "${generated}/${proto}.pb.h")
  set(arguments "--cpp_out=${generated}")
  if(out_service)
    list(APPEND outputs "${service}" "${generated}/${proto}.grpc.pb.h")
    list(APPEND arguments "--grpc_out=${generated}" "--plugin=protoc-gen-grpc=${KV_GRPC_CPP_PLUGIN}")
    set(${out_service} "${service}" PARENT_SCOPE)
  endif()
  add_custom_command(
    OUTPUT ${outputs}
    COMMAND protobuf::protoc ${arguments} -I "${CMAKE_CURRENT_SOURCE_DIR}" "${proto}.proto"
    DEPENDS "${proto}.proto" ${ARGN}
    WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}"
    COMMENT "Generating ${proto}.proto"
    VERBATIM)
  set_source_files_properties("${messages}" PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON) # they use the same names
  set(${out_messages} "${messages}" PARENT_SCOPE)
endfunction()

# The full runtime, though some messages are lite ones: the API needs it, and two runtimes in one process clash.
function(kv_proto_library name)
  kv_unite()
  add_library(${name} STATIC ${ARGN})
  target_include_directories(${name} SYSTEM PUBLIC "$<BUILD_INTERFACE:${generated}>")
  target_compile_options(${name} PRIVATE -w)
  # Generated code is not ours to judge, and these checks make it much slower to compile.
  if(KV_SANITIZE MATCHES "undefined")
    target_compile_options(${name} PRIVATE -fno-sanitize=undefined)
  endif()
  target_link_libraries(${name} PUBLIC protobuf::libprotobuf)
  kv_optimise_less_if_cold(${name})
  # With sanitizers, the flags above differ from those of the precompiled headers.
  if(NOT KV_SANITIZE AND name MATCHES "_services$")
    kv_use_precompiled(${name} kv_precompiled_grpc)
  else()
    kv_use_precompiled(${name} kv_precompiled_protobuf)
  endif()
endfunction()

kv_generate(kv/v1/kv kv_messages kv_service)
kv_generate(kv/v1/admin admin_messages admin_service)
kv_generate(kv/v1/backup backup_messages backup_service)
kv_generate(kv/v1/status status_messages "")

kv_proto_library(kv_proto_api ${kv_messages} ${admin_messages} ${backup_messages} ${status_messages})
kv_proto_library(kv_proto_services ${kv_service} ${admin_service} ${backup_service})
target_link_libraries(kv_proto_services PUBLIC kv_proto_api gRPC::grpc++)

if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()

set_source_files_properties(${admin_messages} PROPERTIES COMPILE_OPTIONS "${KV_COLD_OPTIONS}")

kv_library(kv_cluster_health SRCS shared/cluster_health.cc)
kv_test(cluster_health_test SRCS shared/cluster_health_test.cc DEPS kv_cluster_health)

kv_library(kv_fixed_point SRCS shared/fixed_point.cc DEPS absl::int128 PRIVATE_DEPS absl::str_format absl::strings)
kv_test(fixed_point_test SRCS shared/fixed_point_test.cc DEPS kv_fixed_point)

kv_library(kv_rdb SRCS shared/rdb/packed.cc shared/rdb/payload.cc shared/rdb/reader.cc shared/rdb/snapshot.cc shared/rdb/stream_codec.cc PRIVATE_DEPS absl::strings)
kv_fuzz(payload_fuzz SRCS shared/rdb/payload_fuzz.cc DEPS kv_base kv_rdb)

kv_generate(kv/v1/record record_messages "")
kv_generate(kv/v1/peer peer_messages peer_service kv/v1/record.proto)
kv_generate(kv/v1/feed feed_messages feed_service kv/v1/record.proto)
kv_generate(kv/v1/overview overview_messages overview_service)
kv_generate(grpc/health/v1/health health_messages health_service)

kv_proto_library(kv_proto_records ${record_messages} ${peer_messages} ${feed_messages})
kv_proto_library(kv_proto_overview ${overview_messages})
target_link_libraries(kv_proto_overview PUBLIC kv_proto_api)
kv_proto_library(kv_proto_node_services ${peer_service} ${feed_service} ${overview_service} ${health_messages} ${health_service})
target_link_libraries(kv_proto_node_services PUBLIC kv_proto_overview kv_proto_records gRPC::grpc++)

# For who reads the headers and compiles nothing (scripts/lint).
add_custom_target(kv_generated DEPENDS ${record_messages} ${peer_messages} ${feed_messages} ${kv_messages} ${admin_messages} ${backup_messages} ${status_messages} ${overview_messages} ${health_messages})
