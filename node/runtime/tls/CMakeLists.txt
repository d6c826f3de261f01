kv_library(kv_tls SRCS certificates.cc connections.cc handshake.cc policy.cc refusals.cc relay.cc setup.cc stream.cc
           DEPS kv_asio kv_log absl::statusor PRIVATE_DEPS OpenSSL::SSL absl::strings absl::time)
kv_library(kv_sha1 SRCS sha1.cc PRIVATE_DEPS kv_base OpenSSL::Crypto absl::strings)
