kv_library(kv_redis
           SRCS database/all_keys.cc database/key_counts.cc database/key_listing.cc database/key_ranges.cc eviction/database_sizes.cc
                eviction/size_count.cc eviction/size_limit.cc eviction/size_ranges.cc eviction/use_times.cc exec.cc generic/dump.cc
                generic/key_info.cc generic/keys.cc generic/pick.cc generic/scan.cc generic/sort.cc glob.cc hashes/field_ttls.cc hashes/field_words.cc
                hashes/hash_accessor.cc hashes/hashes.cc hashes/whole_hash.cc key/digest.cc key/element_reader.cc key/fractions.cc key/key.cc
                key/key_orders.cc key/key_writer.cc key/leaves.cc key/memory_order.cc key/names.cc key/stored_order.cc key/order.cc key/position.cc key/write_buffer.cc
                key_events.cc lists/list_accessor.cc lists/lists.cc multi_key/intersection.cc multi_key/moves.cc multi_key/multi_key.cc
                multi_key/sorted.cc multi_key/streams.cc multi_key/strings_and_sets.cc parts.cc sets/set_accessor.cc sets/sets.cc
                sorted_sets/geo.cc sorted_sets/geo_commands.cc sorted_sets/sorted_sets.cc streams/stream.cc streams/stream_accessor.cc
                streams/stream_claims.cc streams/stream_group.cc streams/stream_groups.cc streams/stream_id.cc streams/stream_info.cc
                streams/stream_reader.cc streams/stream_whole.cc streams/streams.cc strings/bitmaps.cc strings/hyperloglog.cc
                strings/hyperloglogs.cc strings/lcs.cc strings/segmented_string.cc strings/string_accessor.cc strings/strings.cc
                strings/text.cc table/arguments.cc table/command_table.cc table/disk_space.cc table/grant.cc
           DEPS kv_keyspace PRIVATE_DEPS absl::str_format absl::strings kv_rdb)
kv_library(kv_redis_executor
           SRCS executor/acknowledgements.cc executor/blocked_clients.cc executor/routing/dispatcher.cc executor/executor.cc
                executor/routing/forwarder.cc executor/hand_over.cc executor/key_locks.cc executor/routing/lanes.cc
                executor/local_execution.cc executor/runner/may_call.cc executor/routing/peer_commands.cc executor/routing/pieces.cc
                executor/routing/placement.cc executor/runner/atomic_command.cc executor/runner/key_runner.cc executor/routing/replica_reads.cc executor/replicate.cc
                executor/replies.cc executor/reply_pacing.cc executor/runner/runner.cc executor/scheduler.cc executor/size_limiter.cc
                executor/runner/steps.cc executor/strict_commands.cc executor/time_debts.cc executor/traits.cc
                pubsub/peer_pubsub.cc pubsub/publish_queue.cc removals.cc
           DEPS kv_primary kv_redis kv_strict)
kv_test(executor_test SRCS executor/executor_test.cc executor/key_locks_test.cc executor/routing/pieces_test.cc pubsub/peer_pubsub_test.cc DEPS kv_redis_executor)
kv_test(redis_test SRCS strings/bitmaps_test.cc strings/text_test.cc table/command_table_test.cc table/commands_test.cc costs_test.cc eviction/size_ranges_test.cc database/flush_test.cc sorted_sets/geo_test.cc glob_test.cc strings/hyperloglogs_test.cc interleavings_test.cc database/key_counts_test.cc key_events_test.cc database/key_listing_test.cc large_keys_test.cc lists/lists_test.cc key/key_test.cc key/names_test.cc generic/sort_test.cc generic/times_test.cc sorted_sets/sorted_sets_test.cc
        TIMEOUT 150 DEPS kv_redis)
kv_test(stored_indexes_test SRCS stored_indexes_test.cc TIMEOUT 150 DEPS kv_redis)
kv_test(dump_test SRCS generic/dump_test.cc DEPS kv_rdb kv_redis rapidcheck rapidcheck_gtest)
kv_test(streams_test SRCS merged_numbers_test.cc regions_test.cc streams/streams_test.cc generic/types_test.cc DEPS kv_redis)
kv_test(field_ttls_test SRCS generic/merged_ttls_test.cc hashes/field_ttls_test.cc DEPS kv_redis)
