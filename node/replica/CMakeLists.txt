kv_library(kv_replica SRCS anti_entropy.cc conflicts.cc context_index.cc corruption.cc dot_log.cc due_index.cc duplicates.cc frozen_replica.cc garbage_collection.cc peer_states.cc replica.cc request_index.cc scrub.cc
           DEPS kv_membership kv_messages kv_ring)
kv_test(replica_test SRCS anti_entropy_test.cc conflicts_test.cc copy_test.cc corruption_test.cc dot_log_test.cc garbage_collection_test.cc indexes_test.cc replica_owner_test.cc replica_test.cc requests_test.cc
        DEPS kv_replica rapidcheck rapidcheck_gtest)
