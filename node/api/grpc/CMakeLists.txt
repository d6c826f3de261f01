kv_library(kv_grpc SRCS admin_service.cc calls.cc health/health_probe.cc health/health_service.cc key_value_service.cc listener/client_connections.cc listener/credentials.cc listener/listener.cc listener/open_streams.cc
                        peer/overview.cc peer/service.cc peer/session.cc
           DEPS kv_admission kv_memory kv_overview kv_peers kv_proto_services kv_proto_node_services PRIVATE_DEPS kv_log kv_asio gRPC::grpc++_reflection nlohmann_json::nlohmann_json)
kv_test(grpc_test NOT_TSAN SRCS buckets_test.cc calls_test.cc inspection_test.cc key_value_service_test.cc layout_test.cc merged_test.cc rights_test.cc sessions_test.cc time_bills_test.cc listener/client_connections_test.cc listener/listener_test.cc peer/peers_test.cc watch_test.cc DEPS kv_grpc kv_asio kv_log)
