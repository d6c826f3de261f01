#include "node/service/buckets.h"

#include <algorithm>
#include <mutex>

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
constexpr std::uint32_t kProposedWhole = 1;
constexpr std::uint32_t kMadeWhole = 2;
constexpr char kNoOther[] = "all keys in one partition";

// Older nodes overlook a policy that they do not know, and would make the name anew: as a Redis database whose numbers repeat. So a
// strict bucket is stored as what they leave alone: a proposal of policy lww with one of these as its merge function.
constexpr char kProposedStrict[] = "strict keys, proposed";
constexpr char kMadeStrict[] = "strict keys";

std::string key_of(std::string_view name) {
  return storage::storage_key({PolicyKind::kSiblings, "catalog"}, name);
}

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
                    bucket.merge(), bucket.n(), bucket.whole() != 0},
                   bucket.proposed()};
  const bool is_strict = *policy == PolicyKind::kLww && !bucket.merge().empty();
  if (!found.bucket.is_whole && !is_strict) return found;
  if (is_strict) found.bucket.policy = PolicyKind::kStrict;
  found.bucket.merge.clear();
  found.proposed = is_strict ? bucket.merge() != kMadeStrict : bucket.whole() == kProposedWhole;
  return found;
}

std::string encode(const storage::Bucket& bucket, bool proposed) {
  v1::Bucket out = to_proto(bucket);
  const bool is_strict = bucket.policy == PolicyKind::kStrict;
  out.set_proposed(proposed || bucket.is_whole || is_strict);
  if (is_strict) {
    out.set_policy(std::string(policy(PolicyKind::kLww).name()));
    out.set_merge(proposed ? kProposedStrict : kMadeStrict);
  }
  if (bucket.is_whole) {
    out.set_whole(proposed ? kProposedWhole : kMadeWhole);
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
      bucket.policy != PolicyKind::kRedis ? ""
      : bucket.is_whole                   ? " with all keys in one partition"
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

// A request for a database need not say of which kind.
bool is_wanted(const storage::Bucket& wanted, const v1::Bucket& request,
               const storage::Bucket& found) {
  storage::Bucket either = wanted;
  if (!request.spread()) either.is_whole = found.is_whole;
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
  if (const absl::Status replicas = check_replicas(ring, bucket.n()); !replicas.ok())
    return absl::InvalidArgumentError(replicas.message());
  return storage::Bucket{*policy,
                         bucket.name(),
                         static_cast<std::int64_t>(bucket.ttl_ms()),
                         bucket.merge(),
                         bucket.n() == ring.n() ? 0 : bucket.n(),
                         *policy == PolicyKind::kRedis && !bucket.spread()};
}

bool is_ok(const ClientReadReply& reply) { return reply.code == absl::StatusCode::kOk; }

}  // namespace

v1::Bucket to_proto(const storage::Bucket& bucket) {
  v1::Bucket out;
  out.set_name(bucket.name);
  out.set_policy(std::string(policy(bucket.policy).name()));
  out.set_ttl_ms(static_cast<std::uint64_t>(bucket.ttl_ms));
  out.set_merge(bucket.merge);
  out.set_n(bucket.n);
  out.set_spread(bucket.policy == PolicyKind::kRedis && !bucket.is_whole);
  return out;
}

std::uint64_t Buckets::catalog_changes() const {
  return shards_.of(ring_.catalog()).catalog_changes();
}

std::optional<Buckets::Known> Buckets::known(const std::string& name) const {
  const std::shared_lock lock(mutex_);
  const auto it = known_.find(name);
  return it == known_.end() ? std::nullopt : std::optional(it->second);
}

void Buckets::remember(const Known& found) const {
  const std::unique_lock lock(mutex_);
  known_.insert_or_assign(found.bucket.name, found);
}

void Buckets::find(const std::string& name, Instant deadline, BucketDone done) const {
  if (name.empty() || name == storage::default_bucket().name)
    return done(storage::default_bucket(), {});
  const std::uint64_t changes = catalog_changes();
  const std::optional<Known> before = known(name);
  if (!before.has_value()) return ask(name, changes, deadline, std::move(done));
  if (before->changes == changes) return done(before->bucket, {});
  // Most changes are of other buckets, which this node's own copy tells without asking others.
  read(name, Level::kOne, deadline, [=, this](const ClientReadReply& here) {
    const auto own = is_ok(here) ? definition_in(here.items.at(0)) : std::nullopt;
    if (own != before->bucket) return ask(name, changes, deadline, done);
    remember({*own, changes});
    done(*own, {});
  });
}

void Buckets::ask(const std::string& name, std::uint64_t changes, Instant deadline,
                  BucketDone done) const {
  const absl::Status checked = check_bucket_name(name);
  if (!checked.ok()) return done({}, not_applied(checked));
  read(name, Level::kQuorum, deadline, [=, this](const ClientReadReply& asked) {
    const auto bucket = is_ok(asked) ? definition_in(asked.items.at(0)) : std::nullopt;
    if (bucket.has_value()) {
      const absl::Status held = check_replicas(ring_, bucket->n);
      if (!held.ok()) return done({}, not_applied(held));
      remember({*bucket, changes});
      return done(*bucket, {});
    }
    if (is_ok(asked)) return done({}, not_applied(no_such_bucket(name)));
    // On the small side of a partition this node's own copy has to do.
    read(name, Level::kOne, deadline, [=, this](const ClientReadReply& here) {
      const auto own = is_ok(here) ? definition_in(here.items.at(0)) : std::nullopt;
      if (own.has_value() && check_replicas(ring_, own->n).ok()) return done(*own, {});
      done({}, not_applied(absl::Status(asked.code,
                                        absl::StrCat("bucket \"", name, "\": ", asked.message))));
    });
  });
}

absl::StatusOr<storage::Bucket> Buckets::preview(const v1::Bucket& bucket) const {
  auto wanted = checked(ring_, bucket);
  if (!wanted.ok()) return wanted;
  const std::string older = wanted->policy == PolicyKind::kRedis    ? older_node_(Novelty::kRedis)
                            : wanted->policy == PolicyKind::kStrict ? older_node_(Novelty::kStrict)
                                                                    : std::string();
  if (!older.empty()) return needs_upgrade(*wanted, older);
  if (wanted->is_whole && !may_be_whole()) wanted->is_whole = false;
  return wanted;
}

void Buckets::create(const v1::Bucket& bucket, Instant deadline, BucketDone done) const {
  const auto wanted = checked(ring_, bucket);
  if (!wanted.ok()) return done({}, not_applied(wanted.status()));
  const std::vector<std::string> samples(bucket.samples().begin(), bucket.samples().end());
  const bool dry_run = bucket.dry_run();
  find(wanted->name, deadline,
       [=, this, wanted = *wanted, request = bucket](const storage::Bucket& found,
                                                     const v1::Failure& failure) mutable {
         if (failure.code() == 0)
           return is_wanted(wanted, request, found)
                      ? done(found, {})
                      : done({}, not_applied(stands_in_the_way({found})));
         if (failure.code() != static_cast<int>(absl::StatusCode::kNotFound))
           return done({}, failure);
         const auto possible = preview(request);
         if (!possible.ok()) return done({}, not_applied(possible.status()));
         wanted = *possible;
         const bool is_either = wanted.policy == PolicyKind::kRedis && !request.spread();
         const auto make_it = [=, this] {
           if (dry_run) return done(wanted, {});
           is_either ? make_either(wanted, deadline, done) : make(wanted, deadline, done);
         };
         if (wanted.policy != PolicyKind::kCustom) return make_it();
         const auto work = [=] {
           const absl::Status lawful = Merging::check(wanted.merge, samples);
           if (!lawful.ok()) return done({}, not_applied(lawful));
           make_it();
         };
         if (!merging_.submit(work)) done({}, not_applied(queue_full()));
       });
}

// A database of the other kind, if one of that name is being made or was left half made.
void Buckets::make_either(const storage::Bucket& database, Instant deadline,
                          BucketDone done) const {
  make(database, deadline, [=, this](const storage::Bucket& made, const v1::Failure& failure) {
    storage::Bucket other = database;
    other.is_whole = !database.is_whole;
    const bool is_there = failure.code() == static_cast<int>(absl::StatusCode::kAborted);
    if (!is_there || (other.is_whole && !may_be_whole())) return done(made, failure);
    make(other, deadline, done);
  });
}

void Buckets::make(const storage::Bucket& bucket, Instant deadline, BucketDone done) const {
  {
    const std::lock_guard lock(making_mutex_);
    const auto [it, is_first] = making_.try_emplace(bucket.name, Making{bucket, deadline, {}});
    Making& making = it->second;
    // Of those that come together the first may have the latest deadline, by a moment.
    const bool is_in_time = making.deadline <= after_ms(deadline, kMomentMs);
    if (!is_first && (making.bucket != bucket || !is_in_time))
      return propose(bucket, deadline, std::move(done));
    making.waiting.push_back(std::move(done));
    if (!is_first) return;
  }
  propose(bucket, deadline,
          [this, name = bucket.name](const storage::Bucket& made, const v1::Failure& failure) {
            std::vector<BucketDone> waiting;
            {
              const std::lock_guard lock(making_mutex_);
              waiting = std::move(making_.extract(name).mapped().waiting);
            }
            for (const BucketDone& each : waiting) each(made, failure);
          });
}

void Buckets::propose(const storage::Bucket& bucket, Instant deadline, BucketDone done) const {
  free_name(bucket.name, deadline, [=, this](const absl::Status& is_free) {
    if (!is_free.ok()) return done({}, not_applied(is_free));
    write(bucket.name, encode(bucket, true), std::nullopt, deadline,
          [=, this](const ClientWriteReply& written) {
            if (written.result.outcome != Outcome::kApplied)
              return done({}, to_failure(written.result, ""));
            confirm(bucket, written.result.dot, deadline, done);
          });
  });
}

// Whoever sees another one beside its own withdraws.
void Buckets::confirm(const storage::Bucket& bucket, Dot own, Instant deadline,
                      BucketDone done) const {
  read(bucket.name, Level::kQuorum, deadline, [=, this](const ClientReadReply& reply) {
    if (!is_ok(reply)) return done({}, to_failure(reply));
    const ReadItem& item = reply.items.at(0);
    for (const Version& version : item.versions) {
      const auto other = decode(version);
      if (!other.has_value() || other->bucket == bucket) continue;
      return write(bucket.name, std::nullopt, Token{Clock{own}, Hlc{}}, deadline,
                   [done, other = *other](const ClientWriteReply&) {
                     done({}, not_applied(stands_in_the_way(other)));
                   });
    }
    define(bucket, item.token, deadline, done);
  });
}

void Buckets::define(const storage::Bucket& bucket, Token seen, Instant deadline,
                     BucketDone done) const {
  const std::uint64_t changes = catalog_changes();
  write(bucket.name, encode(bucket, false), std::move(seen), deadline,
        [=, this](const ClientWriteReply& written) {
          if (written.result.outcome != Outcome::kApplied)
            return done({}, to_failure(written.result, ""));
          remember({bucket, changes});
          done(bucket, {});
        });
}

void Buckets::drop(const std::string& name, Instant deadline, DropDone done) const {
  absl::Status named = check_bucket_name(name);
  if (name == storage::default_bucket().name)
    named = absl::InvalidArgumentError(
        absl::StrCat("the bucket \"", name, "\" is always there and cannot be dropped"));
  if (!named.ok()) return done({}, not_applied(named));
  const auto finish = [=, this] {
    free_name(name, deadline, [done](const absl::Status& is_free) {
      v1::DropBucketResponse dropped;
      dropped.set_name_is_free(is_free.ok());
      dropped.set_waiting(std::string(is_free.message()));
      done(dropped, {});
    });
  };
  read(name, Level::kQuorum, deadline, [=, this](const ClientReadReply& reply) {
    if (!is_ok(reply)) return done({}, to_failure(reply));
    const ReadItem& item = reply.items.at(0);
    const bool is_defined = std::any_of(item.versions.begin(), item.versions.end(),
                                        [](const Version& v) { return decode(v).has_value(); });
    if (!is_defined && !has_drop_mark(item)) return done({}, not_applied(no_such_bucket(name)));
    if (!is_defined) return finish();
    write(name, drop_mark(name), item.token, deadline, [=](const ClientWriteReply& written) {
      if (written.result.outcome != Outcome::kApplied)
        return done({}, to_failure(written.result, ""));
      finish();
    });
  });
}

void Buckets::free_name(const std::string& name, Instant deadline, FreeDone done) const {
  read(name, Level::kQuorum, deadline, [=, this](const ClientReadReply& reply) {
    if (!is_ok(reply)) return done(absl::Status(reply.code, reply.message));
    const ReadItem& item = reply.items.at(0);
    if (!has_drop_mark(item)) return done(absl::OkStatus());
    const auto spread = [=, this](const ClientWriteReply& written) {
      if (written.result.outcome != Outcome::kApplied)
        return done(absl::Status(
            written.result.code,
            absl::StrCat("a bucket \"", name,
                         "\" was dropped, and its name is free once every node has confirmed; now ",
                         absl::StripSuffix(written.result.message, "; not applied"))));
      // Should this fail, the next who wants the name does it all again.
      write(name, std::nullopt, Token{Clock{written.result.dot}, Hlc{}}, deadline,
            [done](const ClientWriteReply&) { done(absl::OkStatus()); });
    };
    write(name, drop_mark(name), item.token, deadline, spread, Level::kAll);
  });
}

void Buckets::list(Instant deadline, BucketsDone done, Level level) const {
  list_from(key_of(""), {storage::default_bucket()}, level, deadline, std::move(done));
}

void Buckets::list_from(std::string from, std::vector<storage::Bucket> found, Level level,
                        Instant deadline, BucketsDone done) const {
  ClientScan scan{0,
                  ring_.catalog(),
                  std::move(from),
                  storage::prefix_end(key_of("")),
                  static_cast<std::uint32_t>(kMaxScanPageItems),
                  static_cast<std::uint32_t>(kMaxScanPageBytes),
                  level,
                  deadline};
  const auto answer = [=, this](const ClientReadReply& reply) {
    if (!is_ok(reply)) return done({}, to_failure(reply));
    std::vector<storage::Bucket> all = found;
    for (const ReadItem& item : reply.items)
      if (auto bucket = definition_in(item); bucket.has_value()) all.push_back(*bucket);
    if (reply.more) return list_from(storage::next_key(reply.last), all, level, deadline, done);
    std::sort(all.begin(), all.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
    done(all, {});
  };
  if (!shards_.of(ring_.catalog()).submit(std::move(scan), answer))
    done({}, not_applied(queue_full()));
}

void Buckets::read(const std::string& name, Level level, Instant deadline, ReadDone done) const {
  const auto refused = [&] {
    ClientReadReply reply;
    reply.code = queue_full().code();
    reply.message = std::string(queue_full().message());
    return reply;
  };
  ClientGet get{0, ring_.catalog(), key_of(name), level, deadline};
  if (!shards_.of(ring_.catalog()).submit(std::move(get), done)) done(refused());
}

void Buckets::write(const std::string& name, std::optional<std::string> value,
                    std::optional<Token> token, Instant deadline, WriteDone done,
                    Level level) const {
  ClientWrite write{{.key = key_of(name),
                     .value = std::move(value),
                     .token = std::move(token),
                     .level = level,
                     .durability = Durability::kDisk},
                    0,
                    ring_.catalog(),
                    deadline};
  ClientWriteReply refused;
  refused.result.code = queue_full().code();
  refused.result.message = std::string(queue_full().message());
  if (!shards_.of(ring_.catalog()).submit(std::move(write), done)) done(refused);
}

}  // namespace kv
