#include "client/cli/commands/keys/leaves.h"

#include <algorithm>
#include <utility>

#include "client/cli/commands/io/output.h"

namespace kv::cli {
namespace {

using client::Leaf;
using client::LeafChange;
using client::LeafEntry;
using client::Operation;

constexpr std::size_t kUpdatesPerRequest = 500;

// Says for each update what became of it.
class UpdatePrinter {
 public:
  UpdatePrinter(const std::string& key, const Options& options, Console& console)
      : key_(key), options_(options), console_(console) {}

  void print(const Leaf& leaf, const client::OperationResult& result) {
    if (!result.ok()) return print_failed(leaf, result.failure());
    some_written_ = true;
    const auto& written = std::get<client::WriteResult>(*result);
    if (options_.output == OutputFormat::kJson) {
      Json json = write_json(key_, written, options_.base64);
      json.update(leaf_json(leaf, options_.base64));
      console_.out << to_line(json);
    } else {
      console_.err << leaf_line(leaf, options_.base64) << ": " << write_line(written);
    }
  }

  ExitCode finish() {
    return finish_output(of_several(code_, some_written_), options_.output, console_);
  }

 private:
  void print_failed(const Leaf& leaf, const client::Failure& failure) {
    code_ = worse(code_, exit_code_of(failure));
    if (options_.output == OutputFormat::kJson) {
      Json json = leaf_json(leaf, options_.base64);
      json.update(failure_json(failure, true));
      console_.err << to_line(json);
    } else {
      console_.err << "kv: " << leaf_line(leaf, options_.base64) << ": " << failure_text(failure)
                   << "\n";
    }
  }

  const std::string& key_;
  const Options& options_;
  Console& console_;
  bool some_written_ = false;
  ExitCode code_ = kOk;
};

}  // namespace

ExitCode Leaves::change(const std::vector<Leaf>& leaves, const LeafChange& what,
                        const WriteFlags& write) {
  UpdatePrinter printer(key_, options_, console_);
  for (std::size_t from = 0; from < leaves.size(); from += kUpdatesPerRequest) {
    const std::size_t to = std::min(leaves.size(), from + kUpdatesPerRequest);
    std::vector<Operation> operations;
    for (std::size_t i = from; i < to; ++i)
      operations.push_back({.kind = Operation::Kind::kUpdate,
                            .key = key_,
                            .leaf = leaves[i],
                            .change = what,
                            .ttl = write.ttl,
                            .request_id = write.request_id});
    const auto results = client_.batch(operations, batch_options(options_, write.durability));
    for (std::size_t i = from; i < to; ++i)
      printer.print(leaves[i], results.ok() ? (*results)[i - from]
                                            : client::OperationResult(results.failure()));
  }
  return printer.finish();
}

ExitCode Leaves::read(const std::vector<std::string>& path, std::vector<LeafEntry>& found,
                      bool include_expired) {
  client::ReadOptions options = read_options(options_);
  options.include_expired = include_expired;
  const auto read = client_.leaves(key_, path, options, [&](LeafEntry&& entry) {
    found.push_back(std::move(entry));
    return true;
  });
  return read.ok() ? kOk : report(read.failure(), false, options_.output, console_);
}

ExitCode Leaves::remove_all(const std::vector<std::string>& path, const WriteFlags& write) {
  std::vector<LeafEntry> found;
  if (const ExitCode code = read(path, found, /*include_expired=*/true); code != kOk) return code;
  std::vector<Leaf> leaves;
  leaves.reserve(found.size());
  for (LeafEntry& entry : found) leaves.push_back(std::move(entry.leaf));
  return change(leaves, {.kind = LeafChange::Kind::kRemove}, write);
}

}  // namespace kv::cli
