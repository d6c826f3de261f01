#include "jepsen-style-tests/checkers/sequential/client.h"

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/checkers/sequential/judge.h"

namespace kv::sequential {

Report run_client(const std::vector<Step>& steps, const Settings& settings, const Transport& send) {
  constexpr std::size_t kShownLines = 16;
  Generator generator(settings);
  Judge judge(settings.tolerance);
  Report report;
  std::map<std::string, std::vector<std::string>> latest_by_bucket;
  for (const Step& step : steps) {
    const Operation operation = generator.next(step);
    const Answer answer = send(operation);
    report.transcript.push_back(to_string(operation, answer));
    std::vector<std::string>& latest = latest_by_bucket[operation.bucket.name];
    if (latest.size() == kShownLines) latest.erase(latest.begin());
    latest.push_back(report.transcript.back());
    if (const std::string wrong = judge.check(operation, answer); !wrong.empty()) {
      report.violation = absl::StrCat("#", operation.number, " in ", operation.bucket.name, ": ",
                                      wrong, ". The latest operations in that bucket:");
      for (const std::string& line : latest) absl::StrAppend(&report.violation, "\n    ", line);
      return report;
    }
    if (!answer.is_unknown && !answer.is_unserved()) ++report.served;
    generator.on_answer(step, operation, answer);
  }
  if (report.served + 5 < steps.size() * 9 / 10)
    report.violation =
        absl::StrCat("only ", report.served, " of ", steps.size(), " operations were served");
  return report;
}

}  // namespace kv::sequential
