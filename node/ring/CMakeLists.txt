kv_library(kv_ring SRCS pins.cc plan.cc preference.cc quorum.cc recovery.cc ring.cc topology_codec.cc
           DEPS kv_base absl::function_ref absl::inlined_vector absl::statusor PRIVATE_DEPS kv_proto_records absl::status absl::strings)
kv_test(ring_test SRCS plan_test.cc preference_test.cc quorum_test.cc regions_test.cc ring_test.cc DEPS kv_ring rapidcheck)
