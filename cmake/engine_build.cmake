# What scripts/engine builds of RocksDB. Included by RocksDB's own CMake project (CMAKE_PROJECT_INCLUDE) when that begins.

set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG -w")
# Several of its files use uint64_t without <cstdint>, which the standard library of GCC 15 no longer includes for them.
if(CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 15)
  string(APPEND CMAKE_CXX_FLAGS_RELEASE " -include cstdint")
endif()
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(PORTABLE 1 CACHE STRING "") # runs on any CPU of this architecture
set(USE_RTTI ON CACHE STRING "") # node/runtime/rocksdb derives from its classes

# Dunlin compresses with LZ4 only. Without io_uring every read is a system call that fault tests can intercept.
set(WITH_LZ4 ON CACHE BOOL "")
foreach(feature GFLAGS LIBURING TESTS BENCHMARK_TOOLS CORE_TOOLS TOOLS TRACE_TOOLS)
  set(WITH_${feature} OFF CACHE BOOL "")
endforeach()
set(ROCKSDB_BUILD_SHARED OFF CACHE BOOL "")
set(FAIL_ON_WARNINGS OFF CACHE BOOL "")

# Half of the compiler's time would go into parts that a node never calls, and into reading the same headers for each file.
function(kv_leave_out_unused_parts)
  get_target_property(all rocksdb SOURCES)
  set(sources ${all})
  foreach(unused
      "^(test_util|tools|utilities)/"
      "^db/(c|experimental|repair)\\.cc"
      "^db/db_impl/(compacted_db_impl|db_impl_(debug|follower|readonly|secondary))\\.cc"
      "^env/fs_(on_demand|remap)\\.cc"
      "^table/sst_file_(dumper|reader)\\.cc")
    list(FILTER sources EXCLUDE REGEX "${unused}")
  endforeach()
  # What the rest refers to, though only by the names that an options file may contain.
  list(FILTER all INCLUDE REGEX "^env/fs_remap|^utilities/(\
(compaction_filters|merge_operators|table_properties_collectors|trace|write_batch_with_index)/|\
(compaction_filters|counted_fs|env_timed|merge_operators|object_registry|wal_filter)\\.cc|\
transactions/snapshot_checker\\.cc)")
  set_target_properties(rocksdb PROPERTIES SOURCES "${sources};${all}" UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 30)
endfunction()
cmake_language(DEFER CALL kv_leave_out_unused_parts)

# Each batch in the log has a CRC32C. Processors compute it many times as fast as a table gives it, but for a few, and virtual
# machines that imitate those. RocksDB chooses when it is compiled. So its source is compiled in both ways, and a node chooses.
function(kv_choose_crc32c)
  set(folder "${CMAKE_BINARY_DIR}/crc32c")
  set(by_table "${PROJECT_SOURCE_DIR}/util/crc32c.cc")
  file(WRITE "${folder}/fast.cc" "#include \"${by_table}\"\n")
  file(WRITE "${folder}/choice.cc" [[
#include <cstddef>
#include <cstdint>
namespace rocksdb_fast::crc32c {
uint32_t Extend(uint32_t crc, const char* data, size_t size);
}
namespace rocksdb::crc32c {
uint32_t ExtendByTable(uint32_t crc, const char* data, size_t size);
uint32_t Extend(uint32_t crc, const char* data, size_t size) {
  static const bool is_fast = __builtin_cpu_supports("sse4.2") && __builtin_cpu_supports("pclmul");
  return is_fast ? rocksdb_fast::crc32c::Extend(crc, data, size) : ExtendByTable(crc, data, size);
}
}  // namespace rocksdb::crc32c
]])
  target_sources(rocksdb PRIVATE "${folder}/fast.cc" "${folder}/choice.cc")
  set_source_files_properties(util/crc32c.cc "${folder}/fast.cc" "${folder}/choice.cc" PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  set_source_files_properties(util/crc32c.cc PROPERTIES COMPILE_DEFINITIONS Extend=ExtendByTable)
  set_source_files_properties("${folder}/fast.cc" PROPERTIES COMPILE_OPTIONS "-msse4.2;-mpclmul;-UROCKSDB_NAMESPACE;-DROCKSDB_NAMESPACE=rocksdb_fast")
endfunction()
if(CMAKE_HOST_SYSTEM_PROCESSOR STREQUAL "x86_64")
  cmake_language(DEFER CALL kv_choose_crc32c)
endif()
