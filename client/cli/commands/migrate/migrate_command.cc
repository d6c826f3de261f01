#include <absl/strings/str_cat.h>
#include <cstdlib>
#include "client/cli/commands/migrate/redis_port.h"
#include "client/cli/commands/migrate/scanner.h"
#include "client/cli/text/human.h"

namespace kv::cli {
namespace {

class Migrate : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.text("URL", "", url_, "redis://[USER@]HOST[:PORT], or rediss:// for TLS").required();
    flags.duration("--until-idle", settings_.until_idle,
                   "End when the source has had no write for so long");
    flags.on("--compare", compare_, "Only compare both sides, and change nothing");
    flags.on("--replace", settings_.replace,
             "Start over, and delete Dunlin's keys in the source's databases");
    flags.on("--resume", settings_.resume, "Continue a migration that has finished");
    flags.on("--scan", settings_.scan, "Scan, even if the source allows PSYNC");
    flags.text("--source-password-file", "FILE", password_file_,
               "The source's password [KV_SOURCE_PASSWORD]");
    flags.text("--source-tls-ca", "FILE", login_.authority_file,
               "The source's CA [those of the system]");
    flags.text("--source-tls-certificate", "FILE", login_.certificate_file,
               "A client certificate for the source");
    flags.text("--source-tls-key", "FILE", login_.key_file, "The key of that certificate");
    port_.declare(flags);
    flags.duration("--retry-for", retry_for_, "How long to retry during an outage [5m]");
  }

  absl::Status check(const Options& options) override {
    const auto bad = [](const char* why) { return absl::InvalidArgumentError(why); };
    const absl::StatusOr<migrate::Endpoint> parsed = migrate::parse_url(url_);
    if (!parsed.ok())
      return absl::InvalidArgumentError(absl::StrCat("URL: ", parsed.status().message()));
    if (compare_ && (settings_.replace || settings_.scan || settings_.until_idle.count() > 0))
      return bad("--compare copies nothing; leave out --replace, --scan and --until-idle");
    if (settings_.resume && (compare_ || settings_.replace || settings_.scan))
      return bad("--resume follows the source again; leave out --compare, --replace and --scan");
    if (options.bucket.starts_with("redis"))
      return bad(
          "--bucket only holds the checkpoint, and cannot be a Redis database. To give a database "
          "another number, use --databases FROM:TO");
    if (login_.certificate_file.empty() != login_.key_file.empty())
      return bad("--source-tls-certificate and --source-tls-key go together");
    if (!parsed->is_tls && !(login_.authority_file.empty() && login_.key_file.empty()))
      return bad("the flags for TLS need a URL that begins with rediss://");
    login_.user = parsed->credentials.user;
    if (const char* given = std::getenv("KV_SOURCE_PASSWORD")) login_.password = given;
    if (!password_file_.empty()) {
      const absl::StatusOr<std::string> password = client::read_password(password_file_);
      if (!password.ok()) return password.status();
      login_.password = *password;
    }
    if (!login_.user.empty() && login_.password.empty())
      return bad(
          "the URL's user needs a password: --source-password-file FILE, or KV_SOURCE_PASSWORD");
    source_ = {parsed->address, parsed->is_tls, login_};
    return absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    const auto work = [&](const migrate::TargetSettings& nodes, const migrate::Dialogue& dialogue) {
      foreign_code(0);  // advice about --endpoints and --user would mislead from here on
      migrate::Source source(source_, nodes.databases, dialogue);
      migrate::Server target = connect_target(nodes, compare_ ? "" : "kv-migrate", dialogue);
      migrate::Checkpoint earlier;
      target.retry([&] { earlier = load(options, client); });
      if (compare_) {
        if (earlier.database_map != nodes.databases.text()) earlier.databases.clear();
        for (const auto& each : nodes.databases.named()) earlier.databases.insert(each.first);
        return conclude(compare(source, target, earlier.databases, dialogue), dialogue);
      }
      migrate::SizeGuard guard(client, options.timeout);
      migrate::Migration migration(
          source, target, guard, dialogue, settings_, std::move(earlier),
          [&] { return load(options, client); },
          [&](const std::string& bytes) { store(options, client, bytes); });
      migration.run();
      return conclude(migration.state.rejections, dialogue);
    };
    return port_.run(options, client, console, retry_for_, work);
  }

 private:
  std::string checkpoint_key() const { return "kv-migrate:" + source_.address; }

  [[noreturn]] static void fail(const Options& options, const client::Failure& failure) {
    const std::string what =
        absl::StrCat("the checkpoint in bucket ", options.bucket, " (--bucket): ", failure.message);
    const ExitCode code = exit_code_of(failure);
    if (code == kUnreachable || code == kRefused || code == kUnknown) throw migrate::Broken(what);
    throw migrate::Fatal(code, what);
  }

  migrate::Checkpoint load(const Options& options, client::Client& client) const {
    const auto found = client.get(checkpoint_key(), read_options(options));
    if (!found.ok()) fail(options, found.failure());
    return migrate::decode_checkpoint(found->values.size() == 1 ? found->values[0] : "");
  }

  // It expires, so that an abandoned migration does not keep its right to flush databases.
  void store(const Options& options, client::Client& client, const std::string& bytes) const {
    const auto stored = client.put(checkpoint_key(), bytes,
                                   write_options(options, {.ttl = std::chrono::hours(24)}));
    if (!stored.ok()) fail(options, stored.failure());
  }

  static ExitCode conclude(const migrate::Comparison& result, const migrate::Dialogue& dialogue) {
    dialogue.say(absl::StrCat("compared ", with_commas(result.keys), " keys: ",
                              result.differences == 0
                                  ? "no difference"
                                  : with_commas(result.differences) + " different"));
    return result.differences == 0 ? kOk : kCondition;
  }

  static ExitCode conclude(const migrate::Rejections& rejections,
                           const migrate::Dialogue& dialogue) {
    if (rejections.count() == 0) {
      dialogue.say("the source is idle, and Dunlin has all its writes: clients can switch");
      return kOk;
    }
    dialogue.say("the source is idle, but Dunlin lacks:");
    for (const auto& [key, why] : rejections.keys)
      dialogue.say(absl::StrCat("  ", describe(key), ": ", why));
    for (const auto& [what, why] : rejections.others)
      dialogue.say(absl::StrCat("  ", what, ": ", why));
    if (rejections.unlisted > 0)
      dialogue.say(absl::StrCat("  up to ", with_commas(rejections.unlisted),
                                " more keys; --compare names all. These are not tried again: fix "
                                "them at the source, then start over with --replace"));
    return kRefused;
  }

  std::string url_;
  std::string password_file_;
  client::Credentials login_;
  migrate::Endpoint source_;
  migrate::MigrationSettings settings_;
  bool compare_ = false;
  std::chrono::milliseconds retry_for_ = std::chrono::minutes(5);
  RedisPort port_;
};

}  // namespace

CommandEntry migrate_command() {
  constexpr const char* kHelp = R"help(
Follows a running Redis or Valkey as a replica does: first its snapshot, then
its writes. It copies all databases, with TTLs and function libraries. The
databases that the source uses must be empty in Dunlin. For a Redis Cluster,
name any of its nodes. kv warns of commands that the source's clients have used
and that Dunlin lacks.

To switch, wait for "in sync", stop the writers of the source, and press Ctrl-C.
kv applies the last writes, and says "clients can switch". Let no client write
to those databases in Dunlin before that.

After a break, run the same command again: it resumes from a checkpoint in
--bucket. If the source forbids PSYNC, kv scans it repeatedly, and ends after a
pass that finds no difference. docs/migrate.md has the details.

Exit code 0: clients can switch, or --compare found no difference; 5: some keys
cannot be stored, and each is named, or a database's size limit is too small;
8: --compare found differences, or the migration needs --replace or --resume.

Examples
  kv migrate redis://10.0.0.5
  kv migrate redis://10.0.0.5 --until-idle 10s
  kv migrate redis://10.0.0.5 --compare
  kv migrate redis://10.0.0.5 --databases 0,3:1
  kv migrate rediss://ada@cache.example.com:6380 --source-password-file secret
)help";
  return {"migrate", "Copy and follow a running Redis or Valkey", kHelp, make_command<Migrate>};
}

}  // namespace kv::cli
