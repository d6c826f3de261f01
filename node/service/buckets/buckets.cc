#include "node/service/buckets/buckets.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "node/base/limits.h"
#include "node/coordinator/validate.h"
#include "node/service/convert.h"

namespace kv {
namespace {

constexpr std::int64_t kMomentMs = 100;
constexpr std::size_t kMaxSeparatorBytes = 8;

BucketLayout requested_layout(const v1::Bucket& request, PolicyKind policy) {
  if (request.slots()) return BucketLayout::kSlots;
  return policy != PolicyKind::kRedis || request.spread() ? BucketLayout::kHashed
                                                          : BucketLayout::kSingle;
}

bool names_layout(const v1::Bucket& request) { return request.spread() || request.slots(); }

std::string in_words(const storage::Bucket& bucket) {
  return absl::StrCat(
      "a bucket \"", bucket.name, "\" of policy ", std::string(policy(bucket.policy).name()),
      bucket.ttl_ms > 0 ? absl::StrCat(" and a TTL of ", bucket.ttl_ms, " ms") : "",
      bucket.separator.empty() ? ""
                               : absl::StrCat(" with the separator \"", bucket.separator, "\""),
      bucket.n > 0 ? absl::StrCat(" and ", bucket.n, " replicas") : "",
      bucket.policy != PolicyKind::kMap || bucket.ttl_ms == 0 ? ""
      : bucket.rejects_counters                               ? " that rejects counters"
                                                              : " with lasting counters",
      bucket.policy != PolicyKind::kRedis     ? ""
      : bucket.is_single_partition()          ? " with all keys in one partition"
      : bucket.layout == BucketLayout::kSlots ? " with hash slots"
                                              : " that is sharded over all partitions",
      bucket.merge.empty()
          ? ""
          : absl::StrCat(" with a merge function of ", bucket.merge.size(), " bytes"));
}

absl::Status stands_in_the_way(const BucketDefinition& other) {
  if (!other.proposed)
    return absl::AlreadyExistsError(
        absl::StrCat("there is ", in_words(other.bucket),
                     ", and a bucket never changes, except by `kv bucket set`"));
  return absl::AbortedError(absl::StrCat(
      in_words(other.bucket),
      " is being made at the same time, or was left half made; try again, or make that one, or "
      "take another name"));
}

absl::Status needs_upgrade(const storage::Bucket& wanted, const std::string& older_node) {
  return absl::FailedPreconditionError(
      absl::StrCat(older_node, " runs an older version, which does not know policy ",
                   std::string(policy(wanted.policy).name()), ": upgrade all nodes first"));
}

// A request for a database or a map need not say of which kind.
bool is_wanted(const storage::Bucket& wanted, const v1::Bucket& request,
               const storage::Bucket& found) {
  storage::Bucket either = wanted;
  if (!names_layout(request)) either.layout = found.layout;
  if (!request.lasting_counters()) either.rejects_counters = found.rejects_counters;
  // A program that creates its bucket at each start must go on working after a change of the TTL.
  if (found.created_ttl_ms == wanted.ttl_ms) either.ttl_ms = found.ttl_ms;
  either.created_ttl_ms = found.created_ttl_ms;
  return found == either;
}

absl::Status check_replicas(const Ring& ring, std::uint32_t n) {
  if (n == 0 || ring.offers(n)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("a bucket of ", n, " replicas; in this cluster a bucket has ",
                   absl::StrJoin(ring.offered(), " or "), ": list ", n,
                   " under bucket_replicas in the configuration of every node"));
}

absl::StatusOr<storage::Bucket> checked(const Ring& ring, const v1::Bucket& bucket) {
  const absl::Status name = check_bucket_name(bucket.name());
  if (!name.ok()) return name;
  const auto policy = find_policy(bucket.policy());
  if (!policy.has_value())
    return absl::InvalidArgumentError(absl::StrCat("there is no policy \"", bucket.policy(),
                                                   "\"; it is one of ",
                                                   absl::StrJoin(policies_that(), ", ")));
  const absl::Status ttl = check_ttl(std::max(bucket.ttl_ms(), bucket.created_ttl_ms()), *policy);
  if (!ttl.ok()) return ttl;
  if (*policy != PolicyKind::kCustom && (!bucket.merge().empty() || !bucket.samples().empty()))
    return absl::InvalidArgumentError("a merge function and samples go with policy custom only");
  if (*policy != PolicyKind::kRedis && bucket.spread())
    return absl::InvalidArgumentError(
        "only a bucket of policy redis can be sharded or not; all others are always sharded");
  if (bucket.slots() && *policy != PolicyKind::kRedis)
    return absl::InvalidArgumentError("only a bucket of policy redis can have hash slots");
  if (bucket.slots() && bucket.spread())
    return absl::InvalidArgumentError("a database is either sharded or has hash slots; choose one");
  if (bucket.lasting_counters() && !is_expiring_map(bucket))
    return absl::InvalidArgumentError("lasting counters go with policy map and a TTL only");
  if (bucket.separator().size() > kMaxSeparatorBytes ||
      bucket.separator().find('\0') != std::string::npos)
    return absl::InvalidArgumentError(
        absl::StrCat("a separator has 1 to ", kMaxSeparatorBytes, " bytes, and no zero byte"));
  if (!bucket.separator().empty() && *policy == PolicyKind::kRedis)
    return absl::InvalidArgumentError(
        "a Redis database has no separator; hash tags keep its keys together");
  if (const absl::Status replicas = check_replicas(ring, bucket.n()); !replicas.ok())
    return absl::InvalidArgumentError(replicas.message());
  return storage::Bucket{*policy,
                         bucket.name(),
                         static_cast<std::int64_t>(bucket.ttl_ms()),
                         bucket.merge(),
                         bucket.n() == ring.n() ? 0 : bucket.n(),
                         requested_layout(bucket, *policy),
                         is_expiring_map(bucket) && !bucket.lasting_counters(),
                         bucket.separator()};
}

bool has_code(const v1::Failure& failure, absl::StatusCode code) {
  return failure.code() == static_cast<int>(code);
}

std::optional<storage::Bucket> definition_in(const ClientReadReply& reply) {
  return is_ok(reply) ? CatalogEntry(reply.items.at(0)).bucket() : std::nullopt;
}

absl::Status being_deleted(const std::string& name) {
  return absl::UnavailableError(
      absl::StrCat("a bucket \"", name,
                   "\" was dropped, and its name is free once every node has confirmed and its "
                   "keys are deleted; `kv bucket drop ",
                   name, "` shows what it waits for"));
}

absl::Status check_ttl_change(const storage::Bucket& bucket, std::uint64_t ttl_ms) {
  if (ttl_ms == 0 && bucket.ttl_ms > 0 && policy(bucket.policy).takes_numbers())
    return absl::InvalidArgumentError(
        absl::StrCat("a bucket of policy ", std::string(policy(bucket.policy).name()),
                     " cannot lose its TTL, because writes must keep finding their key's window; "
                     "set a long TTL instead"));
  // Redis clients could no longer select a strict database with a TTL.
  return check_ttl(ttl_ms, is_redis_database(bucket) ? PolicyKind::kRedis : bucket.policy);
}

// For Task::start(): hands its result to a callback of the public interface.
template <typename T>
auto unpacked_for(std::function<void(const T&, const v1::Failure&)> done) {
  return [done = std::move(done)](const ValueOrFailure<T>& result) {
    done(result.value, result.failure);
  };
}

}  // namespace

std::uint64_t Buckets::catalog_changes() const {
  return shards_.of(ring_.catalog()).catalog_changes();
}

std::optional<Buckets::Known> Buckets::known(const std::string& name) const {
  const ReaderLock lock(mutex_);
  const auto it = known_.find(name);
  return it == known_.end() ? std::nullopt : std::optional(it->second);
}

void Buckets::remember(const Known& found) const {
  const WriterLock lock(mutex_);
  known_.insert_or_assign(found.bucket.name, found);
}

void Buckets::declare(const std::vector<std::string>& names) const {
  const WriterLock lock(mutex_);
  for (const std::string& name : names) {
    storage::Bucket database{PolicyKind::kRedis, name};
    database.layout = BucketLayout::kSingle;
    declared_.push_back(std::move(database));
  }
}

void Buckets::declare_slots(const std::vector<std::string>& names) const {
  const WriterLock lock(mutex_);
  with_slots_ = names;
}

bool Buckets::is_declared_with_slots(const std::string& name) const {
  const ReaderLock lock(mutex_);
  return std::ranges::find(with_slots_, name) != with_slots_.end();
}

// Beside an older node a database is created sharded, so nothing can be assumed.
std::vector<storage::Bucket> Buckets::declared() const {
  std::vector<storage::Bucket> all;
  {
    const ReaderLock lock(mutex_);
    all = declared_;
  }
  if (!all.empty() && !may_be_single_partition()) all.clear();
  return all;
}

std::optional<storage::Bucket> Buckets::declared(const std::string& name) const {
  const std::vector<storage::Bucket> all = declared();
  const auto found = std::ranges::find(all, name, &storage::Bucket::name);
  return found == all.end() ? std::nullopt : std::optional(*found);
}

// Every request comes here, so a known bucket is answered without a task, which would allocate.
void Buckets::find(const std::string& name, Instant deadline, BucketDone done) const {
  if (name.empty() || name == storage::default_bucket().name)
    return done(storage::default_bucket(), {});
  const std::uint64_t changes = catalog_changes();
  const std::optional<Known> before = known(name);
  if (before.has_value() && before->changes == changes) return done(before->bucket, {});
  read_definition(name, before, changes, deadline).start(unpacked_for(std::move(done)));
}

Task<Buckets::BucketResult> Buckets::look_up(const std::string& name, Instant deadline) const {
  return Task<BucketResult>([this, name, deadline](const auto& done) {
    find(name, deadline, [done](const storage::Bucket& bucket, const v1::Failure& failure) {
      done({bucket, failure});
    });
  });
}

Task<Buckets::BucketResult> Buckets::read_definition(std::string name, std::optional<Known> before,
                                                     std::uint64_t changes,
                                                     Instant deadline) const {
  if (const auto database = declared(name); database.has_value()) {
    const ClientReadReply own = co_await catalog_.read(name, Level::kOne, deadline);
    if (is_ok(own) && !CatalogEntry(own.items.at(0)).has_drop_mark()) {
      const auto made = definition_in(own);
      const Known found{made.value_or(*database), changes, !made.has_value()};
      remember(found);
      co_return {found.bucket};
    }
  }
  if (before.has_value()) {
    // Most changes are of other buckets, which this node's own copy tells without asking others.
    const ClientReadReply here = co_await catalog_.read(name, Level::kOne, deadline);
    if (definition_in(here) == before->bucket) {
      remember({before->bucket, changes});
      co_return {before->bucket};
    }
  }
  const absl::Status named = check_bucket_name(name);
  if (!named.ok()) co_return {.failure = not_applied(named)};

  // Only the TTL of a definition changes, so one that is here need not be confirmed by another region.
  if (ring_.has_regions()) {
    const ClientReadReply near = co_await catalog_.read(name, Level::kOne, deadline);
    const auto found = definition_in(near);
    if (found.has_value() && check_replicas(ring_, found->n).ok()) {
      remember({*found, changes});
      co_return {*found};
    }
  }

  const ClientReadReply asked = co_await catalog_.read(name, Level::kQuorum, deadline);
  if (is_ok(asked)) {
    const auto bucket = definition_in(asked);
    const absl::Status usable =
        bucket.has_value() ? check_replicas(ring_, bucket->n) : no_such_bucket(name);
    if (!usable.ok()) co_return {.failure = not_applied(usable)};
    remember({*bucket, changes});
    co_return {*bucket};
  }

  // On the small side of a partition this node's own copy has to do.
  const ClientReadReply here = co_await catalog_.read(name, Level::kOne, deadline);
  const auto own = definition_in(here);
  if (own.has_value() && check_replicas(ring_, own->n).ok()) co_return {*own};
  const absl::Status why(asked.code, absl::StrCat("bucket \"", name, "\": ", asked.message));
  co_return {.failure = not_applied(why)};
}

absl::StatusOr<storage::Bucket> Buckets::preview(const v1::Bucket& bucket) const {
  auto wanted = checked(ring_, bucket);
  if (!wanted.ok()) return wanted;
  const std::string older = wanted->policy == PolicyKind::kRedis    ? older_node_(Novelty::kRedis)
                            : wanted->policy == PolicyKind::kStrict ? older_node_(Novelty::kStrict)
                                                                    : std::string();
  if (!older.empty()) return needs_upgrade(*wanted, older);
  if (wanted->is_single_partition() && is_declared_with_slots(wanted->name))
    wanted->layout = BucketLayout::kSlots;
  // An older node would take it for a sharded database, and look for its keys in other partitions.
  absl::Status format;
  if (wanted->layout == BucketLayout::kSlots)
    format = check_format(ring_, kSlotsFormat, "a database with hash slots");
  if (!wanted->separator.empty())
    format = check_format(ring_, kKeyGroupsFormat, "a bucket with a separator");
  // An older node would make the numbers last.
  if (wanted->ttl_ms > 0 && policy(wanted->policy).takes_numbers())
    format = check_format(ring_, kKeyGroupsFormat, "a TTL under the policies counter, max and min");
  if (!format.ok()) return format;
  if (bucket.has_created_ttl_ms() && ring_.format() >= kKeyGroupsFormat)
    wanted->created_ttl_ms = bucket.created_ttl_ms();
  if (wanted->is_single_partition() && !may_be_single_partition())
    wanted->layout = BucketLayout::kHashed;
  // An older node would store counters all the same, and a backup of them could not be restored.
  if (wanted->rejects_counters && !older_node_(Novelty::kRejectedCounters).empty())
    wanted->rejects_counters = false;
  return wanted;
}

void Buckets::create(const v1::Bucket& bucket, Instant deadline, BucketDone done) const {
  find_or_make(bucket, deadline).start(unpacked_for(std::move(done)));
}

Task<Buckets::BucketResult> Buckets::find_or_make(v1::Bucket request, Instant deadline) const {
  const auto wanted = checked(ring_, request);
  if (!wanted.ok()) co_return {.failure = not_applied(wanted.status())};
  const BucketResult found = co_await look_up(wanted->name, deadline);
  if (found.failure.code() == 0 && !is_wanted(*wanted, request, found.value))
    co_return {.failure = not_applied(stands_in_the_way({found.value}))};
  if (const auto now = known(wanted->name);
      found.failure.code() == 0 && now.has_value() && now->is_only_declared && !request.dry_run())
    co_return co_await make_or_join(found.value, deadline);
  if (!has_code(found.failure, absl::StatusCode::kNotFound)) co_return found;

  auto bucket = preview(request);
  if (!bucket.ok()) co_return {.failure = not_applied(bucket.status())};
  if (bucket->policy == PolicyKind::kCustom) {
    const absl::Status lawful = co_await check_merge_function(request);
    if (!lawful.ok()) co_return {.failure = not_applied(lawful)};
  }
  if (request.dry_run()) co_return {*bucket};
  const BucketResult made = co_await make_or_join(*bucket, deadline);
  if (bucket->policy != PolicyKind::kRedis || names_layout(request)) co_return made;

  // A database with another layout will do, if one is being made or was left half made.
  if (!has_code(made.failure, absl::StatusCode::kAborted)) co_return made;
  const ClientReadReply seen = co_await catalog_.read(bucket->name, Level::kQuorum, deadline);
  if (!is_ok(seen)) co_return made;
  // If the rival has withdrawn its proposal too, the same database is proposed again.
  const auto rival = CatalogEntry(seen.items.at(0)).rival_of(*bucket);
  if (rival.has_value() && rival->bucket.policy == PolicyKind::kRedis)
    bucket->layout = rival->bucket.layout;
  if (bucket->is_single_partition() && !may_be_single_partition()) co_return made;
  co_return co_await make_or_join(*bucket, deadline);
}

Task<absl::Status> Buckets::check_merge_function(const v1::Bucket& request) const {
  const std::vector<std::string> samples(request.samples().begin(), request.samples().end());
  return Task<absl::Status>([this, source = request.merge(), samples](const auto& done) {
    if (!merging_.submit([=] { done(Merging::check(source, samples)); })) done(queue_full());
  });
}

// Those who want the same bucket at the same time share one make().
Task<Buckets::BucketResult> Buckets::make_or_join(const storage::Bucket& bucket,
                                                  Instant deadline) const {
  return Task<BucketResult>([this, bucket, deadline](const auto& done) {
    MutexLock lock(making_mutex_);
    const auto [it, is_first] = making_.try_emplace(bucket.name, Making{bucket, deadline, {}});
    Making& making = it->second;
    // Of those that come together the first may have the latest deadline, by a moment.
    const bool shares = making.bucket == bucket && making.deadline <= after_ms(deadline, kMomentMs);
    if (shares) making.waiting.push_back(done);
    lock.unlock();
    if (!shares) return make(bucket, deadline).start(done);
    if (!is_first) return;
    make(bucket, deadline).start([this, name = bucket.name](const BucketResult& made) {
      MutexLock again(making_mutex_);
      const auto waiting = std::move(making_.extract(name).mapped().waiting);
      again.unlock();
      for (const auto& each : waiting) each(made);
    });
  });
}

Task<Buckets::BucketResult> Buckets::make(storage::Bucket bucket, Instant deadline) const {
  const absl::Status is_free = co_await free_name(bucket.name, deadline);
  if (!is_free.ok()) co_return {.failure = not_applied(is_free)};
  const WriteResult proposed =
      co_await catalog_.write(bucket.name, encode_definition(bucket, true), std::nullopt, deadline);
  if (!is_ok(proposed)) co_return {.failure = to_failure(proposed, "")};

  const ClientReadReply seen = co_await catalog_.read(bucket.name, Level::kQuorum, deadline);
  if (!is_ok(seen)) co_return {.failure = to_failure(seen)};
  const ReadItem& item = seen.items.at(0);
  const CatalogEntry entry(item);
  const auto rival = entry.rival_of(bucket);
  if (rival.has_value() || !entry.deletions().empty()) {
    co_await catalog_.withdraw(bucket.name, proposed.dot, deadline);
    co_return {.failure = not_applied(rival.has_value() ? stands_in_the_way(*rival)
                                                        : being_deleted(bucket.name))};
  }

  const std::uint64_t changes = catalog_changes();
  const WriteResult defined =
      co_await catalog_.write(bucket.name, encode_definition(bucket, false), item.token, deadline);
  if (!is_ok(defined)) co_return {.failure = to_failure(defined, "")};
  remember({bucket, changes});
  co_return {bucket};
}

absl::Status Buckets::check_droppable(const std::string& name) const {
  absl::Status named = check_bucket_name(name);
  if (name == storage::default_bucket().name)
    named = absl::InvalidArgumentError(
        absl::StrCat("the bucket \"", name, "\" is always there and cannot be dropped"));
  if (declared(name).has_value())
    named = absl::FailedPreconditionError(
        absl::StrCat("the configuration declares \"", name,
                     "\": remove it from redis_databases on every node before you drop it"));
  return named;
}

void Buckets::drop(const std::string& name, Instant deadline, DropDone done) const {
  if (const absl::Status named = check_droppable(name); !named.ok())
    return done({}, not_applied(named));
  mark_dropped(name, deadline).start(unpacked_for(std::move(done)));
}

Task<ValueOrFailure<v1::DropBucketResponse>> Buckets::mark_dropped(std::string name,
                                                                   Instant deadline) const {
  const ClientReadReply seen = co_await catalog_.read(name, Level::kQuorum, deadline);
  if (!is_ok(seen)) co_return {.failure = to_failure(seen)};
  const ReadItem& item = seen.items.at(0);
  const CatalogEntry entry(item);
  if (entry.has_definition_or_proposal() && entry.deletions().empty()) {
    // First, so that a later bucket of that name cannot inherit it.
    const v1::Failure kept = co_await remove_limit(name, deadline);
    if (kept.code() != 0) co_return {.failure = kept};
    const WriteResult marked =
        co_await catalog_.write(name, encode_drop_mark(name), item.token, deadline);
    if (!is_ok(marked)) co_return {.failure = to_failure(marked, "")};
  } else if (!entry.has_drop_mark()) {
    co_return {.failure = not_applied(no_such_bucket(name))};
  }
  const absl::Status is_free = co_await free_name(name, deadline);
  v1::DropBucketResponse dropped;
  dropped.set_name_is_free(is_free.ok());
  dropped.set_waiting(std::string(is_free.message()));
  co_return {dropped};
}

Task<absl::Status> Buckets::free_name(std::string name, Instant deadline) const {
  const ClientReadReply seen = co_await catalog_.read(name, Level::kQuorum, deadline);
  if (!is_ok(seen)) co_return absl::Status(seen.code, seen.message);
  const ReadItem& item = seen.items.at(0);
  const CatalogEntry entry(item);
  if (!entry.deletions().empty()) co_return being_deleted(name);
  if (!entry.has_drop_mark()) co_return absl::OkStatus();
  const WriteResult marked =
      co_await catalog_.write(name, encode_drop_mark(name), item.token, deadline, Level::kAll);
  if (!is_ok(marked))
    co_return absl::Status(
        marked.code,
        absl::StrCat("a bucket \"", name,
                     "\" was dropped, and its name is free once every node has confirmed; now ",
                     absl::StripSuffix(marked.message, "; not applied")));
  // Should this fail, the next who wants the name does it all again.
  co_await catalog_.withdraw(name, marked.dot, deadline);
  co_return absl::OkStatus();
}

// With all nodes up, each has the new TTL when this returns.
Task<ValueOrFailure<v1::Bucket>> Buckets::set_ttl(v1::SetBucketTtlRequest request,
                                                  Instant deadline) const {
  const std::string& name = request.name();
  absl::Status valid = check_bucket_name(name);
  if (name == storage::default_bucket().name)
    valid =
        absl::InvalidArgumentError("the bucket \"default\" cannot have a TTL; create one that has");
  valid.Update(check_format(ring_, kKeyGroupsFormat, "a change of a bucket's TTL"));
  if (!valid.ok()) co_return {.failure = not_applied(valid)};
  const ClientReadReply seen = co_await catalog_.read(name, Level::kQuorum, deadline);
  if (!is_ok(seen)) co_return {.failure = to_failure(seen)};
  const CatalogEntry entry(seen.items.at(0));
  valid = entry.bucket().has_value() ? check_ttl_change(*entry.bucket(), request.ttl_ms())
                                     : no_such_bucket(name);
  if (!valid.ok()) co_return {.failure = not_applied(valid)};

  storage::Bucket bucket = *entry.bucket();
  bucket.created_ttl_ms = bucket.created_ttl_ms.value_or(bucket.ttl_ms);
  bucket.ttl_ms = static_cast<std::int64_t>(request.ttl_ms());
  bucket.rejects_counters &= bucket.ttl_ms > 0;  // Once a map may hold counters, it always may.
  const std::string change = encode_ttl_change(entry.id(), bucket);
  Token replaced{entry.ttl_changes(), seen.items.at(0).token.hlc};
  const WriteResult written = co_await catalog_.write(name, change, replaced, deadline);
  if (!is_ok(written)) co_return {.failure = to_failure(written, "")};
  replaced.context.add(written.dot);
  co_await catalog_.write(name, change, replaced, deadline, Level::kAll);
  co_return {to_proto(bucket)};
}

void Buckets::list(Instant deadline, BucketsDone done, Level level) const {
  catalog_.read_all(level, deadline)
      .start(
          [this, done = std::move(done)](const ValueOrFailure<std::vector<CatalogEntry>>& entries) {
            if (entries.failure.code() != 0) return done({}, entries.failure);
            done(buckets_in(entries.value), {});
          });
}

std::vector<storage::Bucket> Buckets::buckets_in(const std::vector<CatalogEntry>& entries) const {
  std::vector<storage::Bucket> all(1, storage::default_bucket());
  for (const CatalogEntry& entry : entries)
    if (entry.bucket().has_value()) all.push_back(*entry.bucket());
  for (storage::Bucket& database : declared())
    if (std::ranges::count(all, database.name, &storage::Bucket::name) == 0)
      all.push_back(std::move(database));
  std::sort(all.begin(), all.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
  return all;
}

}  // namespace kv
