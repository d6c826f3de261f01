#include "node/runtime/shard/open_requests.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"
#include "node/redis/executor/traits.h"

namespace kv {
namespace {

// How often a read begins again after failed commits. It may be what makes them fail.
constexpr int kMostRestarts = 3;

// So many entries are kept for reuse, if their requests were at most this large.
constexpr std::size_t kMaxSpareEntries = 512;
constexpr std::size_t kMaxSpareBytes = 256;
constexpr std::size_t kMaxSpareArguments = 8;

// Returns true if the command certainly writes nothing. Transactions are costly to decode, so they
// are only examined while the disk is low.
bool only_reads(const std::vector<std::string>& args, bool is_disk_low) {
  if (args.empty()) return false;
  if (args.front() != redis::kExec || !is_disk_low) return !is_write(args);
  const auto exec = redis::decode(args);
  return exec.has_value() && std::ranges::none_of(exec->commands, is_write);
}

WriteResult write_without_space(const std::string& why) {
  return {
      Outcome::kNotApplied, absl::StatusCode::kResourceExhausted, why + "; not applied", {}, {}, 0};
}

RedisReply command_without_space(const std::string& why) {
  return failed(RedisFailure::kNoSpace, absl::StrCat("MISCONF ", why, "; nothing was changed"));
}

ClientReadReply unreadable(std::uint64_t id, const std::string& why) {
  ClientReadReply reply;
  reply.id = id;
  reply.code = absl::StatusCode::kUnavailable;
  reply.message = why + "; ask another node";
  return reply;
}

}  // namespace

OpenRequests::Open& OpenRequests::insert(std::uint64_t id) {
  if (spare_.empty()) return open_.try_emplace(open_.end(), id)->second;
  spare_.back().key() = id;
  const auto inserted = open_.insert(open_.end(), std::move(spare_.back()));
  spare_.pop_back();
  return inserted->second;
}

std::uint64_t OpenRequests::add(Asked& asked) {
  const std::uint64_t id = next_id_++;
  Open& open = insert(id);
  open.answer = std::move(asked.answer);
  open.bytes = asked.bytes;
  open.restarts = asked.restarts;
  const auto* command = std::get_if<ClientCommand>(&asked.request);
  open.connection = command != nullptr ? command->connection : 0;
  if (const auto* get = std::get_if<ClientGet>(&asked.request)) {
    open.read = *get;
  } else if (const auto* scan = std::get_if<ClientScan>(&asked.request)) {
    open.read = *scan;
  } else if (command != nullptr && only_reads(command->args, is_disk_low_)) {
    open.read = *command;
    if (command->connection != 0) ++connection_reads_[command->connection].count;
  } else {
    open.read = std::monostate{};
  }
  return id;
}

void OpenRequests::answer(ClientReply& reply) {
  const std::uint64_t id = std::visit([](const auto& r) { return r.id; }, reply);
  auto it = open_.begin();  // Most requests are answered in order.
  if (it == open_.end() || it->first != id) it = open_.find(id);
  KV_CHECK(it != open_.end(), "every request is answered once");
  Open& open = it->second;
  held_bytes_ -= open.bytes;  // first: who is answered may ask again
  const auto* const read = std::get_if<ClientCommand>(&open.read);
  if (const auto reads = connection_reads_.find(open.connection);
      reads != connection_reads_.end()) {
    reads->second.overtaken_by = std::max(reads->second.overtaken_by, id);
    if (read != nullptr && --reads->second.count == 0) connection_reads_.erase(reads);
  }
  if (auto* written = std::get_if<ClientWriteReply>(&reply))
    std::get<Shard::OnWrite>(open.answer)(*written);
  else if (auto* command = std::get_if<ClientCommandReply>(&reply))
    std::get<Shard::OnCommand>(open.answer)(std::move(*command));
  else if (auto* change = std::get_if<ClientChangeReply>(&reply))
    std::get<Shard::OnChange>(open.answer)(*change);
  else
    std::get<Shard::OnRead>(open.answer)(std::move(std::get<ClientReadReply>(reply)));
  if (spare_.size() == kMaxSpareEntries || open.bytes > kMaxSpareBytes ||
      (read != nullptr && read->args.size() > kMaxSpareArguments)) {
    open_.erase(it);
    return;
  }
  std::visit([](auto& callback) { callback = nullptr; }, open.answer);
  spare_.push_back(open_.extract(it));
}

// The oldest request has been restarted most often.
bool OpenRequests::reject_for_reads(Asked& asked) {
  if (!is_disk_low_ || open_.empty() || open_.begin()->second.restarts < kMostRestarts - 1)
    return false;
  const auto* command = std::get_if<ClientCommand>(&asked.request);
  if (command != nullptr ? only_reads(command->args, is_disk_low_)
                         : !std::holds_alternative<ClientWrite>(asked.request))
    return false;
  const std::string text = "the node could not write: disk full. Free some space there";
  held_bytes_ -= asked.bytes;
  if (command != nullptr)
    std::get<Shard::OnCommand>(asked.answer)({next_id_++, command_without_space(text)});
  else
    std::get<Shard::OnWrite>(asked.answer)({next_id_++, self_, write_without_space(text)});
  return true;
}

// Removes the reads that can begin again, and returns them in order.
std::vector<Asked> OpenRequests::take_repeatable_reads() {
  auto connections = std::exchange(connection_reads_, {});
  for (const auto& [id, open] : open_) {
    if (id >= group_first_id_) break;  // The failed group has had no effect.
    if (open.connection == 0 || std::holds_alternative<ClientCommand>(open.read)) continue;
    std::uint64_t& overtaken_by = connections[open.connection].overtaken_by;
    overtaken_by = std::max(overtaken_by, id);
  }
  std::vector<Asked> reads;
  for (auto next = open_.begin(); next != open_.end();) {
    const auto it = next++;
    Open& open = it->second;
    if (std::holds_alternative<std::monostate>(open.read) || open.restarts == kMostRestarts ||
        it->first < connections[open.connection].overtaken_by)
      continue;
    const auto repeat = [&](auto& read) {
      reads.push_back({std::move(read), std::move(open.answer), open.bytes, open.restarts + 1});
    };
    if (auto* get = std::get_if<ClientGet>(&open.read))
      repeat(*get);
    else if (auto* scan = std::get_if<ClientScan>(&open.read))
      repeat(*scan);
    else
      repeat(std::get<ClientCommand>(open.read));
    open_.erase(it);
  }
  return reads;
}

std::vector<Asked> OpenRequests::fail_group(const std::string& why) {
  const std::string text = absl::StrCat("the node could not write: ", why);
  const WriteResult refused = write_without_space(text);
  const WriteResult unknown{Outcome::kUnknown,
                            absl::StatusCode::kDeadlineExceeded,
                            text + "; it may have been stored",
                            {},
                            {},
                            0};
  std::vector<Asked> reads = take_repeatable_reads();
  for (auto& [id, open] : std::exchange(open_, {})) {
    held_bytes_ -= open.bytes;
    if (auto* on_write = std::get_if<Shard::OnWrite>(&open.answer))
      (*on_write)({id, self_, id >= group_first_id_ ? refused : unknown});
    else if (auto* on_command = std::get_if<Shard::OnCommand>(&open.answer))
      (*on_command)(
          {id, id >= group_first_id_
                   ? command_without_space(text)
                   : failed(RedisFailure::kUnknown,
                            absl::StrCat("MISCONF ", text, "; it may have been executed"))});
    else if (auto* on_change = std::get_if<Shard::OnChange>(&open.answer))
      (*on_change)({id, absl::StatusCode::kDeadlineExceeded,
                    text + "; the cluster may have changed all the same: `kv cluster status`"});
    else
      std::get<Shard::OnRead>(open.answer)(unreadable(id, text));
  }
  return reads;
}

}  // namespace kv
