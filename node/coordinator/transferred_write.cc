#include "node/coordinator/transferred_write.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

absl::Status process_if_reflected(Transaction& tx, Replica& replica, const KeyWrite& write,
                                  const storage::RequestRecord& made, const Transfers& transfers) {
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
  if (!write.request.has_value() || replica.transactional().is_installing() ||
      !replica.is_in_sync() || replica.transactional().contains(write.key))
    return;
  // The retry may be answered for any of the request's attempts.
  const auto attempts = replica.find_attempts(step.tx.view, *write.request);
  absl::Status status = attempts.status();
  if (attempts.ok())
    for (const StoredRequest& made : *attempts)
      status.Update(process_if_reflected(step.tx, replica, write, made, transfers));
  if (!status.ok()) step.effects.warnings.push_back(absl::StrCat("request: ", status.ToString()));
}

}  // namespace kv
