#include "client/cli/commands/suggestions.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include <map>
#include <vector>

#include "client/cli/text/closest.h"

namespace kv::cli {
namespace {

// By the names that other programs have for it.
const std::map<std::string, std::string>& other_names() {
  const std::string get = "kv get KEY prints a value";
  const std::string put = "kv put KEY VALUE stores a value";
  const std::string del = "kv del KEY deletes a key";
  const std::string list =
      "kv scan lists keys with their values, kv scan --keys only keys, and kv bucket ls buckets";
  const std::string incr = "kv incr KEY adds to a counter";
  const std::string status = "kv status shows the nodes";
  const std::string watch = "kv watch prints changes as they happen";
  const std::string ttl = "kv put KEY VALUE --ttl 30s stores a value for that time";
  const std::string touch = "kv touch KEY --ttl 30s gives a value a new TTL";
  const std::string bucket = "kv bucket create, ls, show and drop are for buckets";
  static const std::map<std::string, std::string> names = {
      {"read", get},
      {"fetch", get},
      {"cat", get},
      {"show", get},
      {"exists", get},
      {"write", put},
      {"store", put},
      {"insert", put},
      {"update", put},
      {"add", put},
      {"delete", del},
      {"remove", del},
      {"rm", del},
      {"unset", del},
      {"erase", del},
      {"ls", list},
      {"list", list},
      {"keys", list},
      {"find", list},
      {"inc", incr},
      {"increment", incr},
      {"incrby", incr},
      {"decr", incr},
      {"info", status},
      {"nodes", status},
      {"health", status},
      {"ping", status},
      {"subscribe", watch},
      {"tail", watch},
      {"follow", watch},
      {"expire", touch},
      {"renew", touch},
      {"setex", ttl},
      {"buckets", bucket},
      {"create", bucket},
      {"drop", bucket},
      {"auth", "--user NAME authenticates any command"},
      {"acl", "kv user add, set, ls and rm are for users and their permissions"},
      {"passwd", "kv user set NAME --new-password changes a password"},
      {"dbsize", "kv count prints how many keys there are"},
      {"dump", "kv backup DIR makes a backup"},
      {"load", "kv import FILE stores records"},
      {"version", "kv --version prints the version"}};
  return names;
}

std::vector<std::string> flags_of(const CLI::App& app) {
  std::vector<std::string> names;
  for (const CLI::Option* option : app.get_options([](const CLI::Option*) { return true; }))
    for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
  return names;
}

}  // namespace

std::string meant_command(const std::vector<std::string>& commands, const std::string& word) {
  const std::string lower = absl::AsciiStrToLower(word);
  if (const auto found = other_names().find(lower); found != other_names().end())
    return found->second;
  const std::string similar = closest(lower, commands);
  return similar.empty() ? "" : absl::StrCat("do you mean kv ", similar, "?");
}

std::string meant_command(const CLI::App& line, const std::string& word) {
  std::vector<std::string> commands;
  for (const CLI::App* command : line.get_subcommands([](const CLI::App*) { return true; }))
    commands.push_back(command->get_name());
  return meant_command(commands, word);
}

std::string meant_flag(const CLI::App& line, const std::string& flag) {
  std::vector<std::string> flags = flags_of(line);
  for (const CLI::App* command : line.get_subcommands())
    for (std::string& each : flags_of(*command)) flags.push_back(std::move(each));
  return closest(flag.substr(0, flag.find('=')), flags);
}

}  // namespace kv::cli
