kv_library(kv_feed SRCS change_read.cc checkpoints.cc journal_follower.cc cluster_watch.cc cursor_codec.cc feed.cc watch_token_codec.cc DEPS kv_membership kv_ring kv_storage PRIVATE_DEPS kv_keyspace kv_proto_records absl::strings)
kv_test(feed_test SRCS feed_test.cc watch_token_codec_test.cc DEPS kv_feed kv_replica)
