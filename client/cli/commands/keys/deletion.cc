#include "client/cli/commands/keys/deletion.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "client/cli/commands/advice.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/records/batcher.h"
#include "kv/batch_pipeline.h"

namespace kv::cli {
namespace {

using client::Operation;
using client::OperationResult;

constexpr std::size_t kKeysPerRequest = 100;
constexpr std::size_t kKeysInMemory = 10'000;

std::vector<DeleteResult> delete_values(const std::vector<std::string>& keys,
                                        const Options& options, const WriteFlags& write,
                                        client::Client& client) {
  std::vector<DeleteResult> results(keys.size());
  client::BatchPipeline pipeline(client, {.batch = batch_options(options, write.durability),
                                          .retry_for = std::chrono::milliseconds{0}});
  const auto send = [&](WriteBatch batch) {
    std::vector<Operation> operations;
    std::vector<std::size_t> positions;
    for (PlannedWrite& planned : batch.writes) {
      operations.push_back(std::move(planned.operation));
      positions.push_back(planned.line);
    }
    // Every position belongs to one batch, so that the pipeline's threads do not meet.
    pipeline.submit(std::move(operations),
                    [&results, positions = std::move(positions)](auto answers) {
                      for (std::size_t i = 0; i < answers.size(); ++i)
                        results[positions[i]] = std::move(answers[i]);
                    });
  };
  Batcher batcher(kKeysPerRequest);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    std::optional<WriteBatch> full = batcher.add({.operation = {.kind = Operation::Kind::kDelete,
                                                                .key = keys[i],
                                                                .request_id = write.request_id},
                                                  .place = keys[i],
                                                  .line = i});
    if (full.has_value()) send(*std::move(full));
  }
  send(batcher.take());
  pipeline.drain();
  return results;
}

}  // namespace

DeleteResult delete_collection(const std::string& key, const client::WriteOptions& write,
                               client::Client& client) {
  const auto removed = client.remove(key, {}, write);
  if (!removed.ok()) return OperationResult(removed.failure());
  if (!removed->has_value()) return std::nullopt;
  return OperationResult(client::OperationAnswer(**removed));
}

std::vector<DeleteResult> delete_keys(const std::vector<std::string>& keys, Holds holds,
                                      const Options& options, const WriteFlags& write,
                                      client::Client& client) {
  if (holds == Holds::kValues) return delete_values(keys, options, write, client);
  std::vector<DeleteResult> results;
  results.reserve(keys.size());
  for (const std::string& key : keys)
    results.push_back(delete_collection(key, write_options(options, write), client));
  return results;
}

void DeletePrinter::print(const std::string& key, const DeleteResult& result) {
  if (result.has_value() && !result->ok()) return print_failed(key, result->failure());
  ++deleted_;
  print_deleted(key, result.has_value()
                         ? std::optional(std::get<client::WriteResult>(result->value()))
                         : std::nullopt);
}

void DeletePrinter::count(const std::string& key, const DeleteResult& result) {
  if (result.has_value() && !result->ok()) return print_failed(key, result->failure());
  ++deleted_;
}

ExitCode DeletePrinter::finish() {
  if (table_.has_value()) console_.out << table_->take();
  return finish_output(code(), options_.output, console_);
}

void DeletePrinter::print_deleted(const std::string& key,
                                  const std::optional<client::WriteResult>& result) {
  switch (options_.output) {
    case OutputFormat::kRaw:
      console_.err << shown(key, options_.base64) << ": "
                   << (result.has_value() ? write_line(*result) : "ok, there was nothing\n");
      break;
    case OutputFormat::kJson: {
      Json json;
      add_bytes(json, "key", key, options_.base64);
      console_.out << to_line(result.has_value() ? write_json(key, *result, options_.base64)
                                                 : json);
      break;
    }
    case OutputFormat::kTable:
      if (!table_.has_value()) table_ = write_table();
      table_->add(result.has_value() ? write_row(key, *result, options_.base64)
                                     : std::vector{shown(key, options_.base64), std::string("-")});
      break;
  }
}

void DeletePrinter::print_failed(const std::string& key, const client::Failure& failure) {
  code_ = worse(code_, exit_code_of(failure));
  if (options_.output == OutputFormat::kJson) {
    Json json;
    add_bytes(json, "key", key, options_.base64);
    json.update(failure_json(failure, true));
    console_.err << to_line(json);
  } else {
    console_.err << "kv: " << shown(key, options_.base64) << ": " << failure_text(failure) << "\n";
  }
}

ExitCode confirm_deletion(const std::string& what, const client::ScanOptions& range, Holds holds,
                          client::Client& client, const Options& options, Console& console) {
  constexpr std::uint64_t kMostCounted = 100'000;  // more would take long
  if (!has_person(console)) return kOk;
  std::uint64_t keys = 0;
  const auto read =
      visit_keys(range, holds, client, [&](const std::string&) { return ++keys <= kMostCounted; });
  if (!read.ok()) return report(read.failure(), false, options.output, console);
  if (keys == 0) return kOk;
  const std::string count =
      keys > kMostCounted ? "more than " + with_commas(kMostCounted) : with_commas(keys);
  if (is_confirmed(absl::StrCat("Delete ", what, " with ", count, keys == 1 ? " key?" : " keys?"),
                   console))
    return kOk;
  console.err << "nothing was deleted\n";
  return kRefused;
}

ExitCode delete_range(client::ScanOptions range, Holds holds, const Options& options,
                      const WriteFlags& write, client::Client& client, DeletePrinter& printer,
                      Console& console) {
  std::vector<std::string> keys;
  std::string last;
  do {
    keys.clear();
    range.start = std::max(range.start, last);
    const auto read = visit_keys(range, holds, client, [&](const std::string& key) {
      // What could not be deleted is still there.
      if (last.empty() || key > last) keys.push_back(key);
      return keys.size() < kKeysInMemory;
    });
    if (!read.ok()) return report(read.failure(), false, options.output, console);
    const auto results = delete_keys(keys, holds, options, write, client);
    for (std::size_t i = 0; i < keys.size(); ++i) printer.count(keys[i], results[i]);
    if (!keys.empty()) last = keys.back();
  } while (keys.size() == kKeysInMemory);
  return kOk;
}

}  // namespace kv::cli
