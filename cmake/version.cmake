# The library kv_version (version.h). Every build asks git for the commit.

set(commit_file "${PROJECT_BINARY_DIR}/version/kv_commit.inc")
set(write_commit "${CMAKE_COMMAND}" "-DSOURCE=${PROJECT_SOURCE_DIR}" "-DOUT=${commit_file}" -P "${CMAKE_CURRENT_LIST_DIR}/commit.cmake")
execute_process(COMMAND ${write_commit} COMMAND_ERROR_IS_FATAL ANY)  # scripts/lint reads it without a build
add_custom_target(kv_commit COMMAND ${write_commit} BYPRODUCTS "${commit_file}" COMMENT "Looking up the commit" VERBATIM)

kv_library(kv_version SRCS cmake/version.cc)
add_dependencies(kv_version kv_commit)
target_include_directories(kv_version PRIVATE "${PROJECT_BINARY_DIR}/version")
target_compile_definitions(kv_version PRIVATE KV_VERSION="${PROJECT_VERSION}")
