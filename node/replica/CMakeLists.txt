kv_library(kv_replica SRCS conflicts.cc damage.cc ended.cc expired_keys.cc neighbours.cc object_cache.cc replica.cc repair.cc requests.cc scrub.cc upkeep.cc votes.cc DEPS kv_membership kv_messages kv_ring)
kv_test(replica_test SRCS conflicts_test.cc damage_test.cc object_cache_test.cc replica_test.cc repair_test.cc requests_test.cc upkeep_test.cc DEPS kv_replica rapidcheck rapidcheck_gtest)
