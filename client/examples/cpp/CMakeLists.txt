# Small programs that use the client library. The end-to-end tests run them.
foreach(example account balancing cart feed fenced resilience sessions shop views weather)
  kv_binary(example_${example} SRCS ${example}.cc DEPS kv_client Threads::Threads)
endforeach()
