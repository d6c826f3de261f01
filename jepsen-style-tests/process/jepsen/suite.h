// Many runs: suites that must be good, and planted bugs that must be found.
//
// Each run is a process of its own, because each enters namespaces of its own. Progress goes to standard output.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>

namespace kv::jepsen {

struct SuiteOptions {
  std::string
      name{};  // partitions, ci, invariants or nightly; of planted bugs: the only bug to look for, or empty
  // Of the first run, the next has the next; none: what the suite says.
  std::optional<std::uint64_t> seed{};
  std::int64_t seconds = 0;  // of faults in each run; 0: what the suite says
  std::size_t first = 0;     // of the suite's runs, counted from 0
  std::size_t every = 1;     // only each so many-th from there; at least 1
  // Begin no more runs after this time, and take them in any order; 0: all, in order.
  std::int64_t limit_s = 0;
  std::filesystem::path folder{};
  std::size_t jobs = 0;  // runs at the same time; 0: what the suite says
};

// 0: every run that this machine can do was good; it is said which it cannot do. 1: a run was not. 2: no such suite.
// All suites but "nightly" have known seeds, so that they do not fail by chance. No run is in two of those.
int run_suite(const SuiteOptions& options);

// 0: every bug was found, and the same program without a bug is good. `folder` of the options is used, and `name`.
int run_planted(const SuiteOptions& options);

}  // namespace kv::jepsen
