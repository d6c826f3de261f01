# Options that let g++ compile faster without making the programs noticeably slower. Dunlin and its build of RocksDB both use them.

# g++ starts to collect its garbage at 128 MiB, which the headers alone exceed. This saves the first collections of each file.
add_compile_options(--param=ggc-min-heapsize=786432)
# These passes mainly make the code smaller.
add_compile_options(-fno-code-hoisting -fno-crossjumping -fno-ipa-icf -fno-tree-tail-merge)
# These passes look for repeated computations a second time, and find few.
add_compile_options(-fno-cse-follow-jumps -fno-gcse -fno-rerun-cse-after-loop)
# Calls of memcpy and of the C++ library then need one jump less, which makes up for those passes.
add_compile_options(-fno-plt)
# This pass reorders instructions, which x86-64 processors do by themselves.
if(CMAKE_HOST_SYSTEM_PROCESSOR STREQUAL "x86_64")
  add_compile_options(-fno-schedule-insns2)
endif()
