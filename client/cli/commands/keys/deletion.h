// Deletes keys, in batches of which several are under way, and says what became of each. Of sets and maps it removes all pieces.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/cli/commands/exit_code.h"
#include "client/cli/commands/io/console.h"
#include "client/cli/commands/keys/keys.h"
#include "client/cli/commands/options.h"
#include "client/cli/text/human.h"
#include "kv/client.h"

namespace kv::cli {

// Empty: a set or map that held nothing, so that there was nothing to write.
using DeleteResult = std::optional<client::OperationResult>;

// Removes everything that a set or map holds.
DeleteResult delete_collection(const std::string& key, const client::WriteOptions& write,
                               client::Client& client);

// The results have the order of the keys. Each delete fails over as a single one does.
std::vector<DeleteResult> delete_keys(const std::vector<std::string>& keys, Holds holds,
                                      const Options& options, const WriteFlags& write,
                                      client::Client& client);

class DeletePrinter {
 public:
  DeletePrinter(const Options& options, Console& console) : options_(options), console_(console) {}

  // What became of a key.
  void print(const std::string& key, const DeleteResult& result);
  // The same where there are too many to print: only counts those that were deleted.
  void count(const std::string& key, const DeleteResult& result);

  std::uint64_t deleted() const { return deleted_; }
  // Of what was printed and counted.
  ExitCode code() const { return of_several(code_, deleted_ > 0); }
  ExitCode finish();

 private:
  void print_deleted(const std::string& key, const std::optional<client::WriteResult>& result);
  void print_failed(const std::string& key, const client::Failure& failure);

  const Options& options_;
  Console& console_;
  std::optional<Table> table_{};
  std::uint64_t deleted_ = 0;
  ExitCode code_ = kOk;
};

// On a terminal: counts the keys of `what`, and asks. kRefused: the answer was no.
ExitCode confirm_deletion(const std::string& what, const client::ScanOptions& range, Holds holds,
                          client::Client& client, const Options& options, Console& console);

// Deletes all keys of a range, however many, and counts them. When the range cannot be read to its end, prints why and returns
// that exit code.
ExitCode delete_range(client::ScanOptions range, Holds holds, const Options& options,
                      const WriteFlags& write, client::Client& client, DeletePrinter& printer,
                      Console& console);

}  // namespace kv::cli
