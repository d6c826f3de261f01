// Somebody who types the commands of a page into one bash, in a copy of the repository.
//
// Commands are the lines that begin with four spaces. Each must succeed, unless its comment begins with "exit code N"; one whose comment is
// "prints: TEXT" must print that. Nothing is changed but the ports.
#pragma once

#include <gmock/gmock.h>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "jepsen-style-tests/process/harness/place.h"
#include "jepsen-style-tests/process/harness/process.h"

namespace kv::e2e {

MATCHER_P2(Ends, code, words, "") {
  return arg.code == code && (arg.out + arg.err).find(words) != std::string::npos;
}

class Reader {
 public:
  // `ports`: what stands for those of the pages; for others it takes free ones.
  explicit Reader(std::map<std::string, std::string> ports = {});

  // From the heading `first` up to, and without, the heading `end`. Throws when a command fails, or there is none.
  void follow(const std::string& page, const std::string& first, const std::string& end);
  // The command of that page that begins with `program`.
  void follow_command(const std::string& page, const std::string& program);

  // Commands of the test's own, in a subshell.
  Result type(const std::string& commands) { return enter("(\n" + commands + "\n)"); }

  std::string with_ports(const std::string& text);
  // Beside the copy, which is "dunlin".
  std::string path(const std::string& name) const { return dir_ / name; }

 private:
  Result enter(const std::string& commands);
  void must(const std::string& commands);

  TempDir dir_;
  std::map<std::string, std::string> ports_;
  std::unique_ptr<Process> shell_;
};

// Runs `line` on a terminal; waits for each text, and then types what belongs to it.
Result on_terminal(const std::string& line, std::map<std::string, std::string> env,
                   const std::vector<std::pair<std::string, std::string>>& answers);

}  // namespace kv::e2e
