#include "node/core/replica_inbox.h"

#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/core/quarantine.h"
#include "node/keyspace/keyspace.h"
#include "node/replication/push_receiver.h"
#include "node/replication/push_sender.h"

namespace kv {

void ReplicaInbox::deliver(Step& step, NodeIndex from, Message& message) {
  const auto it = to_.local.replicas().find(message.partition);
  // The two nodes do not share this partition, or no longer do.
  if (it == to_.local.replicas().end() || !it->second.peers().contains(from)) return;
  if (it->second.is_corrupt() && !Quarantine::lets_through(message)) return;
  if (!to_.redis.admits(from, message)) {
    if (const auto* group = std::get_if<Group>(&message.body))
      to_.receiver.send_receipt(from, message.partition, *group);
    return;
  }
  const absl::Status status = route(step, from, it->second, message);
  if (!status.ok())
    step.effects.warnings.push_back(absl::StrCat("message of a peer: ", status.ToString()));
  if (it->second.take_corrected())
    for (const auto& [peer, clock] : it->second.peers())
      to_.replication.exchange(step, peer, it->first);
}

absl::Status ReplicaInbox::route(Step& step, NodeIndex from, Replica& replica, Message& message) {
  if (auto* group = std::get_if<Group>(&message.body))
    return receive(step, from, replica, std::move(*group));
  if (const auto* delta = std::get_if<Delta>(&message.body))
    return to_.receiver.on_delta(step, from, replica, *delta);
  if (auto* receipt = std::get_if<Receipt>(&message.body)) {
    to_.sender.pause(from, replica.partition(), std::move(receipt->paused), step.now.mono);
    to_.replication.on_acknowledged(step, from, replica, receipt->dots, true);
    return absl::OkStatus();
  }
  if (auto* ack = std::get_if<Ack>(&message.body)) {
    replica.note_acknowledged(from, ack->dots, ack->durable);
    to_.replication.on_acknowledged(step, from, replica, ack->dots,
                                    !ack->is_repeated && !ack->durable);
    to_.writes.acknowledgements().on_acknowledged(step, from, replica.partition(), *ack);
    to_.redis.on_acknowledged(step, from, replica.partition(), *ack);
    return absl::OkStatus();
  }
  if (const auto* retraction = std::get_if<Retraction>(&message.body))
    return replica.retract_conflicts(step.tx, *retraction);
  if (auto* probe = std::get_if<Probe>(&message.body)) {
    keyspace_of(replica).provisional_deletes().set_peer_supports_provisional(
        from, probe->knows_provisional_ends);
    to_.sender.set_takes_groups(from, probe->takes_groups);
    to_.replication.on_probe(step, from, replica, *probe, message.version);
    const bool is_equal = probe->applied == replica.clock().digest();
    confirm_known(step, from, replica, is_equal ? replica.clock() : Clock{});
    return absl::OkStatus();
  }
  if (auto* statement = std::get_if<Statement>(&message.body)) {
    to_.local.guard_actor(step, replica, statement->applied);
    to_.replication.on_statement(step, from, replica, *statement, message.version);
    confirm_known(step, from, replica, statement->applied);
    return absl::OkStatus();
  }
  if (auto* request = std::get_if<SyncRequest>(&message.body)) {
    to_.local.guard_actor(step, replica, request->applied);
    const absl::Status status =
        to_.replication.on_sync_request(step, from, replica, *request, message.version);
    confirm_known(step, from, replica, request->applied);
    return status;
  }
  if (auto* asked = std::get_if<ScrubRequest>(&message.body))
    return to_.scrub.on_request(step, from, replica, *asked);
  if (auto* told = std::get_if<ScrubReply>(&message.body))
    return to_.scrub.on_reply(step, from, replica, std::move(*told));
  auto* page = std::get_if<SyncPage>(&message.body);
  KV_CHECK(page != nullptr, "every kind of message is handled");
  to_.local.guard_actor(step, replica, page->applied);
  if (page->more || page->full || page->is_part) to_.redis.on_partial_repair(replica.partition());
  const absl::Status status =
      to_.replication.on_sync_page(step, from, replica, *page, message.version);
  confirm_known(step, from, replica, page->applied);
  return status;
}

absl::Status ReplicaInbox::receive(Step& step, NodeIndex from, Replica& replica, Group&& group) {
  if (!to_.disk_filter.is_low())
    return to_.receiver.on_group(step, from, replica, std::move(group));
  // Refused commands must not fill the sender's window, or it would stop sending deletes.
  if (group.predecessors.has_value()) to_.receiver.send_receipt(from, replica.partition(), group);
  absl::Status status;
  for (Group& command :
       to_.disk_filter.accepted_commands(replica.partition(), group, step.now.mono))
    status.Update(to_.receiver.on_group(step, from, replica, std::move(command)));
  return status;
}

void ReplicaInbox::on_repair(Step& step, Partition partition, const Repair& repair) {
  const auto it = to_.local.replicas().find(partition);
  if (it == to_.local.replicas().end() || it->second.is_corrupt()) return;
  to_.hlc.observe(step.tx.wall, repair.version.hlc);
  to_.local.guard_actor(step, it->second, Clock{repair.version.dot});
  const absl::Status status = to_.replication.on_repair(step, it->second, repair);
  if (!status.ok()) step.effects.warnings.push_back(absl::StrCat("repair: ", status.ToString()));
}

void ReplicaInbox::confirm_known(Step& step, NodeIndex peer, const Replica& replica,
                                 const Clock& stated) {
  const PeerClock& known = replica.peers().at(peer);
  [[maybe_unused]] const std::size_t before = to_.writes.pending();
  to_.writes.acknowledgements().on_exchanged(step, peer, replica, stated);
  to_.redis.on_confirmed(step, peer, replica.partition(), known.applied, false);
  to_.redis.on_confirmed(step, peer, replica.partition(), known.durable, true);
  if (to_.writes.pending() < before) KV_MARK(kWriteConfirmedByExchange);
}

}  // namespace kv
