kv_library(kv_replication SRCS far_repair.cc fetches.cc lag.cc outbound.cc relay_queue.cc relays.cc replication.cc scrub.cc sessions.cc
           DEPS kv_replica kv_ring)
    kv_test(replication_test SRCS outbound_test.cc sessions_test.cc DEPS kv_replication)
