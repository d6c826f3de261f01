kv_library(kv_replica SRCS anti_entropy.cc conflicts.cc context_index.cc corruption.cc dot_log.cc due_index.cc duplicates.cc empty_ranges.cc frozen_replica.cc full_keys.cc garbage_collection.cc offered_clock.cc peer_states.cc replica.cc scrub.cc transactional_keys.cc
                requests/generations.cc requests/legacy_requests.cc requests/name_filter.cc requests/request_index.cc requests/request_table.cc requests/strict_archive.cc
           DEPS kv_membership kv_messages kv_ring)
kv_test(replica_test SRCS anti_entropy_test.cc conflicts_test.cc copy_test.cc corruption_test.cc dot_log_test.cc empty_ranges_test.cc full_keys_test.cc garbage_collection_test.cc indexes_test.cc replica_owner_test.cc replica_test.cc requests_test.cc requests/request_index_test.cc
        DEPS kv_replica rapidcheck rapidcheck_gtest)
