// Who holds a lock, for those who do not.
#include "client/src/batch_retry.h"
#include "client/src/lock/lock_value.h"
#include "client/src/lock/taking.h"
#include "client/src/watch.h"
#include "kv/lock.h"

namespace kv::client {

Result<std::optional<LockHolder>> Lock::holder(Client& client, const std::string& name,
                                               const LockOptions& options) {
  const Result<GetResult> got =
      client.get(name, {.bucket = options.bucket, .timeout = options.timeout});
  if (!got.ok()) return got.failure();
  if (got->values.empty()) return std::optional<LockHolder>();
  if (got->fence == 0) return not_strict(options.bucket);
  return holder_in(got->values.front());
}

// It polls, because Client::watch() can show a put that no majority has accepted.
std::optional<Failure> Lock::watch(Client& client, const std::string& name, const OnHolder& visit,
                                   const LockOptions& options) {
  constexpr std::chrono::milliseconds kInterval{250};
  auto shown = holder(client, name, options);
  if (!shown.ok()) return shown.failure();
  bool goes_on = visit(*shown);
  while (goes_on && pause(options.stop, kInterval)) {
    const auto found = holder(client, name, options);
    if (!found.ok()) {
      if (!may_pass(found.failure())) return found.failure();
      pause(options.stop, found.failure().retry_after);
    } else if (*found != *shown) {
      *shown = *found;
      goes_on = visit(*shown);
    }
  }
  return std::nullopt;
}

}  // namespace kv::client
