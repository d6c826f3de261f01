kv_library(kv_keyspace
           SRCS cached_key.cc expiry_queue.cc field_expiry.cc field_layout.cc flushes.cc key_cache.cc key_expiry.cc key_filter.cc key_indexes.cc
                key_layout.cc key_view.cc keyspace.cc lazy_delete.cc lazy_delete_codec.cc lazy_deletes.cc leaf_name.cc leaf_reader.cc overtaken_sums.cc
                segment_layout.cc segments.cc sweeper.cc visible_range.cc
           DEPS absl::btree kv_replica PRIVATE_DEPS absl::strings kv_proto_records)
kv_test(keyspace_test SRCS key_cache_test.cc key_layout_test.cc keyspace_test.cc DEPS kv_keyspace)
