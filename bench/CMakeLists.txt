# The floors under a node: what its two largest libraries need by themselves (scripts/bench).
kv_binary(floor_grpc SRCS floor_grpc.cc DEPS kv_grpc)
kv_binary(floor_rocksdb SRCS floor_rocksdb.cc DEPS kv_rocksdb_engine benchmark::benchmark)
# What the client library adds to a get.
kv_binary(client_cost SRCS client_cost.cc DEPS kv_client kv_proto_services)
# Clients that connect again and again, wait for a lock, or have wrong passwords.
kv_binary(other_clients SRCS other_clients.cc DEPS kv_client kv_proto_services)
# Replicated requests in one thread, to count their instructions. With the node's options and allocator.
kv_binary(three_cores SRCS three_cores.cc DEPS kv_server kv_redis_server kv_rocksdb_engine)
if(NOT KV_SANITIZE)
  target_link_options(three_cores PRIVATE "LINKER:--whole-archive" "${KV_TCMALLOC}" "LINKER:--no-whole-archive")
endif()
