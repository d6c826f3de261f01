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

// As stored: kv.v1.Bucket.whole.
constexpr std::uint32_t kProposedSinglePartition = 1;
constexpr std::uint32_t kMadeSinglePartition = 2;
constexpr char kNoOther[] = "all keys in one partition";

// Older nodes overlook a policy that they do not know, and would make the name anew: as a Redis database whose numbers repeat. So a
// strict bucket is stored as what they leave alone: a proposal of policy lww with one of these as its merge function.
constexpr char kProposedStrict[] = "strict keys, proposed";
constexpr char kMadeStrict[] = "strict keys";

std::string key_of(std::string_view name) {
  return storage::storage_key({PolicyKind::kSiblings, "catalog"}, name);
}

bool is_expiring_map(const v1::Bucket& bucket) {
  return find_policy(bucket.policy()) == PolicyKind::kMap && bucket.ttl_ms() > 0;
}

BucketLayout stored_layout(const v1::Bucket& bucket) {
  if (bucket.slots()) return BucketLayout::kSlots;
  return bucket.whole() != 0 ? BucketLayout::kSingle : BucketLayout::kHashed;
}

BucketLayout requested_layout(const v1::Bucket& request, PolicyKind policy) {
  if (request.slots()) return BucketLayout::kSlots;
  return policy != PolicyKind::kRedis || request.spread() ? BucketLayout::kHashed
                                                          : BucketLayout::kSingle;
}

bool names_layout(const v1::Bucket& request) { return request.spread() || request.slots(); }

struct Definition {
  storage::Bucket bucket;
  bool proposed = false;  // not made yet, if ever
};

std::optional<Definition> decode(const Version& version) {
  v1::Bucket bucket;
  if (!version.value.has_value() || !bucket.ParseFromString(*version.value)) return std::nullopt;
  const auto policy = find_policy(bucket.policy());
  if (!policy.has_value()) return std::nullopt;
  Definition found{{*policy, bucket.name(), static_cast<std::int64_t>(bucket.ttl_ms()),
                    bucket.merge(), bucket.n(), stored_layout(bucket)},
                   bucket.proposed()};
  found.bucket.rejects_counters = bucket.has_lasting_counters() && !bucket.lasting_counters();
  const bool is_strict = *policy == PolicyKind::kLww && !bucket.merge().empty();
  if (!found.bucket.is_single_partition() && !is_strict) return found;
  if (is_strict) found.bucket.policy = PolicyKind::kStrict;
  found.bucket.merge.clear();
  found.proposed =
      is_strict ? bucket.merge() != kMadeStrict : bucket.whole() == kProposedSinglePartition;
  return found;
}

std::string encode(const storage::Bucket& bucket, bool proposed) {
  v1::Bucket out = to_proto(bucket);
  const bool is_strict = bucket.policy == PolicyKind::kStrict;
  out.set_proposed(proposed || bucket.is_single_partition() || is_strict);
  if (is_strict) {
    out.set_policy(std::string(policy(PolicyKind::kLww).name()));
    out.set_merge(proposed ? kProposedStrict : kMadeStrict);
  }
  if (bucket.is_single_partition()) {
    out.set_whole(proposed ? kProposedSinglePartition : kMadeSinglePartition);
    out.set_merge(kNoOther);
  }
  return out.SerializeAsString();
}

bool is_drop_mark(const Version& version) {
  v1::Bucket bucket;
  return version.value.has_value() && bucket.ParseFromString(*version.value) && bucket.dropped();
}

bool has_drop_mark(const ReadItem& item) {
  return std::any_of(item.versions.begin(), item.versions.end(), is_drop_mark);
}

std::string drop_mark(const std::string& name) {
  v1::Bucket mark;
  mark.set_name(name);
  mark.set_dropped(true);
  return mark.SerializeAsString();
}

absl::Status no_such_bucket(const std::string& name) {
  return absl::NotFoundError(
      absl::StrCat("there is no bucket \"", name, "\"; `kv bucket ls` lists them"));
}

// The earliest of them, should disks that went back in time have brought several.
std::optional<storage::Bucket> definition_in(const ReadItem& item) {
  std::vector<Version> versions = item.versions;
  std::sort(versions.begin(), versions.end(), is_earlier);
  for (const Version& version : versions)
    if (auto found = decode(version); found.has_value() && !found->proposed) return found->bucket;
  return std::nullopt;
}

std::string in_words(const storage::Bucket& bucket) {
  return absl::StrCat(
      "a bucket \"", bucket.name, "\" of policy ", std::string(policy(bucket.policy).name()),
      bucket.ttl_ms > 0 ? absl::StrCat(" and a TTL of ", bucket.ttl_ms, " ms") : "",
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

absl::Status stands_in_the_way(const Definition& other) {
  if (!other.proposed)
    return absl::AlreadyExistsError(
        absl::StrCat("there is ", in_words(other.bucket), ", and a bucket never changes"));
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
  const absl::Status ttl = check_ttl(bucket.ttl_ms(), *policy);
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
  if (const absl::Status replicas = check_replicas(ring, bucket.n()); !replicas.ok())
    return absl::InvalidArgumentError(replicas.message());
  return storage::Bucket{*policy,
                         bucket.name(),
                         static_cast<std::int64_t>(bucket.ttl_ms()),
                         bucket.merge(),
                         bucket.n() == ring.n() ? 0 : bucket.n(),
                         requested_layout(bucket, *policy),
                         is_expiring_map(bucket) && !bucket.lasting_counters()};
}

bool is_ok(const ClientReadReply& reply) { return reply.code == absl::StatusCode::kOk; }
bool is_ok(const WriteResult& result) { return result.outcome == Outcome::kApplied; }
bool has_code(const v1::Failure& failure, absl::StatusCode code) {
  return failure.code() == static_cast<int>(code);
}

std::optional<storage::Bucket> definition_in(const ClientReadReply& reply) {
  return is_ok(reply) ? definition_in(reply.items.at(0)) : std::nullopt;
}

// A definition or proposal that differs from `bucket`.
std::optional<Definition> rival_in(const ReadItem& item, const storage::Bucket& bucket) {
  for (const Version& version : item.versions)
    if (auto other = decode(version); other.has_value() && other->bucket != bucket) return other;
  return std::nullopt;
}

bool has_definition_or_proposal(const ReadItem& item) {
  return std::any_of(item.versions.begin(), item.versions.end(),
                     [](const Version& version) { return decode(version).has_value(); });
}

template <typename Request>
Task<ClientReadReply> read_from(Shard& shard, Request request) {
  return Task<ClientReadReply>([&shard, request](const auto& done) {
    if (shard.submit(request, done)) return;
    ClientReadReply rejected;
    rejected.code = queue_full().code();
    rejected.message = std::string(queue_full().message());
    done(std::move(rejected));
  });
}

// For Task::start(): hands its result to a callback of the public interface.
template <typename T>
auto unpacked_for(std::function<void(const T&, const v1::Failure&)> done) {
  return [done = std::move(done)](const ValueOrFailure<T>& result) {
    done(result.value, result.failure);
  };
}

}  // namespace

v1::Bucket to_proto(const storage::Bucket& bucket) {
  v1::Bucket out;
  out.set_name(bucket.name);
  out.set_policy(std::string(policy(bucket.policy).name()));
  out.set_ttl_ms(static_cast<std::uint64_t>(bucket.ttl_ms));
  out.set_merge(bucket.merge);
  out.set_n(bucket.n);
  out.set_spread(bucket.policy == PolicyKind::kRedis && bucket.layout == BucketLayout::kHashed);
  out.set_slots(bucket.layout == BucketLayout::kSlots);
  if (is_expiring_map(out)) out.set_lasting_counters(!bucket.rejects_counters);
  return out;
}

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
    const ClientReadReply own = co_await read(name, Level::kOne, deadline);
    if (is_ok(own) && !has_drop_mark(own.items.at(0))) {
      const auto made = definition_in(own);
      const Known found{made.value_or(*database), changes, !made.has_value()};
      remember(found);
      co_return {found.bucket};
    }
  }
  if (before.has_value()) {
    // Most changes are of other buckets, which this node's own copy tells without asking others.
    const ClientReadReply here = co_await read(name, Level::kOne, deadline);
    if (definition_in(here) == before->bucket) {
      remember({before->bucket, changes});
      co_return {before->bucket};
    }
  }
  const absl::Status named = check_bucket_name(name);
  if (!named.ok()) co_return {.failure = not_applied(named)};

  // Definitions never change, so one that is here need not be confirmed by another region.
  if (ring_.has_regions()) {
    const ClientReadReply near = co_await read(name, Level::kOne, deadline);
    const auto found = definition_in(near);
    if (found.has_value() && check_replicas(ring_, found->n).ok()) {
      remember({*found, changes});
      co_return {*found};
    }
  }

  const ClientReadReply asked = co_await read(name, Level::kQuorum, deadline);
  if (is_ok(asked)) {
    const auto bucket = definition_in(asked);
    const absl::Status usable =
        bucket.has_value() ? check_replicas(ring_, bucket->n) : no_such_bucket(name);
    if (!usable.ok()) co_return {.failure = not_applied(usable)};
    remember({*bucket, changes});
    co_return {*bucket};
  }

  // On the small side of a partition this node's own copy has to do.
  const ClientReadReply here = co_await read(name, Level::kOne, deadline);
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
  if (wanted->layout == BucketLayout::kSlots && ring_.format() < kSlotsFormat)
    return absl::FailedPreconditionError(absl::StrCat(
        "a database with hash slots needs disk format ", kSlotsFormat,
        ", and the cluster has format ", ring_.format(),
        ". A new cluster gets it once all nodes run, and an older one by `kv cluster upgrade`"));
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
  const ClientReadReply seen = co_await read(bucket->name, Level::kQuorum, deadline);
  if (!is_ok(seen)) co_return made;
  // If the rival has withdrawn its proposal too, the same database is proposed again.
  const std::optional<Definition> rival = rival_in(seen.items.at(0), *bucket);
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
      co_await write(bucket.name, encode(bucket, true), std::nullopt, deadline);
  if (!is_ok(proposed)) co_return {.failure = to_failure(proposed, "")};

  const ClientReadReply seen = co_await read(bucket.name, Level::kQuorum, deadline);
  if (!is_ok(seen)) co_return {.failure = to_failure(seen)};
  const ReadItem& item = seen.items.at(0);
  const std::optional<Definition> rival = rival_in(item, bucket);
  if (rival.has_value()) {
    co_await withdraw(bucket.name, proposed.dot, deadline);
    co_return {.failure = not_applied(stands_in_the_way(*rival))};
  }

  const std::uint64_t changes = catalog_changes();
  const WriteResult defined =
      co_await write(bucket.name, encode(bucket, false), item.token, deadline);
  if (!is_ok(defined)) co_return {.failure = to_failure(defined, "")};
  remember({bucket, changes});
  co_return {bucket};
}

void Buckets::drop(const std::string& name, Instant deadline, DropDone done) const {
  absl::Status named = check_bucket_name(name);
  if (name == storage::default_bucket().name)
    named = absl::InvalidArgumentError(
        absl::StrCat("the bucket \"", name, "\" is always there and cannot be dropped"));
  if (declared(name).has_value())
    named = absl::FailedPreconditionError(
        absl::StrCat("the configuration declares \"", name,
                     "\": remove it from redis_databases on every node before you drop it"));
  if (!named.ok()) return done({}, not_applied(named));
  mark_dropped(name, deadline).start(unpacked_for(std::move(done)));
}

Task<ValueOrFailure<v1::DropBucketResponse>> Buckets::mark_dropped(std::string name,
                                                                   Instant deadline) const {
  const ClientReadReply seen = co_await read(name, Level::kQuorum, deadline);
  if (!is_ok(seen)) co_return {.failure = to_failure(seen)};
  const ReadItem& item = seen.items.at(0);
  if (has_definition_or_proposal(item)) {
    // First, so that a later bucket of that name cannot inherit it.
    const v1::Failure kept = co_await remove_limit(name, deadline);
    if (kept.code() != 0) co_return {.failure = kept};
    const WriteResult marked = co_await write(name, drop_mark(name), item.token, deadline);
    if (!is_ok(marked)) co_return {.failure = to_failure(marked, "")};
  } else if (!has_drop_mark(item)) {
    co_return {.failure = not_applied(no_such_bucket(name))};
  }
  const absl::Status is_free = co_await free_name(name, deadline);
  v1::DropBucketResponse dropped;
  dropped.set_name_is_free(is_free.ok());
  dropped.set_waiting(std::string(is_free.message()));
  co_return {dropped};
}

Task<absl::Status> Buckets::free_name(std::string name, Instant deadline) const {
  const ClientReadReply seen = co_await read(name, Level::kQuorum, deadline);
  if (!is_ok(seen)) co_return absl::Status(seen.code, seen.message);
  const ReadItem& item = seen.items.at(0);
  if (!has_drop_mark(item)) co_return absl::OkStatus();
  const WriteResult marked =
      co_await write(name, drop_mark(name), item.token, deadline, Level::kAll);
  if (!is_ok(marked))
    co_return absl::Status(
        marked.code,
        absl::StrCat("a bucket \"", name,
                     "\" was dropped, and its name is free once every node has confirmed; now ",
                     absl::StripSuffix(marked.message, "; not applied")));
  // Should this fail, the next who wants the name does it all again.
  co_await withdraw(name, marked.dot, deadline);
  co_return absl::OkStatus();
}

void Buckets::list(Instant deadline, BucketsDone done, Level level) const {
  read_all(level, deadline).start(unpacked_for(std::move(done)));
}

Task<ValueOrFailure<std::vector<storage::Bucket>>> Buckets::read_all(Level level,
                                                                     Instant deadline) const {
  std::vector<storage::Bucket> all(1, storage::default_bucket());
  const std::string end = storage::prefix_end(key_of(""));
  for (std::string from = key_of("");;) {
    const ClientReadReply page = co_await scan(from, end, level, deadline);
    if (!is_ok(page)) co_return {.failure = to_failure(page)};
    for (const ReadItem& item : page.items)
      if (auto bucket = definition_in(item); bucket.has_value()) all.push_back(*bucket);
    if (!page.more) break;
    from = storage::next_key(page.last);
  }
  for (storage::Bucket& database : declared())
    if (std::ranges::count(all, database.name, &storage::Bucket::name) == 0)
      all.push_back(std::move(database));
  std::sort(all.begin(), all.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
  co_return {std::move(all)};
}

Task<ClientReadReply> Buckets::read(const std::string& name, Level level, Instant deadline) const {
  return read_from(shards_.of(ring_.catalog()),
                   ClientGet{0, ring_.catalog(), key_of(name), level, deadline});
}

Task<ClientReadReply> Buckets::scan(std::string from, std::string end, Level level,
                                    Instant deadline) const {
  return read_from(shards_.of(ring_.catalog()),
                   ClientScan{0, ring_.catalog(), std::move(from), std::move(end),
                              static_cast<std::uint32_t>(kMaxScanPageItems),
                              static_cast<std::uint32_t>(kMaxScanPageBytes), level, deadline});
}

Task<WriteResult> Buckets::write(const std::string& name, std::optional<std::string> value,
                                 std::optional<Token> token, Instant deadline, Level level) const {
  return write_key(key_of(name), std::move(value), std::move(token), deadline, level);
}

Task<WriteResult> Buckets::write_key(std::string storage_key, std::optional<std::string> value,
                                     std::optional<Token> token, Instant deadline,
                                     Level level) const {
  const ClientWrite request{{.key = std::move(storage_key),
                             .value = std::move(value),
                             .token = std::move(token),
                             .level = level,
                             .durability = Durability::kDisk},
                            0,
                            ring_.catalog(),
                            deadline};
  return Task<WriteResult>([this, request](const auto& done) {
    const auto answer = [done](const ClientWriteReply& reply) { done(reply.result); };
    if (shards_.of(ring_.catalog()).submit(request, answer)) return;
    WriteResult rejected;
    rejected.code = queue_full().code();
    rejected.message = std::string(queue_full().message());
    done(std::move(rejected));
  });
}

// Deletes the version that this node has written, and no other.
Task<WriteResult> Buckets::withdraw(const std::string& name, Dot own, Instant deadline) const {
  return write(name, std::nullopt, Token{Clock{own}, Hlc{}}, deadline);
}

}  // namespace kv
