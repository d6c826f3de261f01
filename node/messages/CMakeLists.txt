kv_library(kv_messages SRCS bundle_codec.cc command_codec.cc group_codec.cc message.cc message_codec.cc DEPS kv_storage PRIVATE_DEPS kv_proto_records)
kv_test(messages_test SRCS message_codec_test.cc DEPS kv_messages kv_proto_records rapidcheck rapidcheck_gtest)
kv_fuzz(message_fuzz SRCS message_fuzz.cc DEPS kv_messages)
