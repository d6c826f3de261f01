#include "node/replication/atomic/snapshot_installer.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/messages/message_codec.h"
#include "node/replica/anti_entropy.h"
#include "node/replication/atomic/snapshot_sender.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// The time from the start of one turn to the next: usually, while yielding to clients, and after a
// failed read.
constexpr std::int64_t kInstallTurnUs = 100;
constexpr std::int64_t kYieldingInstallTurnUs = 10'000;
constexpr std::int64_t kFailedInstallTurnUs = 100'000;

constexpr std::size_t kPagesErasedPerTurn = 16;

}  // namespace

SnapshotInstaller::SnapshotInstaller(Replicas& replicas, std::size_t turn_bytes)
    : replicas_(replicas), turn_bytes_(turn_bytes) {
  for (const auto& [partition, replica] : replicas_) {
    if (!replica.transactional().are_present()) continue;
    if (replica.transactional().is_installing()) installing_.insert(partition);
    erasing_[partition] = storage::staged_prefix(partition);
    next_turn_ = Instant{};
  }
}

void SnapshotInstaller::stage(Step& step, Replica& replica, SyncPage page) {
  const Partition partition = replica.partition();
  replica.transactional()
      .mark_present();  // Only such replicas are searched for pages after a restart.
  staging_[partition].insert(page.request);
  const std::string key =
      storage::staged_key(partition, page.request, page.snapshot.value().number);
  step.tx.batch.put(storage::Family::kMeta, key, encode_message({partition, std::move(page)}));
}

void SnapshotInstaller::drop(Partition partition, std::uint64_t transfer) {
  if (staging_[partition].erase(transfer) == 0) return;
  KV_MARK(kSnapshotDropped);
  erasing_[partition] = storage::staged_prefix(partition);
  next_turn_ = Instant{};
}

void SnapshotInstaller::begin(Step& step, Replica& replica, storage::Installation installation) {
  staging_[replica.partition()].erase(installation.transfer);
  replica.transactional().begin_installation(std::move(installation));
  installing_.insert(replica.partition());
  joined_items_.erase(replica.partition());
  next_turn_ = step.now.mono;
}

std::vector<Partition> SnapshotInstaller::run(Step& step, bool has_clients) {
  std::vector<Partition> ended;
  if (step.now.mono < next_turn_) return ended;
  next_turn_ = kNever;
  const auto continue_after = [&](const absl::Status& status, std::int64_t us) {
    if (!status.ok())
      step.effects.warnings.push_back(absl::StrCat("installing a repair: ", status.ToString()));
    next_turn_ =
        std::min(next_turn_, after_us(step.now.mono, status.ok() ? us : kFailedInstallTurnUs));
  };
  // The pages of a released or corrupt replica are erased with the rest of its data.
  const auto usable = [&](Partition partition) -> Replica* {
    const auto here = replicas_.find(partition);
    return here == replicas_.end() || here->second.is_corrupt() ? nullptr : &here->second;
  };
  for (const Partition partition : std::exchange(installing_, {})) {
    Replica* const replica = usable(partition);
    if (replica == nullptr || !replica->transactional().is_installing()) continue;
    const bool yields = has_clients && !replica->is_in_sync();
    // A turn also follows the last page, so that waiting commands run at once.
    continue_after(install_some(step, *replica), yields ? kYieldingInstallTurnUs : kInstallTurnUs);
    if (replica->transactional().is_installing()) {
      KV_MARK(kInstalledInBatches);
      installing_.insert(partition);
    } else {
      ended.push_back(partition);
    }
  }
  for (auto it = erasing_.begin(); it != erasing_.end();) {
    const Replica* const replica = usable(it->first);
    if (replica != nullptr)
      continue_after(erase_some(step, *replica, it->second), kYieldingInstallTurnUs);
    it = replica == nullptr || it->second.empty() ? erasing_.erase(it) : std::next(it);
  }
  return ended;
}

absl::Status SnapshotInstaller::install_some(Step& step, Replica& replica) {
  const bool is_small = replica.state().installation.value().pages <= kSnapshotPagesPerPage;
  absl::Status status;
  for (std::size_t left = is_small ? kSnapshotPagesPerPage : 1;
       left > 0 && status.ok() && replica.transactional().is_installing(); --left)
    status = replica.record_if_corrupt(install_page(step, replica));
  return status;
}

absl::Status SnapshotInstaller::install_page(Step& step, Replica& replica) {
  const auto& installation = replica.state().installation;
  const std::uint64_t number = installation.value().next_page;
  const std::string key =
      storage::staged_key(replica.partition(), installation.value().transfer, number);
  const auto stored = step.tx.view.get(storage::Family::kMeta, key);
  if (!stored.ok()) return stored.status();
  if (!stored->has_value()) return absl::DataLossError("a staged page of a repair is missing");
  auto message = decode_message(**stored);
  SyncPage* const page = message.ok() ? std::get_if<SyncPage>(&message->body) : nullptr;
  if (page == nullptr) return absl::DataLossError("a staged page of a repair is malformed");
  std::size_t& joined = joined_items_[replica.partition()];
  std::size_t next_item = 0;
  if (std::vector<Item>& items = page->items; !page->full) {
    items.erase(items.begin(), items.begin() + static_cast<std::ptrdiff_t>(joined));
    const auto count =
        count_joinable(replica, step.tx.view, items, kLocalBytesPerPageByte * turn_bytes_);
    if (!count.ok()) return count.status();
    page->is_part = *count < items.size();
    if (page->is_part) next_item = joined + *count;
    items.resize(*count);
  }
  absl::Status status = replica.install(step.tx, std::move(*page), turn_bytes_);
  if (status.ok()) joined = next_item;
  if (!installation.has_value() || installation->next_page != number)
    step.tx.batch.erase(storage::Family::kMeta, key);
  return status;
}

absl::Status SnapshotInstaller::erase_some(Step& step, const Replica& replica,
                                           std::string& from) const {
  const Partition partition = replica.partition();
  std::set<std::uint64_t> in_use;
  if (const auto it = staging_.find(partition); it != staging_.end()) in_use = it->second;
  if (const auto& installation = replica.state().installation; installation.has_value())
    in_use.insert(installation->transfer);
  // The search ends at the next transfer that is in use, and continues behind it.
  std::string end = storage::prefix_end(storage::staged_prefix(partition));
  std::string behind;
  for (const std::uint64_t transfer : in_use) {
    std::string last = storage::staged_key(partition, transfer, UINT64_MAX);
    if (last <= from) continue;
    end = storage::staged_key(partition, transfer, 0);
    behind = std::move(last);
    break;
  }
  const auto keys = step.tx.view.keys(storage::Family::kMeta, from, end, kPagesErasedPerTurn);
  if (!keys.ok()) return replica.record_if_corrupt(keys.status());
  for (const std::string& key : *keys) step.tx.batch.erase(storage::Family::kMeta, key);
  from = keys->size() < kPagesErasedPerTurn ? behind : storage::next_key(keys->back());
  return absl::OkStatus();
}

}  // namespace kv
