kv_library(kv_redis_server
           SRCS calls.cc client.cc client_list.cc connection.cc event_loops.cc input_poller.cc resp.cc server.cc
                auth/login.cc auth/needs.cc auth/password_file.cc auth/user_commands.cc
                blocking/blocked_command.cc blocking/client_blocking.cc blocking/wait_commands.cc
                cluster/cluster_commands.cc cluster/node_questions.cc cluster/primary_finder.cc cluster/sentinel_commands.cc cluster/slot_checks.cc cluster/slot_map.cc cluster/slot_owners.cc
                commands/client_commands.cc commands/connection_commands.cc commands/dispatcher.cc commands/handlers.cc commands/server_commands.cc commands/unknown_commands.cc
                database/cursors.cc database/keyspace_commands.cc database/limit_commands.cc database/multi_key_commands.cc database/object_commands.cc database/selected_database.cc
                diagnostics/command_counts.cc diagnostics/command_log.cc diagnostics/diagnostic_commands.cc diagnostics/info_command.cc diagnostics/introspection_commands.cc diagnostics/recent_counts.cc diagnostics/sent_commands.cc diagnostics/slow_log.cc
                pubsub/client_subscriptions.cc pubsub/mailbox.cc pubsub/publisher.cc pubsub/pubsub.cc pubsub/pubsub_commands.cc pubsub/subscribers.cc
                scripting/function_commands.cc scripting/function_store.cc scripting/script_cache.cc scripting/script_calls.cc scripting/script_commands.cc
                tracking/client_tracking.cc tracking/tracking.cc tracking/tracking_commands.cc
                transactions/client_transaction.cc transactions/space_check.cc transactions/transaction_commands.cc transactions/transaction_plan.cc
           DEPS kv_access kv_memory kv_shards kv_service PRIVATE_DEPS kv_rdb kv_redis kv_scripts kv_sha1 kv_peers kv_log kv_asio absl::str_format absl::strings)
kv_test(redis_server_test SRCS blocking/blocking_test.cc calls_test.cc client_state_test.cc cluster/slot_map_test.cc ends_test.cc event_loops_test.cc input_poller_test.cc database/limits_test.cc memory_test.cc database/new_database_test.cc parts_test.cc auth/password_file_test.cc resp_test.cc auth/rights_test.cc server_test.cc pubsub/subscribers_test.cc time_charges_test.cc transactions/transactions_test.cc DEPS kv_redis_server kv_redis kv_scripts kv_sha1 kv_asio kv_log)
