kv_library(kv_replication SRCS far_repair.cc fetches.cc gateway.cc lag.cc outbound.cc push_receiver.cc push_sender.cc relay_queue.cc
                repair_sources.cc replication.cc scrub.cc sessions.cc snapshot_installer.cc snapshot_receiver.cc snapshot_sender.cc waiting_groups.cc
           DEPS kv_replica kv_ring)
    kv_test(replication_test SRCS outbound_test.cc sessions_test.cc waiting_groups_test.cc DEPS kv_replication)
