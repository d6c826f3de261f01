#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/users/rights.h"

namespace kv::cli {
namespace {

class LoginCommand : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    const Choices<bool> rules = {{"required", true}, {"optional", false}};
    given_ = flags.choice("RULE", is_required_, rules, "The new setting [print the current one]",
                          "to authenticate, give any command --user NAME, or set KV_USER");
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    if (given_.given()) {
      const auto failure = client.require_login(is_required_, user_options(options));
      if (failure.has_value()) return report(*failure, true, options.output, console);
    } else {
      const auto login = client.who_am_i(options.timeout);
      if (!login.ok()) return report(login.failure(), false, options.output, console);
      is_required_ = login->is_required;
    }
    if (options.output == OutputFormat::kJson)
      console.out << to_line({{"login_required", is_required_}});
    else
      (given_.given() ? console.err : console.out) << login_text(is_required_) << "\n";
    return finish_output(kOk, options.output, console);
  }

 private:
  bool is_required_ = false;
  Flag given_;
};

}  // namespace

CommandEntry login_command() {
  constexpr const char* kHelp = R"help(
While authentication is optional, an anonymous client may do everything, and an
authenticated client what its permissions allow. So you can give programs their
credentials one by one.

Only an authenticated admin can require authentication, so nobody locks
everybody out. With -o json: login_required.

Examples
  kv user add root --admin
  kv --user root login required
)help";
  return {"login", "Set whether clients must authenticate", kHelp, make_command<LoginCommand>};
}

}  // namespace kv::cli
