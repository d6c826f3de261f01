#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/users/rights.h"

namespace kv::cli {
namespace {

class WhoAmI : public ClientCommand {
 public:
  void declare(Flags&) override {}

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    const auto login = client.who_am_i(options.timeout);
    if (!login.ok()) return report(login.failure(), false, options.output, console);
    if (options.output == OutputFormat::kJson) {
      Json json = {{"name", login->name},
                   {"by_certificate", login->by_certificate},
                   {"login_required", login->is_required}};
      json.update(permissions_json(login->permissions));
      console.out << to_line(json);
    } else if (login->name.empty()) {
      console.out << "not authenticated; " << login_text(login->is_required) << "\n";
    } else {
      console.out << login->name << ", by " << (login->by_certificate ? "certificate" : "password")
                  << ": " << permissions_text(login->permissions) << "\n";
    }
    return finish_output(kOk, options.output, console);
  }
};

}  // namespace

CommandEntry whoami_command() {
  constexpr const char* kHelp = R"help(
Asks a node which user you are authenticated as. Exit code 4: authentication
failed, or is required. With -o json: name (empty if anonymous), by_certificate,
login_required, admin, rights[], requests_per_s, all_channels, channels[].

Examples
  kv --user ada whoami
  kv --tls-ca ca.crt --tls-certificate ada.crt --tls-key ada.key whoami
)help";
  return {"whoami", "Print your user and its permissions", kHelp, make_command<WhoAmI>};
}

}  // namespace kv::cli
