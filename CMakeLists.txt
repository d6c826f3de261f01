cmake_minimum_required(VERSION 3.25)
project(dunlin VERSION 0.5.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

# Another project that takes this one in (FetchContent, add_subdirectory) gets the client library, and nothing else is
# looked for, built or set: docs/install.md.
if(NOT PROJECT_IS_TOP_LEVEL)
  set(KV_UNITE ON)
  set(KV_WARNINGS -w)
  include(cmake/packages.cmake)
  include(cmake/kv.cmake)
  add_subdirectory(proto)
  add_subdirectory(client)
  return()
endif()

if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "Release (the default) or Debug" FORCE)
endif()

include(CTest)
include(cmake/packages.cmake)
include(cmake/flags.cmake)
include(cmake/kv.cmake)
include(cmake/version.cmake)

# Proto first: others link what it generates. Ninja starts units in this order, so the folders with the longest ones follow, and the
# short ones fill the cores at the end.
set(KV_FOLDERS
    proto
    jepsen-style-tests/simulation
    client
    client/cli
    node/service
    node/service/auth
    node/service/overview
    node/api/resp
    node/api/grpc
    node/api/peer
    node/api/http
    node/api/http/rest
    node/redis
    node/core
    node/coordinator
    node/keyspace
    node
    node/runtime/shard
    node/runtime/tls
    node/replica
    node/replication
    node/primary
    jepsen-style-tests/process
    jepsen-style-tests/process/bad_disk
    jepsen-style-tests/process/tls
    jepsen-style-tests/process/users
    jepsen-style-tests/process/http_api
    jepsen-style-tests/process/manuals
    jepsen-style-tests/process/jepsen
    jepsen-style-tests/checkers
    jepsen-style-tests/history
    jepsen-style-tests/workloads
    jepsen-style-tests/faults
    node/strict
    node/messages
    node/ring
    node/runtime/lua51
    node/service/merge
    node/runtime/rocksdb
    node/storage
    node/feed
    node/runtime/log
    node/runtime/config
    client/examples/cpp
    bench
    jepsen-style-tests/network
    node/resolution
    node/runtime/memory
    node/causality
    node/membership
    node/base)

if(NOT BUILD_TESTING)
  list(FILTER KV_FOLDERS EXCLUDE REGEX "^(bench|client/examples|jepsen-style-tests)")
endif()

# For work on one part while another does not compile: -DKV_ONLY="proto;node/base;node/ring"
set(KV_ONLY "" CACHE STRING "Build only these folders; empty for all")
if(KV_ONLY)
  set(KV_FOLDERS ${KV_ONLY})
endif()

# Looked at again by every build: a folder that gets its CMakeLists.txt later joins by itself.
file(GLOB joined CONFIGURE_DEPENDS */CMakeLists.txt */*/CMakeLists.txt */*/*/CMakeLists.txt)

foreach(folder IN LISTS KV_FOLDERS)
  if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
    add_subdirectory("${folder}")
  endif()
endforeach()

if(NOT KV_ONLY)
  include(cmake/install.cmake)
endif()
