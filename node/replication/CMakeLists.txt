kv_library(kv_replication SRCS atomic/snapshot_installer.cc atomic/snapshot_receiver.cc atomic/snapshot_sender.cc outbound.cc push_receiver.cc
                push_sender.cc regions/far_repair.cc regions/fetches.cc regions/gateway.cc regions/lag.cc regions/relay_queue.cc
                repair_sources.cc replication.cc scrub.cc sessions.cc waiting_groups.cc
           DEPS kv_replica kv_ring)
kv_test(replication_test SRCS outbound_test.cc sessions_test.cc waiting_groups_test.cc DEPS kv_replication)
