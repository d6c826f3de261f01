# How everything here is compiled and linked: options, tools, flags and warnings. Not used where Dunlin is a part of another
# project, which has its own.

set(KV_SANITIZE "" CACHE STRING "Value of -fsanitize=, empty for none")
option(KV_FUZZ "Build fuzz targets with libFuzzer (clang)" OFF)
set(KV_FUZZ_RUNS 20000 CACHE STRING "Inputs that ctest gives to each fuzz target under KV_FUZZ")
option(KV_OPTIMISE_CORE "Compile the core with -O1 in a debug build: its tests play long histories" OFF)
option(KV_UNITE "Merge the files of libraries and tests into few units (units.cmake): headers are most of what is compiled" ON)
option(KV_PCH "Precompile the headers of the standard library, Abseil, Protobuf, gRPC and GoogleTest" ON)
option(KV_WERROR "Turn on more warnings, and treat all as errors. Off by default, because each new compiler has new warnings" OFF)

# --- Tools: each is used where it is installed --------------------------------------------------------------------

find_program(KV_CCACHE ccache)
if(KV_CCACHE)
  # The two kinds of sloppiness are what ccache needs to work with precompiled headers.
  set(CMAKE_CXX_COMPILER_LAUNCHER "${CMAKE_COMMAND}" -E env CCACHE_SLOPPINESS=pch_defines,time_macros "${KV_CCACHE}")
endif()

# Only the shared libraries that are used: a node starts faster.
add_link_options(-Wl,--as-needed)

find_program(KV_MOLD mold)
if(KV_MOLD)
  add_link_options(-fuse-ld=mold)
  # Of a template that several objects instantiate, the linker keeps the first copy. A program's own objects are usually the least
  # optimised, so the libraries go first. Unlike GNU ld, mold resolves symbols in any order.
  string(REGEX REPLACE "<OBJECTS>(.*)<LINK_LIBRARIES>" "<LINK_LIBRARIES>\\1<OBJECTS>" CMAKE_CXX_LINK_EXECUTABLE "${CMAKE_CXX_LINK_EXECUTABLE}")
endif()

# --- Flags --------------------------------------------------------------------------------------------------------

set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
set(CMAKE_CXX_FLAGS_DEBUG "-Og -g1")
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # As g++ does: who frees says how much, and the allocator need not look it up.
  add_compile_options(-fsized-deallocation)
  # Under sanitizers most of the time is spent compiling: -O0 halves that.
  set(CMAKE_CXX_FLAGS_DEBUG "-O0 -g1")
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  include("${CMAKE_CURRENT_LIST_DIR}/gcc_options.cmake")
endif()

# Bounds of vectors, strings and optionals are checked in every build: the price is small, the alternative is not.
add_compile_definitions(_GLIBCXX_ASSERTIONS)
add_compile_options(-fno-omit-frame-pointer -fdiagnostics-color=auto)
# In every target, because a precompiled header fits only targets that agree on it, and some libraries bring it along.
add_compile_options(-pthread)
# Objects do not say where the checkout is, so ccache serves a clone in another folder.
add_compile_options("-ffile-prefix-map=${PROJECT_SOURCE_DIR}/=")

if(KV_SANITIZE)
  add_compile_options("-fsanitize=${KV_SANITIZE}" -fno-sanitize-recover=all)
  add_link_options("-fsanitize=${KV_SANITIZE}")
endif()

# Looking for warnings takes 3 % of the compiler's time, so a build that would only print them does not.
set(KV_WARNINGS)
if(KV_WERROR)
  set(KV_WARNINGS
      -Werror -Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor -Woverloaded-virtual -Wold-style-cast -Wcast-qual
      -Wextra-semi -Wformat=2 -Wimplicit-fallthrough -Wunused)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    list(APPEND KV_WARNINGS -Wsuggest-override -Wduplicated-cond -Wlogical-op -Wredundant-move)
  else()
    list(APPEND KV_WARNINGS -Wthread-safety)
  endif()
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # g++ 12 reports both in correct uses of std::string and std::optional (GCC bugs 105329, 80635). Clang's own
  # check for uninitialised variables stays on in the fuzz build.
  list(APPEND KV_WARNINGS -Wno-restrict -Wno-maybe-uninitialized)
  if(CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 13)
    # Newer versions report each move of an empty absl::InlinedVector, which copies its unused storage.
    list(APPEND KV_WARNINGS -Wno-uninitialized)
  endif()
  if(KV_UNITE)
    # A source that is compiled with others is included like a header, whose types may not use an anonymous namespace.
    list(APPEND KV_WARNINGS -Wno-subobject-linkage)
  endif()
else()
  list(APPEND KV_WARNINGS -Wno-gnu-zero-variadic-macro-arguments)
endif()
