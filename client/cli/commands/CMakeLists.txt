# The commands, without the command line that chooses among them.
kv_library(kv_cli_commands
  SRCS advice.cc bench/bench_command.cc bench/data_set.cc buckets/bucket_command.cc buckets/bucket_drop.cc buckets/bucket_help.cc cluster/cluster_command.cc cluster/cluster_scale.cc commands.cc
       completion/completion.cc inspect/conflicts_command.cc inspect/converged_command.cc keys/count_command.cc keys/del_command.cc keys/deletion.cc
       exit_code.cc inspect/explain_command.cc export/export_command.cc export/exporter.cc flags.cc keys/get_command.cc cluster/health.cc help_command.cc
       import/advice.cc import/import_command.cc import/import_log.cc import/importer.cc import/plan.cc import/screen.cc
       import/targets.cc import/unfinished.cc keys/incr_command.cc io/input.cc io/interrupt.cc keys/keys.cc keys/leaves.cc keys/map_command.cc suggestions.cc io/output.cc keys/put_command.cc
       keys/scan_command.cc keys/scan_printer.cc io/session_file.cc keys/set_command.cc cluster/status_command.cc cluster/status_regions.cc io/terminal.cc cluster/top_command.cc keys/touch_command.cc keys/ttl_command.cc inspect/wait_command.cc keys/watch_command.cc
       backup/backup_command.cc backup/lifted_limits.cc backup/restore_command.cc
       cluster/kubernetes/controller.cc cluster/kubernetes/quantity.cc cluster/kubernetes/rollout.cc cluster/probes.cc
       export/rdb_export.cc export/rdb_keys.cc export/rdb_streams.cc export/spool.cc import/append_only.cc
       lock/descendants.cc lock/guard.cc lock/guarded.cc lock/lock_command.cc lock/value_file.cc
       migrate/migrate_command.cc migrate/redis_port.cc migrate/snapshot_import.cc
       users/login_command.cc users/openness.cc users/password.cc users/restore.cc users/rights.cc users/user_command.cc users/whoami_command.cc
  DEPS absl::function_ref absl::status absl::statusor absl::strings CLI11::CLI11 kv_client kv_cli_records kv_cli_text
       nlohmann_json::nlohmann_json
  PRIVATE_DEPS absl::str_format absl::time kv_cli_backup kv_cli_kubernetes kv_cli_migrate kv_cluster_health kv_load)

# The sockets of the Helm chart's controller. They are apart because Boost.Asio is slow to compile.
kv_library(kv_cli_kubernetes
  SRCS cluster/kubernetes/network.cc
  DEPS absl::statusor nlohmann_json::nlohmann_json
  PRIVATE_DEPS absl::strings kv_asio kv_client OpenSSL::SSL OpenSSL::Crypto)

# Backups on disk.
kv_library(kv_cli_backup
  SRCS backup/backup_file.cc backup/directory.cc backup/losses.cc
  DEPS absl::function_ref absl::statusor absl::strings absl::time kv_cli_records
  PRIVATE_DEPS kv_cli_text nlohmann_json::nlohmann_json OpenSSL::Crypto ZLIB::ZLIB)

# Copies from Redis to the nodes' Redis port.
kv_library(kv_cli_migrate
  SRCS migrate/changes.cc migrate/checkpoint.cc migrate/copier.cc migrate/dialogue.cc migrate/feed.cc migrate/follower.cc migrate/key_copy.cc
       migrate/link.cc migrate/migration.cc migrate/replayer.cc migrate/resp.cc migrate/scanner.cc migrate/server.cc
       migrate/field_repairs.cc migrate/missing_commands.cc migrate/shard.cc migrate/shard_follower.cc migrate/slot_map.cc migrate/source.cc
       migrate/database_map.cc migrate/database_usage.cc migrate/size_guard.cc
  DEPS absl::statusor kv_cli_records kv_client kv_rdb
  PRIVATE_DEPS absl::str_format absl::strings kv_cli_text OpenSSL::SSL OpenSSL::Crypto Threads::Threads)
