// Buckets of policy custom: to replicas they are siblings; here, where a request is coordinated, those are merged. A reader is
// shown all of them merged. A put without a token is merged with what is there, and supersedes that and nothing else, so that
// siblings become few and nothing is lost that is written at the same time. A put with a token supersedes what its reader has
// seen, as ever. Either put gives its own TTL to all that it stores.
#include <algorithm>

#include "node/base/limits.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/thread_cpu.h"
#include "node/service/convert.h"
#include "node/service/operations/operations.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// Of a get or a scan. The merged value lasts as long as any of its parts; 0: for ever.
template <typename Entry>
void merge(const Merging& merging, const storage::Bucket& bucket, Entry& entry) {
  auto shown =
      merging.show(bucket.name, bucket.merge, {entry.values().begin(), entry.values().end()});
  entry.mutable_values()->Assign(shown.begin(), shown.end());
  auto& times = *entry.mutable_expires_ms();
  if (shown.size() != 1 || times.empty()) return;
  const auto [first, last] = std::minmax_element(times.begin(), times.end());
  times[0] = *first == 0 ? 0 : *last;
  times.Truncate(1);
}

// A page ends early after so much merging, so that it holds no thread and owes no time for long.
constexpr std::int64_t kMostUsOfPage = 100'000;

// Asked when its turn has come: a burst of requests is admitted before any of them has paid.
v1::Failure check_time(const Bill& bill) { return bill == nullptr ? v1::Failure() : bill->check(); }

void charge_since(const Bill& bill, std::int64_t began_us) {
  if (bill != nullptr) bill->charge(thread_cpu_us() - began_us);
}

std::vector<std::string> values_of(const ReadItem& item) {
  std::vector<std::string> values;
  for (const Version& version : item.versions)
    if (version.value.has_value()) values.push_back(*version.value);
  return values;
}

// Its client has not read what was stored: with a token it would overwrite what others have put.
WriteDone without_token(WriteDone done) {
  return [done = std::move(done)](v1::WriteResponse response, v1::Failure failure) {
    response.clear_token();
    failure.clear_token();
    done(std::move(response), std::move(failure));
  };
}

}  // namespace

GetDone Operations::merged(const storage::Bucket& bucket, GetDone done, const Bill& bill) const {
  if (bucket.policy != PolicyKind::kCustom) return done;
  return [=, this, done = std::move(done)](v1::GetResponse response, v1::Failure failure) {
    if (response.values_size() < 2) return done(std::move(response), std::move(failure));
    const std::size_t bytes = response.ByteSizeLong();
    const auto work = [=, this, response = std::move(response)]() mutable {
      if (const v1::Failure owed = check_time(bill); owed.code() != 0) return done({}, owed);
      const std::int64_t began_us = thread_cpu_us();
      merge(merging_, bucket, response);
      charge_since(bill, began_us);
      done(std::move(response), {});
    };
    if (!merging_.submit(work, bytes)) done({}, not_applied(queue_full()));
  };
}

PageDone Operations::merged(const storage::Bucket& bucket, bool is_reverse, PageDone done,
                            const Bill& bill) const {
  if (bucket.policy != PolicyKind::kCustom) return done;
  return [=, this, done = std::move(done)](v1::ScanResponse page, std::string next,
                                           v1::Failure failure) {
    if (failure.code() != 0) return done(std::move(page), std::move(next), std::move(failure));
    const std::size_t bytes = page.ByteSizeLong();
    const auto work = [=, this, page = std::move(page), next = std::move(next)]() mutable {
      if (const v1::Failure owed = check_time(bill); owed.code() != 0) return done({}, "", owed);
      const std::int64_t began_us = thread_cpu_us();
      auto& entries = *page.mutable_entries();
      int count = 0;
      while (count < entries.size() && (count == 0 || thread_cpu_us() - began_us < kMostUsOfPage))
        merge(merging_, bucket, entries[count++]);
      if (count < entries.size()) {
        next = storage::storage_key(bucket, entries[is_reverse ? count - 1 : count].key());
        entries.DeleteSubrange(count, entries.size() - count);
      }
      if (bill != nullptr) bill->add_to_page(thread_cpu_us() - began_us);
      done(std::move(page), std::move(next), {});
    };
    if (!merging_.submit(work, bytes)) done({}, "", not_applied(queue_full()));
  };
}

void Operations::put_merged(const storage::Bucket& bucket, ClientWrite write,
                            std::optional<Session> session, WriteDone done,
                            const Bill& bill) const {
  // A backup has siblings that the function cannot merge, and results that it would not accept.
  if (write.is_restored && write.value->size() <= kMaxMergeValueBytes)
    return this->write(std::move(write), std::move(session), std::move(done));
  if (write.token.has_value() || write.condition == Condition::kAbsent)
    return write_merged(bucket, std::nullopt, std::move(write), std::move(session), done, bill);
  ClientGet get{0, write.partition, write.key, write.level, write.deadline};
  if (session.has_value()) get.session = write.session;
  Shard& shard = shards_.of(write.partition);
  const auto answer = [=, this, write = std::move(write),
                       session = std::move(session)](const ClientReadReply& reply) {
    if (reply.code != absl::StatusCode::kOk) return done({}, to_failure(reply));
    write_merged(bucket, reply.items.front(), write, session, done, bill);
  };
  if (!shard.submit(std::move(get), answer)) done({}, not_applied(queue_full()));
}

void Operations::write_merged(const storage::Bucket& bucket, const std::optional<ReadItem>& present,
                              ClientWrite write, std::optional<Session> session,
                              const WriteDone& done, const Bill& bill) const {
  std::size_t bytes = write.value->size();
  if (present.has_value())
    for (const Version& version : present->versions)
      bytes += version.value ? version.value->size() : 0;
  const auto work = [=, this, write = std::move(write), session = std::move(session)]() mutable {
    if (monotonic_now() >= write.deadline)
      return done({}, not_applied(absl::DeadlineExceededError(
                          "the deadline came before the value could be merged; not applied")));
    if (const v1::Failure owed = check_time(bill); owed.code() != 0) return done({}, owed);
    const std::int64_t began_us = thread_cpu_us();
    auto values = present.has_value() ? values_of(*present) : std::vector<std::string>{};
    const bool alone = values.empty();
    auto stored = merging_.put(bucket.name, bucket.merge, *write.value, std::move(values));
    charge_since(bill, began_us);
    if (!stored.ok()) return done({}, not_applied(stored.status()));
    if (!stored->has_value() || alone)
      return this->write(std::move(write), std::move(session), done);
    write.value = **std::move(stored);
    write.token = present->token;
    this->write(std::move(write), std::move(session), without_token(done));
  };
  if (!merging_.submit(work, bytes)) done({}, not_applied(queue_full()));
}

}  // namespace kv
