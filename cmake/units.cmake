# Which libraries and tests are compiled together when KV_UNITE is on. Most of the compiler's time goes into parsing and
# instantiating headers, so parts that use the same headers share one translation unit. `scripts/build --slowest` lists the units.
#
# Names at file scope, also in anonymous namespaces, must be unique within a unit. Each test file therefore has a namespace of its own.

# kv_library_unit(UNIT LIBRARY...): the libraries become aliases of UNIT. No library outside may both use one of them and be used by one.
function(kv_library_unit unit)
  foreach(library IN LISTS ARGN)
    set(KV_UNIT_OF_${library} ${unit} PARENT_SCOPE)
  endforeach()
endfunction()

# kv_test_unit(PROGRAM REGEX): the tests of all folders that match are linked into PROGRAM. The first match counts.
function(kv_test_unit program folders)
  set(KV_TEST_UNITS ${KV_TEST_UNITS} ${program} PARENT_SCOPE)
  set(KV_FOLDERS_OF_${program} "^(${folders})(/|$)" PARENT_SCOPE)
endfunction()

# The libraries of the core are large enough by themselves: merging them saves nothing.
kv_library_unit(kv_unit_runtime kv_shards kv_tls)
kv_library_unit(kv_unit_service kv_access kv_admission kv_overview kv_request_meter kv_service)
kv_library_unit(kv_unit_sockets kv_http_api kv_metrics kv_peers)
kv_library_unit(kv_unit_server kv_reports kv_server)
kv_library_unit(kv_unit_cli_data kv_cli_backup kv_cli_migrate kv_cli_records kv_cli_text kv_load)
kv_library_unit(kv_unit_cli kv_cli kv_cli_commands kv_cli_kubernetes)
kv_library_unit(kv_unit_checkers kv_checkers kv_faults kv_history kv_sequential kv_workloads)
kv_library_unit(kv_unit_simulation kv_simulation kv_simulation_sequential)

kv_test_unit(data_tests "node/(base|causality|feed|membership|messages|resolution|ring|storage)")
kv_test_unit(replica_tests "node/(coordinator|keyspace|replica|replication)")
kv_test_unit(redis_tests "node/redis")
kv_test_unit(cluster_tests "node/(core|primary)")
# Not the tests of RocksDB, which replace write() for their whole program, and would hide it from the sanitizers.
kv_test_unit(runtime_tests "node/runtime/(config|log|lua51|shard)")
kv_test_unit(service_tests "node/(api|service)")
kv_test_unit(client_tests "client|proto")
kv_test_unit(checker_tests "jepsen-style-tests/(checkers|faults|history|workloads)")
kv_test_unit(process_tests "jepsen-style-tests/(network|process)")

# kv_unit_of_library(VARIABLE LIBRARY): the target that compiles the library's sources.
function(kv_unit_of_library variable library)
  if(KV_UNITE AND KV_UNIT_OF_${library})
    set(library ${KV_UNIT_OF_${library}})
  endif()
  set(${variable} ${library} PARENT_SCOPE)
endfunction()

# kv_unit_of_test(VARIABLE TEST): the program that contains this test of the current folder.
function(kv_unit_of_test variable test)
  set(${variable} ${test} PARENT_SCOPE)
  if(NOT KV_UNITE OR test MATCHES "^(${KV_OPTIMISED_TESTS})$")
    return()
  endif()
  file(RELATIVE_PATH folder "${PROJECT_SOURCE_DIR}" "${CMAKE_CURRENT_SOURCE_DIR}")
  foreach(program IN LISTS KV_TEST_UNITS)
    if(folder MATCHES "${KV_FOLDERS_OF_${program}}")
      set(${variable} ${program} PARENT_SCOPE)
      return()
    endif()
  endforeach()
endfunction()
