# The storage engine: the system's RocksDB, or the one that scripts/engine builds outside the checkout. That script chooses.

option(KV_OWN_ENGINE "Build RocksDB even if the system has a suitable one, as the packages do" OFF)
set(engine_options --headers)
if(KV_OWN_ENGINE)
  list(APPEND engine_options --own)
endif()
execute_process(COMMAND "${PROJECT_SOURCE_DIR}/scripts/engine" ${engine_options} OUTPUT_VARIABLE engine
                OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
# A folder that was configured before takes the new one, too.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/scripts/engine"
             "${PROJECT_SOURCE_DIR}/cmake/engine_build.cmake" "${PROJECT_SOURCE_DIR}/cmake/gcc_options.cmake")
set(KV_ENGINE "${engine}" CACHE INTERNAL "For scripts/build, which configures again when the engine is another")
find_library(KV_LZ4_ARCHIVE NAMES liblz4.a lz4 REQUIRED)
# Debian 13 builds LZ4 without its own copy of xxHash.
find_library(KV_XXHASH_ARCHIVE NAMES libxxhash.a xxhash REQUIRED)

if(engine STREQUAL "system")
  add_library(kv_rocksdb INTERFACE)
  target_link_libraries(kv_rocksdb INTERFACE rocksdb Threads::Threads)
  return()
endif()

# Only programs need the rest, when they are linked. So it is built beside everything else, as a file that they wait for.
if(NOT EXISTS "${engine}/librocksdb.a")
  add_custom_command(OUTPUT "${engine}/librocksdb.a" "${engine}/librocksdb.so"
                     COMMAND sh -c "exec \"$0\" --own >/dev/null" "${PROJECT_SOURCE_DIR}/scripts/engine"
                     COMMENT "Building the storage engine" VERBATIM)
  add_custom_target(kv_engine DEPENDS "${engine}/librocksdb.a")
endif()

# The thread sanitizer ignores what happens inside shared libraries that are not instrumented, which this one is not.
if(KV_SANITIZE)
  add_library(kv_rocksdb SHARED IMPORTED)
  set_target_properties(kv_rocksdb PROPERTIES IMPORTED_LOCATION "${engine}/librocksdb.so")
else()
  add_library(kv_rocksdb STATIC IMPORTED)
  set_target_properties(kv_rocksdb PROPERTIES IMPORTED_LOCATION "${engine}/librocksdb.a")
  target_link_libraries(kv_rocksdb INTERFACE "${KV_LZ4_ARCHIVE}" "${KV_XXHASH_ARCHIVE}" Threads::Threads)
endif()
target_include_directories(kv_rocksdb INTERFACE "${engine}/include")
# Make, unlike Ninja, does not find the rule for a file in another folder.
if(TARGET kv_engine AND NOT CMAKE_GENERATOR MATCHES "Ninja")
  add_dependencies(kv_rocksdb kv_engine)
endif()
