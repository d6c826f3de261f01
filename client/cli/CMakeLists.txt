# The command line, `kv`: the commands, and below them text and record formats, which are pure.
add_subdirectory(text)
add_subdirectory(records)
add_subdirectory(commands)

kv_library(kv_cli
  SRCS command_line.cc help_format.cc run.cc shell/line_editor.cc shell/shell_command.cc shell/words.cc
  DEPS absl::status kv_cli_commands CLI11::CLI11
  PRIVATE_DEPS absl::strings absl::str_format kv_client kv_editline kv_version)

kv_binary(kv SRCS main.cc DEPS kv_cli absl::synchronization)
kv_standalone(kv)

# The commands' own tests run them through their command lines.
kv_test(cli_test
  SRCS commands/bench/bench_command_test.cc commands/buckets/bucket_command_test.cc commands/completion/completion_test.cc
       commands/inspect/conflicts_command_test.cc commands/keys/del_command_test.cc commands/exit_code_test.cc
       commands/import/advice_test.cc commands/import/import_command_test.cc commands/import/unfinished_test.cc commands/inspect/inspect_commands_test.cc commands/keys/key_commands_test.cc commands/keys/scan_commands_test.cc
       commands/cluster/region_test.cc commands/io/session_file_test.cc commands/testing/cli_fixture.cc commands/keys/watch_command_test.cc
       commands/cluster/kubernetes/rollout_test.cc commands/cluster/status_regions_test.cc commands/cluster/top_command_test.cc shell/shell_test.cc
       commands/export/spool_test.cc commands/migrate/database_map_test.cc commands/migrate/database_usage_test.cc
  DEPS kv_cli kv_client_testing nlohmann_json::nlohmann_json)
