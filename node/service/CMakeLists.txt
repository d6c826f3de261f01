kv_library(kv_request_meter SRCS request_meter.cc DEPS kv_base)
kv_library(kv_service SRCS batch_call.cc batch_order.cc bucket_limits.cc buckets.cc cluster_control.cc convert.cc declared_databases.cc inspection.cc last_backup.cc layout.cc operations.cc operations_backup.cc operations_merged.cc operations_redis.cc page_call.cc region_warnings.cc snapshot.cc status.cc watch_hub.cc watch_messages.cc watch_sources.cc
           DEPS kv_shards kv_feed kv_merge kv_proto_api kv_request_meter PRIVATE_DEPS kv_config kv_log kv_asio kv_proto_records)
kv_library(kv_admission SRCS admission.cc audited_changes.cc scan_stream.cc user_bill.cc watch_stream.cc DEPS kv_access kv_service)
kv_test(service_test SRCS admission_test.cc batch_order_test.cc bucket_races_test.cc convert_test.cc default_level_test.cc operations_test.cc request_meter_test.cc task_test.cc DEPS kv_admission)
