kv_library(kv_keyspace
           SRCS cache/cached_key.cc expiry/expiry_queue.cc expiry/field_expiry.cc layout/field_layout.cc deletes/flushes.cc cache/key_cache.cc expiry/key_expiry.cc cache/key_filter.cc cache/key_indexes.cc
                layout/key_layout.cc key_view.cc keyspace.cc deletes/lazy_delete.cc deletes/lazy_delete_codec.cc deletes/lazy_deletes.cc layout/leaf_name.cc leaf_reader.cc deletes/overtaken_sums.cc
                layout/segment_layout.cc scan_visible.cc segments.cc deletes/sweeper.cc visible_range.cc expiry/lifetime.cc expiry/stored_ttls.cc expiry/ttl_writer.cc layout/ttl_record.cc
                format2/expired_keys.cc format2/expiry_writer.cc format2/provisional_deletes.cc format2/stored_expiry.cc
                index/counted_tree.cc index/index_builder.cc index/index_catalog.cc index/index_header.cc index/index_pages.cc index/index_rows.cc index/index_writer.cc
                index/sort_key.cc index/stored_indexes.cc layout/score.cc
           DEPS absl::btree kv_replica PRIVATE_DEPS absl::strings kv_proto_records)
kv_test(keyspace_test SRCS cache/key_cache_test.cc layout/key_layout_test.cc keyspace_test.cc DEPS kv_keyspace)
