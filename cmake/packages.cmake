# Every outside library, found once. All come from the system (scripts/setup installs them), except perhaps the storage engine
# (engine.cmake); nothing is vendored.

find_package(Threads REQUIRED)
find_package(absl REQUIRED CONFIG)
# gRPC comes first, because it finds Protobuf in the way that it needs. A newer Protobuf has a configuration file, which fails when
# CMake's own module has already defined some of its targets.
find_package(gRPC REQUIRED CONFIG)
if(NOT TARGET protobuf::libprotobuf)
  find_package(Protobuf REQUIRED)
endif()
find_package(OpenSSL REQUIRED)
find_program(KV_GRPC_CPP_PLUGIN grpc_cpp_plugin REQUIRED)
# The client library needs no more.
if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()

find_package(OpenSSL 3 REQUIRED)
find_package(ZLIB REQUIRED)
find_package(tomlplusplus REQUIRED CONFIG)
find_package(CLI11 REQUIRED CONFIG)
find_package(nlohmann_json REQUIRED CONFIG)
find_package(Boost 1.81 REQUIRED CONFIG COMPONENTS headers)
if(BUILD_TESTING)
  find_package(GTest REQUIRED CONFIG)
  find_package(rapidcheck REQUIRED CONFIG)
  find_package(benchmark REQUIRED CONFIG)
endif()

# gRPC and what it needs become part of the programs. Loading them as some fifty shared libraries takes longer than all that a
# short command does, and calls between shared libraries cost more. Nothing else here brings a copy of them into a process.
# Under sanitizers the shared ones stay: their memory and threads are then told apart from ours.
option(KV_LINK_GRPC_STATICALLY "Link gRPC, Protobuf and Abseil as archives" ON)
if(KV_LINK_GRPC_STATICALLY AND NOT KV_SANITIZE)
  get_property(imported DIRECTORY PROPERTY IMPORTED_TARGETS)
  list(FILTER imported INCLUDE REGEX "^(gRPC|protobuf|absl|re2|c-ares|OpenSSL|ZLIB)::")
  foreach(target IN LISTS imported)
    foreach(property IMPORTED_LOCATION IMPORTED_LOCATION_NONE IMPORTED_LOCATION_RELEASE IMPORTED_LOCATION_DEBUG)
      get_target_property(location ${target} ${property})
      string(REGEX REPLACE "\\.so[.0-9]*$" ".a" archive "${location}")
      if(location AND EXISTS "${archive}")
        set_target_properties(${target} PROPERTIES ${property} "${archive}")
      endif()
    endforeach()
  endforeach()
  # From version 3.2 on, OpenSSL may compress certificates, and its archive does not say with which libraries.
  if(OPENSSL_VERSION VERSION_GREATER_EQUAL 3.2)
    foreach(library z zstd)
      find_library(KV_${library}_ARCHIVE NAMES "lib${library}.a" ${library})
      if(KV_${library}_ARCHIVE)
        set_property(TARGET OpenSSL::Crypto APPEND PROPERTY INTERFACE_LINK_LIBRARIES "${KV_${library}_ARCHIVE}")
      endif()
    endforeach()
  endif()
  # Found by way of pkg-config, which names no file.
  find_library(KV_RE2_ARCHIVE libre2.a)
  if(KV_RE2_ARCHIVE AND TARGET re2::re2)
    get_target_property(libraries re2::re2 INTERFACE_LINK_LIBRARIES)
    if(libraries)
      list(TRANSFORM libraries REPLACE "^(-l)?re2$|.*/libre2\\.so$" "${KV_RE2_ARCHIVE}")
      # A newer RE2 uses Abseil, of which a program must have only one copy.
      list(TRANSFORM libraries REPLACE "^(-l|.*/lib)?absl_([a-z0-9_]+)(\\.so)?$" "absl::\\2")
      set_target_properties(re2::re2 PROPERTIES INTERFACE_LINK_LIBRARIES "${libraries}")
    endif()
  endif()
endif()

# spdlog and fmt, compiled into their user. Debian has them only as shared libraries, which a static program cannot link.
find_package(spdlog REQUIRED CONFIG)
get_target_property(spdlog_definitions spdlog::spdlog_header_only INTERFACE_COMPILE_DEFINITIONS)
get_target_property(spdlog_headers spdlog::spdlog_header_only INTERFACE_INCLUDE_DIRECTORIES)
add_library(kv_spdlog INTERFACE)
target_include_directories(kv_spdlog SYSTEM INTERFACE ${spdlog_headers})
if("SPDLOG_FMT_EXTERNAL" IN_LIST spdlog_definitions)
  target_compile_definitions(kv_spdlog INTERFACE SPDLOG_FMT_EXTERNAL FMT_HEADER_ONLY)
endif()

# xxHash, compiled into its users.
find_path(KV_XXHASH_INCLUDE_DIR xxhash.h REQUIRED)
add_library(kv_xxhash INTERFACE)
target_include_directories(kv_xxhash SYSTEM INTERFACE "${KV_XXHASH_INCLUDE_DIR}")
# With -Og, newer versions of g++ fail on the functions that xxHash wants to have inlined.
target_compile_definitions(kv_xxhash INTERFACE XXH_INLINE_ALL $<$<CONFIG:Debug>:XXH_NO_INLINE_HINTS>)

# Lua as built for C++: its errors are exceptions, so that destructors run.
find_library(KV_LUA_ARCHIVE liblua5.4-c++.a REQUIRED)
find_path(KV_LUA_INCLUDE_DIR lua5.4/lua.hpp REQUIRED)
add_library(kv_lua INTERFACE)
target_link_libraries(kv_lua INTERFACE "${KV_LUA_ARCHIVE}" ${CMAKE_DL_LIBS})
target_include_directories(kv_lua SYSTEM INTERFACE "${KV_LUA_INCLUDE_DIR}")

# Lua 5.1, likewise, for the scripts of Redis clients. Its functions have the names of those above, so here they get a prefix: in a
# copy of the archive, and by a header that renames them in what includes it (node/runtime/lua51/lua51.h).
find_library(KV_LUA51_ARCHIVE liblua5.1-c++.a REQUIRED)
find_path(KV_LUA51_INCLUDE_DIR lua5.1/lua.hpp REQUIRED)
set(lua51 "${CMAKE_BINARY_DIR}/lua51")
execute_process(COMMAND "${CMAKE_NM}" --extern-only --defined-only --format=posix "${KV_LUA51_ARCHIVE}"
                OUTPUT_VARIABLE symbols ERROR_QUIET COMMAND_ERROR_IS_FATAL ANY)
string(REGEX MATCHALL "\n(lua|_Z[0-9]+lua)[A-Za-z0-9_]+" symbols "${symbols}")
string(REPLACE "\n" "" symbols "${symbols}")
list(TRANSFORM symbols REPLACE "(.+)" "\\1 kv51_\\1\n" OUTPUT_VARIABLE renamed)
list(FILTER symbols INCLUDE REGEX "^lua(_|L_|open_)")
list(JOIN renamed "" renamed)
# And two that Lua calls, which may take long: node/runtime/lua51/state.cc.
file(CONFIGURE OUTPUT "${lua51}/renamed" CONTENT "${renamed}strcoll kv51_strcoll\nstrtod kv51_strtod\n" @ONLY)
list(TRANSFORM symbols REPLACE "(.+)" "#define \\1 kv51_\\1\n")
list(JOIN symbols "" names)
file(CONFIGURE OUTPUT "${lua51}/lua51_names.h" CONTENT "${names}" @ONLY)
if("${KV_LUA51_ARCHIVE}" IS_NEWER_THAN "${lua51}/liblua51.a" OR "${lua51}/renamed" IS_NEWER_THAN "${lua51}/liblua51.a")
  execute_process(COMMAND "${CMAKE_OBJCOPY}" "--redefine-syms=${lua51}/renamed" "${KV_LUA51_ARCHIVE}" "${lua51}/liblua51.a"
                  COMMAND_ERROR_IS_FATAL ANY)
endif()
add_library(kv_lua51 INTERFACE)
target_link_libraries(kv_lua51 INTERFACE "${lua51}/liblua51.a")
# Three of its internal functions are replaced: node/runtime/lua51/patches.cc.
target_link_options(kv_lua51 INTERFACE "LINKER:--wrap=kv51__Z12luaS_newlstrP9lua_StatePKcm"
                                       "LINKER:--wrap=kv51__Z8luaH_setP9lua_StateP5TablePK10lua_TValue"
                                       "LINKER:--wrap=kv51__Z11luaH_setnumP9lua_StateP5Tablei")
target_include_directories(kv_lua51 SYSTEM INTERFACE "${KV_LUA51_INCLUDE_DIR}" "${lua51}")

include(cmake/engine.cmake)

# Line editing for `kv shell`, as archives: kv starts for each command in a script, and loads as little as it can.
find_path(KV_EDITLINE_INCLUDE_DIR editline/readline.h REQUIRED)
add_library(kv_editline INTERFACE)
target_include_directories(kv_editline SYSTEM INTERFACE "${KV_EDITLINE_INCLUDE_DIR}")
foreach(archive edit bsd md tinfo)
  find_library(KV_${archive}_ARCHIVE "lib${archive}.a" REQUIRED)
  target_link_libraries(kv_editline INTERFACE "${KV_${archive}_ARCHIVE}")
endforeach()
