kv_library(kv_overview SRCS cluster_view.cc contents.cc history.cc sums.cc DEPS kv_proto_overview kv_shards PRIVATE_DEPS kv_cluster_health)
kv_library(kv_reports SRCS overview_report.cc status_report.cc DEPS kv_overview kv_access kv_memory kv_service kv_tls PRIVATE_DEPS kv_scripts kv_version)
kv_test(overview_test SRCS cluster_view_test.cc contents_test.cc sums_test.cc DEPS kv_overview)
