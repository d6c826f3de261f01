kv_library(kv_redis SRCS database/all_keys.cc table/arguments.cc strings/bitmaps.cc table/command_table.cc table/disk_space.cc generic/dump.cc generic/elements.cc
                eviction/database_sizes.cc eviction/size_count.cc eviction/size_limit.cc eviction/size_ranges.cc eviction/use_times.cc
                exec.cc sorted_sets/geo.cc sorted_sets/geo_commands.cc glob.cc table/grant.cc hashes/hashes.cc strings/hyperloglog.cc strings/hyperloglogs.cc key/key.cc database/key_counts.cc key_events.cc database/key_ranges.cc generic/keys.cc database/key_listing.cc
                strings/lcs.cc key/leaves.cc lists/lists.cc key/names.cc key/order.cc parts.cc generic/pick.cc key/position.cc
                generic/scan.cc sets/sets.cc multi_key/intersection.cc multi_key/multi_key.cc multi_key/moves.cc
                multi_key/sorted.cc multi_key/streams.cc multi_key/strings_and_sets.cc generic/sort.cc sorted_sets/sorted_sets.cc streams/stream.cc
                streams/stream_claims.cc streams/stream_group.cc streams/stream_groups.cc streams/stream_id.cc streams/stream_info.cc streams/stream_parts.cc streams/stream_reader.cc streams/stream_whole.cc streams/streams.cc strings/strings.cc
                strings/key_segments.cc strings/text.cc
                hashes/field_ttls.cc hashes/field_words.cc hashes/key_fields.cc hashes/whole_hash.cc
           DEPS kv_replica PRIVATE_DEPS absl::str_format absl::strings kv_rdb)
kv_library(kv_redis_executor SRCS executor/acknowledgements.cc executor/control.cc executor/dispatch.cc executor/eviction.cc executor/executor.cc executor/lanes.cc executor/may_call.cc
                executor/peer_commands.cc executor/regions.cc executor/rehearsal.cc executor/replica_reads.cc executor/reply_pacing.cc executor/runner.cc executor/steps.cc executor/strict_commands.cc executor/time_debts.cc executor/traits.cc
           DEPS kv_coordinator kv_redis kv_strict)
kv_test(executor_test SRCS executor/executor_test.cc DEPS kv_redis_executor)
kv_test(redis_test SRCS strings/bitmaps_test.cc strings/text_test.cc table/command_table_test.cc table/commands_test.cc costs_test.cc eviction/size_ranges_test.cc database/flush_test.cc sorted_sets/geo_test.cc glob_test.cc strings/hyperloglogs_test.cc interleavings_test.cc database/key_counts_test.cc key_events_test.cc database/key_listing_test.cc large_keys_test.cc lists/lists_test.cc key/names_test.cc generic/sort_test.cc generic/times_test.cc sorted_sets/sorted_sets_test.cc
        TIMEOUT 150 DEPS kv_redis)
kv_test(dump_test SRCS generic/dump_test.cc DEPS kv_rdb kv_redis rapidcheck rapidcheck_gtest)
kv_test(streams_test SRCS regions_test.cc streams/streams_test.cc generic/types_test.cc DEPS kv_redis)
kv_test(field_ttls_test SRCS hashes/field_ttls_test.cc DEPS kv_redis)
