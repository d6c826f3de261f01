// A file that refuses the writes of a holder whose lock has gone to another. Takes the lock, and appends each line of standard input.
//
//   example_fenced HOST:PORT FILE [SECONDS_TO_LIVE]
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <string>

#include "kv/client.h"
#include "kv/lock.h"

using kv::client::Client;
using kv::client::Lock;

namespace {

// The resource; a database or a service would do the same. Each line begins with its writer's fence, so the last has the greatest.
absl::Status append(const std::string& path, std::uint64_t fence, const std::string& text) {
  const int file = ::open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT, 0666);
  if (file < 0) return absl::UnavailableError("cannot open " + path);
  ::flock(file, LOCK_EX);  // to compare and to write must be one step
  std::uint64_t greatest = 0;
  std::ifstream lines(path);
  for (std::string line; std::getline(lines, line);)
    greatest = std::strtoull(line.c_str(), nullptr, 10);
  const std::string line = std::to_string(fence) + " " + text + "\n";
  absl::Status status;
  if (fence < greatest)
    status = absl::AbortedError("refused: the file has seen a later holder");
  else if (::write(file, line.data(), line.size()) != std::ssize(line) || ::fsync(file) != 0)
    status = absl::DataLossError("cannot write " + path);
  ::close(file);
  return status;
}

int fail(absl::string_view why) {
  std::cerr << "fenced: " << why << "\n";
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 3) return fail("usage: example_fenced HOST:PORT FILE [SECONDS_TO_LIVE]");
  const std::string path = argv[2];
  const auto credentials = kv::client::credentials_from_environment();
  if (!credentials.ok()) return fail(credentials.status().message());
  const auto client = Client::connect(argv[1], {.credentials = *credentials});
  if (!client.ok()) return fail(client.status().message());
  const auto lock =
      Lock::take(**client, path, std::chrono::seconds(argc > 3 ? std::atoi(argv[3]) : 10),
                 {.wait = kv::client::kWaitForever,
                  .on_lost = [](const kv::client::Failure& why) { fail(why.message); }});
  if (!lock.ok()) return fail(lock.failure().message);
  std::cout << "fence " << (*lock)->fence() << std::endl;
  // It does not ask is_held(), to show that the file is safe without: a program can be held up right after it has asked.
  for (std::string text; std::getline(std::cin, text);)
    if (const absl::Status status = append(path, (*lock)->fence(), text); !status.ok())
      return fail(status.message());
  return 0;
}
