#include "client/cli/commands/advice.h"
#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/users/password.h"

namespace kv::cli {

// Each is the last function in its command's file.
CommandEntry put_command();
CommandEntry get_command();
CommandEntry del_command();
CommandEntry scan_command();
CommandEntry count_command();
CommandEntry ttl_command();
CommandEntry touch_command();
CommandEntry watch_command();
CommandEntry export_command();
CommandEntry import_command();
CommandEntry backup_command();
CommandEntry restore_command();
CommandEntry migrate_command();
CommandEntry bucket_command();
CommandEntry set_command();
CommandEntry map_command();
CommandEntry wait_command();
CommandEntry converged_command();
CommandEntry explain_command();
CommandEntry conflicts_command();
CommandEntry incr_command();
CommandEntry lock_command();
CommandEntry user_command();
CommandEntry login_command();
CommandEntry whoami_command();
CommandEntry status_command();
CommandEntry cluster_command();
CommandEntry top_command();
CommandEntry bench_command();
CommandEntry completion_command();
CommandEntry help_command();

std::vector<CommandEntry> all_commands() {
  return {put_command(),     get_command(),        del_command(),     scan_command(),
          count_command(),   ttl_command(),        touch_command(),   watch_command(),
          export_command(),  import_command(),     backup_command(),  restore_command(),
          migrate_command(), bucket_command(),     set_command(),     map_command(),
          wait_command(),    converged_command(),  explain_command(), conflicts_command(),
          incr_command(),    lock_command(),       user_command(),    login_command(),
          whoami_command(),  status_command(),     cluster_command(), top_command(),
          bench_command(),   completion_command(), help_command()};
}

ExitCode ClientCommand::run(const Options& options, Console& console) {
  const absl::StatusOr<std::string> password = own_password(options, console);
  if (!password.ok()) return report_usage(password.status(), options.output, console);
  Options complete = options;
  complete.credentials.password = *password;
  const ExitCode code = run_with_client(complete, console);
  if (code == kUnreachable && !is_foreign_code_) advise_unreachable(options, console);
  if (code == kNotAllowed && !is_foreign_code_) advise_denied(complete, console);
  return code;
}

ExitCode ClientCommand::run_with_client(const Options& options, Console& console) {
  if (console.kept != nullptr && console.kept->endpoints == options.endpoints &&
      console.kept->credentials == options.credentials && console.kept->region == options.region) {
    const auto began = std::chrono::steady_clock::now();
    const ExitCode code = ask(options, console.kept->client, console);
    console.kept->took = std::chrono::steady_clock::now() - began;
    return code;
  }
  absl::StatusOr<std::unique_ptr<client::Client>> client =
      client::Client::create({.endpoints = options.endpoints,
                              .are_guesses = options.are_default_endpoints,
                              .credentials = options.credentials,
                              .region = options.region});
  if (!client.ok()) return report_usage(client.status(), options.output, console);
  const ExitCode code = ask(options, **client, console);
  // Otherwise gRPC would end its threads one by one, which takes as long as the request did.
  if (console.is_process) static_cast<void>(client->release());
  return code;
}

}  // namespace kv::cli
