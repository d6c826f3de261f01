#include "node/api/resp/transactions/transaction_plan.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/database/multi_key_commands.h"
#include "node/api/resp/database/selected_database.h"
#include "node/api/resp/scripting/script_calls.h"
#include "node/redis/database/all_keys.h"
#include "node/redis/generic/key_info.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/scripts.h"
#include "node/runtime/tls/sha1.h"
#include "proto/shared/hash_slot.h"

namespace kv {
namespace {

bool uses_data(const redis::Command& row) {
  return row.has(redis::kUsesDatabase) && handler_of(row) != &handle_wait;
}

bool is_other_database(std::optional<std::int64_t> number, const storage::Bucket& database) {
  return number.has_value() && is_database_number(*number) &&
         *number != number_of_database(database.name);
}

}  // namespace

std::set<int> databases_of(const std::vector<redis::Args>& queued, int selected) {
  std::set<int> numbers;
  for (const redis::Args& args : queued) {
    selected = database_after(args, selected);
    if (!numbers.contains(selected) && uses_data(command_row(args[0]))) numbers.insert(selected);
  }
  return numbers;
}

bool TransactionPlan::build(const std::vector<Args>& queued,
                            const std::vector<WatchedKey>& watched) {
  for (const Args& args : queued)
    if (!add(args)) return false;
  if (exec_.commands.empty()) return true;
  for (const WatchedKey& each : watched)
    if (each.database == database_) exec_.watched.emplace_back(each.key, each.digest);
  if (database_.is_single_partition() && database_.policy != PolicyKind::kStrict) return true;
  return std::ranges::all_of(exec_.commands,
                             [&](const Args& each) { return place_keys_of(each); }) &&
         std::ranges::all_of(exec_.watched, [&](const auto& each) { return place(each.first); });
}

redis::Args TransactionPlan::encode() const {
  Args command = redis::encode(exec_);
  if (first_key_.has_value()) command[1] = *first_key_;
  return command;
}

bool TransactionPlan::place_keys_of(const Args& command) {
  if (redis::is_about_all(command)) return false;
  if (redis::is_key_info(command)) return place(command[2]);
  // A script without keys runs wherever the other commands do.
  if (command[0] == redis::kEval && command[3] == "0" && database_.policy != PolicyKind::kStrict)
    return true;
  if (redis::find_multi_key(command) == nullptr) return place(command[1]);
  const auto keys = redis::keys_to_place(command);
  return keys.has_value() &&
         std::ranges::all_of(*keys, [&](const std::string& key) { return place(key); });
}

bool TransactionPlan::place(const std::string& key) {
  if (!first_key_.has_value()) first_key_ = key;
  if (database_.layout == BucketLayout::kSlots) return hash_slot(key) == hash_slot(*first_key_);
  const RedisCalls& calls = client_.calls();
  return calls.partition_of(database_, key) == calls.partition_of(database_, *first_key_);
}

bool TransactionPlan::add(const Args& args) {
  const redis::Command& row = command_row(args[0]);
  if (row.is_single_key(args.size())) return add_remote(args);
  CommandHandler* const handler = handler_of(row);
  if (handler == &handle_eval || handler == &handle_fcall) return add_script(args);
  if (handler == &handle_script && args.size() == 3 && redis::is_word(args[1], "LOAD"))
    loaded_.emplace(sha1_of(args[2]), args[2]);
  if (database_.policy == PolicyKind::kStrict &&
      (handler == &handle_select || row.has(redis::kUsesDatabase)))
    return false;
  if (!uses_data(row)) return add_local();
  if (!client_.calls().has_one_order(database_) || handler == &handle_flushall) return false;
  // Unless it names another database, MOVE only returns an error.
  if (handler == &handle_move)
    return !is_other_database(redis::to_number(args[2]), database_) && add_local();
  if (may_name_database(args)) return add_copy(args);
  return row.is_multi_key(args.size()) ? add_remote(args) : add_extended(args);
}

bool TransactionPlan::add_script(const Args& args) {
  Args command;
  RedisReply error;
  const auto loaded = !loaded_.empty() && args[0].starts_with("EVALSHA")
                          ? loaded_.find(absl::AsciiStrToLower(args[1]))
                          : loaded_.end();
  if (args[0].starts_with("FCALL")) {
    if (functions_ == nullptr) return false;
    error = translate_fcall(*functions_, args, command);
  } else if (loaded != loaded_.end()) {
    // The cache gets this script only after the replica has executed its part.
    Args with_source = args;
    with_source[0] = args[0].ends_with("_RO") ? "EVAL_RO" : "EVAL";
    with_source[1] = loaded->second;
    error = translate_eval(client_.access().scripts, with_source, command);
  } else {
    error = translate_eval(client_.access().scripts, args, command);
  }
  return error.is_error() ? add_local(std::move(error)) : add_remote(std::move(command));
}

bool TransactionPlan::add_copy(const Args& args) {
  redis::CopyWords words;
  if (RedisReply error = redis::read_copy_words(args, words); error.is_error())
    return add_local(std::move(error));
  if (!is_database_number(words.database.value_or(0))) return add_local(no_such_database());
  if (is_other_database(words.database, database_)) return false;
  Args plain(args.begin(), args.begin() + 3);
  if (words.replaces) plain.emplace_back("REPLACE");
  return add_remote(std::move(plain));
}

bool TransactionPlan::add_extended(const Args& args) {
  // These forms use no key: they return an error or a help text.
  if ((args[0] == "OBJECT" || args[0] == "MEMORY") && !redis::is_key_info(args)) return add_local();
  if (args[0] == "FLUSHDB" && !redis::has_valid_flush_mode(args)) return add_local();
  if (args[0] == "SCAN") {
    Cursors::Scan scan{database_};
    if (RedisReply error = Cursors::parse(args, scan); error.is_error())
      return add_local(std::move(error));
    scans_.emplace(exec_.commands.size(), std::move(scan));
  }
  exec_.is_extended = true;
  return redis::is_extended_part(args) && add_remote(args);
}

bool TransactionPlan::add_remote(Args command) {
  exec_.commands.push_back(std::move(command));
  return true;
}

bool TransactionPlan::add_local(RedisReply error) {
  local_.push_back({exec_.commands.size() + local_.size(), std::move(error)});
  return true;
}

Task<RedisReply> TransactionPlan::resolve_cursors() {
  RedisAccess& access = client_.access();
  for (const auto& scan : scans_) {
    const Cursors::Start start =
        co_await access.cursors.find_start(client_.calls(), access.nodes.shards, scan.second);
    if (start.error.is_error()) co_return start.error;
    exec_.commands[scan.first] = Cursors::page_command(scan.second, start);
  }
  co_return RedisReply{};
}

void TransactionPlan::complete(std::vector<RedisReply>& replies) const {
  RedisAccess& access = client_.access();
  for (const auto& [position, scan] : scans_) {
    RedisReply& reply = replies.at(position);
    reply = access.cursors.reply_from_page(client_.calls(), access.nodes.shards, scan,
                                           std::move(reply));
  }
  for (const Local& local : local_)
    replies.insert(replies.begin() + static_cast<std::ptrdiff_t>(local.position), local.error);
}

}  // namespace kv
