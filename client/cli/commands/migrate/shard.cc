#include "client/cli/commands/migrate/shard.h"

#include <algorithm>
#include <iterator>

namespace kv::cli::migrate {
namespace {

Words position_question() { return {"INFO", "replication"}; }

Position position_in(const Reply& info) {
  return {info_field(info.text, "master_replid"),
          number_in(info_field(info.text, "master_repl_offset"))};
}

// During a failover, a replica may for a moment know of no slots of its master.
ClusterView checked_view(const Reply& nodes, const SlotSet& slots) {
  ClusterView view = parse_cluster_nodes(nodes.text);
  if (view.is_moving || (view.slots != slots && (view.is_master || view.slots.any())))
    throw slots_have_moved();
  return view;
}

Server::Greeting greeting_of_shard(const std::optional<SlotSet>& slots) {
  return [slots](Link& link) {
    if (!slots.has_value()) return;
    const Reply nodes = link.ask({"CLUSTER", "NODES"});
    if (nodes.is_error()) throw Broken(nodes.text);
    if (!checked_view(nodes, *slots).is_master)
      throw Broken("it is not the master of the slots " + slot_ranges(*slots));
  };
}

}  // namespace

Fatal slots_have_moved() {
  return {kCondition,
          "slots of the source are moving or have moved, and kv cannot follow keys from one shard "
          "to another. Do not switch. When the resharding has ended, run it again with --replace"};
}

Shard::Shard(std::vector<Endpoint> endpoints, const std::optional<SlotSet>& slots,
             const Dialogue& dialogue)
    : slots_(slots),
      id_(slots.has_value() ? slot_ranges(*slots) : ""),
      server_(Server::Kind::kRedis, std::move(endpoints), {}, greeting_of_shard(slots), dialogue) {}

bool Shard::owns(const std::string& key) const {
  return !slots_.has_value() || (*slots_)[hash_slot(key)];
}

Words Shard::own_keys(Words keys) const {
  std::erase_if(keys, [this](const std::string& key) { return !owns(key); });
  return keys;
}

Position Shard::position() {
  if (!is_in_cluster()) return position_in(server_.require(position_question()));
  for (;;) {
    const std::vector<Reply> replies =
        server_.run(kAnyDatabase, {position_question(), {"CLUSTER", "NODES"}});
    for (const Reply& reply : replies)
      if (reply.is_error()) server_.reject("INFO or CLUSTER NODES", reply);
    if (checked_view(replies[1], *slots_).is_master) return position_in(replies[0]);
    server_.disconnect();  // the next connection goes to the new master
  }
}

ClusterView Shard::view() { return checked_view(server_.require({"CLUSTER", "NODES"}), *slots_); }

// A full Redis rejects transactions. Reads between two equal offsets are as good as one.
std::vector<std::vector<Reply>> Shard::read_between_writes(std::uint64_t database,
                                                           const Groups& groups) {
  std::vector<std::vector<Reply>> results(groups.size());
  server_.retry([&] {
    std::vector<Words> commands;
    for (std::size_t i = 0; i < groups.size(); ++i) {
      if (!results[i].empty()) continue;
      commands.push_back(position_question());
      commands.insert(commands.end(), groups[i].begin(), groups[i].end());
      commands.push_back(position_question());
    }
    std::vector<Reply> replies = server_.run_once(database, commands);
    auto next = replies.begin();
    bool is_complete = true;
    for (std::size_t i = 0; i < groups.size(); ++i) {
      if (!results[i].empty()) continue;
      const auto first = next;
      next += std::ssize(groups[i]) + 2;
      if (position_in(*first).offset == position_in(*(next - 1)).offset)
        std::move(first + 1, next, std::back_inserter(results[i]));
      else
        is_complete = false;
    }
    if (!is_complete) throw Broken("the source is too full for a transaction; raise its maxmemory");
  });
  return results;
}

std::vector<std::vector<Reply>> Shard::read_in_transactions(std::uint64_t database,
                                                            const Groups& groups) {
  std::vector<Words> commands;
  for (const std::vector<Words>& group : groups) {
    commands.push_back({"MULTI"});
    commands.insert(commands.end(), group.begin(), group.end());
    commands.push_back(position_question());
    commands.push_back({"EXEC"});
  }
  std::vector<Reply> replies = server_.run(database, commands);
  const auto error = std::find_if(replies.begin(), replies.end(), std::mem_fn(&Reply::is_error));
  if (error != replies.end() && error->text.find("OOM") != std::string::npos)
    return read_between_writes(database, groups);
  if (error != replies.end()) server_.reject("a transaction of reads and INFO", *error);
  std::vector<std::vector<Reply>> results;
  std::size_t end = 0;
  for (const std::vector<Words>& group : groups) {
    end += group.size() + 3;
    results.push_back(std::move(replies[end - 1].items));
    if (results.back().size() != group.size() + 1)
      throw Broken("EXEC has not answered each command");
  }
  return results;
}

Shard::Observation Shard::observe(std::uint64_t database, const std::vector<Words>& reads,
                                  const std::string& history) {
  // Other clients of the source wait for a transaction. In a cluster, it can use only one slot.
  constexpr std::size_t kReadsInTransaction = 100;
  Groups groups;
  for (std::size_t i = 0; i < reads.size(); ++i) {
    if (i == 0 || (reads[i][1] != reads[i - 1][1] &&
                   (is_in_cluster() || groups.back().size() >= kReadsInTransaction)))
      groups.emplace_back();
    groups.back().push_back(reads[i]);
  }
  Observation seen;
  for (std::vector<Reply>& replies : read_in_transactions(database, groups)) {
    const Position at = position_in(replies.back());
    if (at.history != history) throw Broken("it has restarted or failed over");
    std::move(replies.begin(), replies.end() - 1, std::back_inserter(seen.replies));
    seen.offsets.resize(seen.replies.size(), at.offset);
  }
  return seen;
}

void Shard::read(std::uint64_t database, const Words& keys, const std::string& history,
                 const std::function<void(const KeyCopy&, std::int64_t offset)>& take) {
  constexpr std::int64_t kBytesOfInfo = 600;
  for (const Words& page :
       server_.cut_by_size(database, keys, is_in_cluster() ? kBytesOfInfo : 0)) {
    Observation seen;
    const std::vector<KeyCopy> copies =
        server_.read(database, page, [&](const std::vector<Words>& reads) {
          seen = observe(database, reads, history);
          return std::exchange(seen.replies, {});
        });
    for (std::size_t i = 0; i < copies.size(); ++i) take(copies[i], seen.offsets[2 * i]);
  }
}

}  // namespace kv::cli::migrate
