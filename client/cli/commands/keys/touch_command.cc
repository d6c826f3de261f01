#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/io/session_file.h"

namespace kv::cli {
namespace {

class Touch : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.key(key_);
    ttl_given_ = flags.duration("--ttl", write_.ttl, "The new TTL, from now [the bucket's]");
    flags.session(write_.session_file);
    flags.request_id(write_.request_id);
    flags.first_attempt(write_);
    flags.durability(write_.durability, "What the write survives: the process, or power loss [os]");
    flags.base64("The key is given as base64");
  }

  absl::Status check(const Options&) override {
    if (ttl_given_.given() && write_.ttl.count() == 0)
      return absl::InvalidArgumentError("--ttl must be more than 0; kv del ends a value at once");
    return absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    SessionFile file(write_.session_file);
    if (absl::Status loaded = file.load(); !loaded.ok())
      return report_usage(loaded, options.output, console);
    const auto touched = client.touch(key_, write_options(options, write_, file.session()));
    const ExitCode code = touched.ok() && touched->absent
                              ? print_absent(options, key_, kNotFound, console)
                              : print_write(options, key_, touched, console);
    return file.save(code, options, console);
  }

 private:
  std::string key_;
  WriteFlags write_;
  Flag ttl_given_;
};

}  // namespace

CommandEntry touch_command() {
  constexpr const char* kHelp = R"help(
Gives a key's value a new TTL, in a bucket of policy lww or strict. It never
overwrites a concurrent put, and never undoes a delete. With -o json: key, dot,
acks, coordinator, and an empty token.

Exit code 1: the key has no value, and nothing was written. With -o json it then
prints key and "absent":true.

Under lww, earlier tokens stay valid for --if-current. A key that was renewed on
one side of a network partition can reappear on the side where it had expired.
A strict key gets a new fence, so read it again before a conditional write.

Examples
  kv put session:9f2 Ada --ttl 30m
  kv touch session:9f2 --ttl 30m
)help";
  return {"touch", "Renew the TTL of a key", kHelp, make_command<Touch>};
}

}  // namespace kv::cli
