# find_package(Dunlin): the target Dunlin::client.

include(CMakeFindDependencyMacro)
find_dependency(Threads)
find_dependency(absl CONFIG)
# gRPC comes first, because it finds Protobuf in the way that it needs.
find_dependency(gRPC CONFIG)
if(NOT TARGET protobuf::libprotobuf)
  find_dependency(Protobuf)
endif()
find_dependency(OpenSSL)
include("${CMAKE_CURRENT_LIST_DIR}/DunlinTargets.cmake")
