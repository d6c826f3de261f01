kv_library(kv_storage SRCS attempt.cc changes_codec.cc journal.cc keys.cc collections.cc log_codec.cc plain_record.cc record_codec.cc timeline_codec.cc view.cc write_batch.cc memory_engine.cc
           DEPS kv_resolution absl::flat_hash_map absl::function_ref absl::status absl::statusor PRIVATE_DEPS kv_proto_records absl::strings)
kv_test(storage_test SRCS keys_test.cc collections_test.cc record_codec_test.cc view_test.cc memory_engine_test.cc engine_contract.h
        DEPS kv_storage kv_proto_records rapidcheck rapidcheck_gtest)
kv_fuzz(record_fuzz SRCS record_fuzz.cc DEPS kv_storage)
