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

# Proto first: others link what it generates. The order of the rest does not matter.
set(KV_FOLDERS
    proto
    node/base
    node/causality
    node/resolution
    node/storage
    node/feed
    node/ring
    node/membership
    node/messages
    node/replica
    node/keyspace
    node/coordinator
    node/strict
    node/redis
    node/replication
    node/core
    node/runtime/config
    node/runtime/log
    node/runtime/memory
    node/runtime/tls
    node/runtime/lua51
    node/runtime/rocksdb
    node/runtime/shard
    node/service/merge
    node/service
    node/service/auth
    node/service/overview
    node/api/peer
    node/api/http
    node/api/http/rest
    node/api/resp
    node/api/grpc
    node
    client
    client/cli
    client/examples/cpp
    bench
    jepsen-style-tests/history
    jepsen-style-tests/checkers
    jepsen-style-tests/workloads
    jepsen-style-tests/faults
    jepsen-style-tests/network
    jepsen-style-tests/simulation
    jepsen-style-tests/process
    jepsen-style-tests/process/bad_disk
    jepsen-style-tests/process/tls
    jepsen-style-tests/process/users
    jepsen-style-tests/process/http_api
    jepsen-style-tests/process/manuals
    jepsen-style-tests/process/jepsen)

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
