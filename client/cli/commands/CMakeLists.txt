# The commands, without the command line that chooses among them.
kv_library(kv_cli_commands
  SRCS advice.cc bench/bench_command.cc bench/data_set.cc bucket_command.cc bucket_drop.cc cluster_command.cc cluster_scale.cc commands.cc
       completion/completion.cc conflicts_command.cc converged_command.cc count_command.cc del_command.cc deletion.cc
       exit_code.cc explain_command.cc export_command.cc exporter.cc flags.cc get_command.cc health.cc help_command.cc
       import/advice.cc import/import_command.cc import/import_log.cc import/importer.cc import/plan.cc import/screen.cc
       import/targets.cc import/unfinished.cc incr_command.cc input.cc interrupt.cc keys.cc leaves.cc map_command.cc meant.cc output.cc put_command.cc
       scan_command.cc session_file.cc set_command.cc status_command.cc status_regions.cc terminal.cc top_command.cc ttl_command.cc wait_command.cc watch_command.cc
       backup/backup_command.cc backup/restore_command.cc
       lock/descendants.cc lock/guard.cc lock/guarded.cc lock/lock_command.cc lock/value_file.cc
       migrate/migrate_command.cc migrate/redis_port.cc migrate/snapshot_import.cc
       users/login_command.cc users/openness.cc users/password.cc users/restore.cc users/rights.cc users/user_command.cc users/whoami_command.cc
  DEPS absl::function_ref absl::status absl::statusor absl::strings CLI11::CLI11 kv_client kv_cli_records kv_cli_text
       nlohmann_json::nlohmann_json
  PRIVATE_DEPS absl::str_format absl::time kv_cli_backup kv_cli_migrate kv_cluster_health kv_load)

# Backups on disk.
kv_library(kv_cli_backup
  SRCS backup/backup_file.cc backup/directory.cc
  DEPS absl::function_ref absl::statusor absl::strings absl::time kv_cli_records
  PRIVATE_DEPS kv_cli_text nlohmann_json::nlohmann_json OpenSSL::Crypto ZLIB::ZLIB)

# Copies from Redis to the nodes' Redis port.
kv_library(kv_cli_migrate
  SRCS migrate/changes.cc migrate/checkpoint.cc migrate/copier.cc migrate/dialogue.cc migrate/feed.cc migrate/follower.cc migrate/key_copy.cc
       migrate/link.cc migrate/migration.cc migrate/replayer.cc migrate/resp.cc migrate/scanner.cc migrate/server.cc
  DEPS absl::statusor kv_cli_records kv_client kv_rdb
  PRIVATE_DEPS absl::str_format absl::strings kv_cli_text OpenSSL::SSL OpenSSL::Crypto Threads::Threads)
