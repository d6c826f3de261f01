kv_library(kv_overview SRCS cluster_view.cc contents.cc history.cc sums.cc DEPS kv_proto_overview kv_shards PRIVATE_DEPS kv_cluster_health)
kv_test(overview_test SRCS cluster_view_test.cc contents_test.cc sums_test.cc DEPS kv_overview)
