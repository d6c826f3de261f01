kv_library(kv_redis SRCS all_keys.cc arguments.cc bitmaps.cc command_table.cc dump.cc elements.cc exec.cc geo.cc geo_commands.cc glob.cc grant.cc hashes.cc hyperloglog.cc hyperloglogs.cc key.cc key_events.cc keys.cc keyspace.cc
                lcs.cc leaves.cc lists.cc names.cc order.cc parts.cc pick.cc position.cc
                rdb/packed.cc rdb/payload.cc rdb/reader.cc rdb/stream_codec.cc scan.cc sets.cc several.cc several_moves.cc
                several_sorted.cc several_streams.cc several_strings_and_sets.cc sort.cc sorted_sets.cc stream.cc
                stream_claims.cc stream_group.cc stream_groups.cc stream_id.cc stream_info.cc stream_parts.cc stream_whole.cc streams.cc strings.cc
           DEPS kv_replica PRIVATE_DEPS absl::str_format absl::strings)
kv_test(redis_test SRCS bitmaps_test.cc command_table_test.cc commands_test.cc geo_test.cc glob_test.cc hyperloglogs_test.cc interleavings_test.cc key_events_test.cc keyspace_test.cc large_keys_test.cc lists_test.cc names_test.cc sort_test.cc sorted_sets_test.cc
        TIMEOUT 150 DEPS kv_redis)
kv_test(dump_test SRCS dump_test.cc DEPS kv_redis rapidcheck rapidcheck_gtest)
kv_test(streams_test SRCS streams_test.cc types_test.cc DEPS kv_redis)
kv_fuzz(payload_fuzz SRCS rdb/payload_fuzz.cc DEPS kv_redis)
