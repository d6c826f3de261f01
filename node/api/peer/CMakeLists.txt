kv_library(kv_peers SRCS address_book.cc compression.cc connection.cc control.cc gate.cc introduction.cc link.cc links.cc listen.cc listener.cc names.cc netns_socket.cc
           send_queues.cc
           DEPS kv_shards kv_membership kv_asio kv_log kv_tls PRIVATE_DEPS kv_proto_records "${KV_LZ4_ARCHIVE}" "${KV_XXHASH_ARCHIVE}")
kv_test(peers_test SRCS address_book_test.cc compression_test.cc connection_test.cc gate_test.cc link_test.cc listener_test.cc names_test.cc
        DEPS kv_peers)
