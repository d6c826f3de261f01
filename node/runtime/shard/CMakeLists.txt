kv_library(kv_shards SRCS cache_shares.cc clock.cc foreground_load.cc live_ring.cc open_requests.cc outgoing_frames.cc pause_detector.cc shard.cc stop_limit.cc DEPS kv_core PRIVATE_DEPS kv_log kv_asio)
kv_test(shard_test SRCS cache_shares_test.cc clock_test.cc foreground_load_test.cc live_ring_test.cc shard_test.cc shared_turns_test.cc stop_limit_test.cc DEPS kv_shards)
