#include "jepsen-style-tests/process/manuals/reader.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>

#include <sstream>
#include <stdexcept>

#include "jepsen-style-tests/process/harness/kv.h"

namespace kv::e2e {
namespace {

namespace fs = std::filesystem;

fs::path source_path(const std::string& name) {
  return fs::absolute(from_environment("KV_SOURCE_DIR")) / name;
}

void copy_repository(const fs::path& to) {
  fs::create_directories(to / "build/bin");
  for (const char* name : {"scripts", "proto"}) fs::create_symlink(source_path(name), to / name);
  for (const char* folder : {"examples/python", "examples/node", "python", "node"}) {
    fs::create_directories(to / "client" / folder);
    for (const auto& entry : fs::directory_iterator(source_path("client") / folder))
      if (entry.path().filename() != "node_modules")
        fs::copy(entry, to / "client" / folder / entry.path().filename(),
                 fs::copy_options::recursive);
  }
  fs::create_symlink(fs::absolute(kv_binary()), to / "build/bin/kv");
  // So that nodes end with the shell, however the test ends.
  write_file(to / "build/bin/kvnode",
             absl::StrCat("#!/bin/sh\nexec setpriv --pdeathsig KILL '",
                          fs::absolute(kvnode_binary()).string(), "' \"$@\"\n"));
  fs::permissions(to / "build/bin/kvnode", fs::perms::owner_all);
}

std::string with_check(const std::string& line) {
  const std::string code = "# exit code ";
  const std::string prints = "# prints: ";
  if (const std::size_t at = line.find(code); at != std::string::npos)
    return absl::StrCat("code=0; ", line.substr(0, at),
                        "|| code=$?; test $code = ", std::stoi(line.substr(at + code.size())));
  if (const std::size_t at = line.find(prints); at != std::string::npos)
    return absl::StrCat("out=$(", line.substr(0, at), "); test \"$out\" = '",
                        line.substr(at + prints.size()), "'");
  return line;
}

}  // namespace

Reader::Reader(std::map<std::string, std::string> ports) : ports_(std::move(ports)) {
  copy_repository(path("dunlin"));
  for (const char* port : {"7101", "7102", "7103", "7201", "7202", "7203", "7301", "7302", "7303"})
    if (!ports_.contains(port)) ports_[port] = std::to_string(reserve_port());
  shell_ = std::make_unique<Process>(
      Command{.argv = {"bash", "--norc"},
              .env = {{"KV_TIMEOUT", "20s"},
                      {"KV_ENDPOINTS", with_ports("127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103")},
                      {"PATH", path("dunlin/build/bin:") + from_environment("PATH")},
                      {"top", dir_.path()}},
              .feeds_input = true});
  must("cd \"$top/dunlin\"");
}

std::string Reader::with_ports(const std::string& text) {
  return absl::StrReplaceAll(text, ports_);
}

void Reader::follow(const std::string& page, const std::string& first, const std::string& end) {
  const std::string text = read_file(source_path(page));
  const std::size_t begin = text.find("# " + first + "\n");
  std::istringstream lines(text.substr(begin, text.find("# " + end + "\n") - begin));
  std::string commands;
  for (std::string line; std::getline(lines, line);)
    if (line.starts_with("    ")) commands += with_check(line.substr(4)) + "\n";
  if (commands.empty()) throw std::runtime_error(page + " has no commands under " + first);
  must(commands);
}

void Reader::follow_command(const std::string& page, const std::string& program) {
  const std::string text = read_file(source_path(page));
  const std::size_t begin = text.find("    " + program + " ");
  must(text.substr(begin, text.find('\n', begin) - begin));
}

void Reader::must(const std::string& commands) {
  const Result result = enter("set -ex\n" + commands + "\nset +ex");
  if (result.code != 0) throw std::runtime_error("the last of these has failed:\n" + result.err);
}

Result Reader::enter(const std::string& commands) {
  write_file(path("typed"), with_ports(commands));
  for (const char* name : {"out", "err", "code"}) fs::remove(path(name));
  shell_->feed(R"(. "$top/typed" </dev/null >>"$top/out" 2>>"$top/err"; echo $? >"$top/code")"
               "\n");
  eventually([&] { return !read_file(path("code")).empty() || !shell_->is_running(); },
             2 * kDeadline);
  const std::string code = read_file(path("code"));
  return {.code = code.empty() ? -1 : std::stoi(code),
          .out = read_file(path("out")),
          .err = read_file(path("err"))};
}

Result on_terminal(const std::string& line, std::map<std::string, std::string> env,
                   const std::vector<std::pair<std::string, std::string>>& answers) {
  env.insert({{"SHELL", "/bin/sh"}, {"kv", kv_binary()}, {"KV_TIMEOUT", "20s"}});
  Process process({.argv = {"script", "-qec", line, "/dev/null"}, .env = env, .feeds_input = true});
  for (const auto& answer : answers) {
    EXPECT_TRUE(eventually([&] { return process.out().find(answer.first) != std::string::npos; }))
        << answer.first << " in " << process.out();
    process.feed(answer.second);
  }
  return process.wait().value();
}

}  // namespace kv::e2e
