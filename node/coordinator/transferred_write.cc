#include "node/coordinator/transferred_write.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

absl::Status process_if_reflected(Transaction& tx, Replica& replica, const KeyWrite& write,
                                  const Transfers& transfers) {
  if (!write.request.has_value() || replica.is_installing() || !replica.is_in_sync() ||
      replica.is_transactional(write.key))
    return absl::OkStatus();
  const auto found = replica.find_request(tx.view, *write.request);
  if (!found.ok() || !found->has_value()) return found.status();
  const storage::RequestRecord& made = **found;
  if (made.id != *write.request || replica.clock().contains(made.dot)) return absl::OkStatus();
  auto object = replica.read(tx.view, write.key);
  if (!object.ok()) return object.status();
  // Under other policies, a context can name a write without the versions that it has removed.
  bool is_reflected =
      storage::policy_of(write.key).is_ordered() && object->context.contains(made.dot);
  for (const Transfer& transfer : transfers) {
    if (write.key > transfer.last || !transfer.clock->contains(made.dot)) continue;
    // What the write has removed must stay removed, even if the transfer never ends.
    object->context.join(*transfer.clock);
    is_reflected = true;
  }
  if (!is_reflected) return absl::OkStatus();
  SyncPage page;
  Item& item = page.items.emplace_back();
  item.key = write.key;
  item.object = *std::move(object);
  item.dots.add(made.dot);
  item.requests.push_back(made);
  return replica.apply_page(tx, page);
}

}  // namespace

void process_transferred_write(Step& step, Replica& replica, const KeyWrite& write,
                               const Transfers& transfers) {
  const absl::Status status = process_if_reflected(step.tx, replica, write, transfers);
  if (!status.ok()) step.effects.warnings.push_back(absl::StrCat("request: ", status.ToString()));
}

}  // namespace kv
