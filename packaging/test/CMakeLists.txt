# A program of somebody else that uses Dunlin's client library, installed or fetched: scripts/package_test builds both.
cmake_minimum_required(VERSION 3.25)
project(notes LANGUAGES CXX)

set(DUNLIN_REPOSITORY "" CACHE STRING "Where to fetch Dunlin from; empty: it is installed")
if(DUNLIN_REPOSITORY)
  include(FetchContent)
  FetchContent_Declare(Dunlin GIT_REPOSITORY "${DUNLIN_REPOSITORY}" GIT_TAG "${DUNLIN_COMMIT}")
  FetchContent_MakeAvailable(Dunlin)
else()
  find_package(Dunlin 0.5 REQUIRED)
endif()

add_executable(notes notes.cc)
target_link_libraries(notes PRIVATE Dunlin::client)
