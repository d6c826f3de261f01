#include "jepsen-style-tests/workloads/workload.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

namespace kv::workload {
namespace {

using history::Kind;
using history::Level;

const std::vector<Level> kAnyLevel{Level::kOne, Level::kQuorum, Level::kAll};
// A client waits for each answer, and those at QUORUM take long.
const std::vector<Level> kMostlyLocal{Level::kLocal, Level::kLocal, Level::kLocal,
                                      Level::kLocal, Level::kLocal, Level::kQuorum};

constexpr Weights kCompareAndSet{
    .get = 10, .put = 1, .put_seen = 6, .remove = 1, .remove_seen = 1, .put_absent = 2};
constexpr Weights kNumbers{.get = 1, .add = 3};
constexpr Weights kLeases{.get = 5, .put_seen = 1, .put_absent = 5};

Mix with_layout(BucketLayout layout, Mix mix) {
  mix.layout = layout;
  return mix;
}

Mix bank_in(const char* bucket, std::vector<Level> write_levels) {
  return {.policy = "bank",
          .weights = {.command = 1, .query = 1},
          .read_levels = {Level::kOne, Level::kOne, Level::kOne, write_levels.back()},
          .write_levels = std::move(write_levels),
          .bucket = bucket,
          .by_redis = true};
}

Mix claims_in(const char* bucket, std::vector<Level> levels) {
  return {.policy = "claims",
          .weights = {.command = 1},
          .write_levels = std::move(levels),
          .bucket = bucket,
          .by_redis = true};
}

Mix pinned(Mix mix) {
  mix.is_pinned = true;
  return mix;
}

const std::vector<Workload> kWorkloads{
    {.name = "registers",
     .text = "lww registers, read and written at QUORUM",
     .mixes = {{.weights = {.get = 5, .put = 3, .put_seen = 1}, .keys = 40, .disk_percent = 10}}},
    {.name = "registers-any-level",
     .text = "lww registers, each request at a level of its own",
     .mixes = {{.weights = {.get = 5, .put = 4, .put_seen = 1},
                .keys = 60,
                .read_levels = kAnyLevel,
                .write_levels = kAnyLevel}}},
    {.name = "siblings",
     .text = "siblings, replaced with the token of what the client last saw, or added beside",
     .mixes = {{.policy = "siblings",
                .weights = {.get = 8, .put = 1, .put_seen = 6, .remove_seen = 1},
                .keys = 30,
                .read_levels = {Level::kOne, Level::kQuorum, Level::kQuorum},
                .write_levels = {Level::kOne, Level::kQuorum, Level::kQuorum}}}},
    {.name = "counter",
     .text = "counters, added to at QUORUM",
     .mixes = {{.policy = "counter", .weights = {.get = 3, .add = 5}, .keys = 10}}},
    {.name = "counter-requests",
     .text = "additions with request ids, sent again to any node until they are answered, and some "
             "then: each counts once",
     .mixes = {{.policy = "counter",
                .weights = {.get = 3, .add = 5},
                .keys = 10,
                .write_levels = {Level::kOne, Level::kQuorum, Level::kQuorum},
                .with_requests = true}}},
    {.name = "append",
     .text = "every put has a key of its own, and all are read in the end: no acknowledged one may "
             "be absent",
     .mixes = {{.weights = {.put = 1},
                .keys = 0,
                .write_levels = {Level::kQuorum},
                .disk_percent = 10}}},
    {.name = "delete",
     .text =
         "keys are deleted and made again: what was deleted stays so, what was made again is there",
     .mixes = {{.weights = {.get = 5, .put = 3, .put_seen = 1, .remove = 3, .remove_seen = 1},
                .keys = 60,
                .read_levels = {Level::kOne, Level::kQuorum, Level::kQuorum},
                .write_levels = {Level::kQuorum, Level::kQuorum, Level::kAll}}}},
    {.name = "hot-key",
     .text = "nine of ten requests go to one key, with larger values",
     .mixes = {{.weights = {.get = 4, .put = 3, .put_seen = 2},
                .keys = 20,
                .hot_percent = 90,
                .value_bytes = 2000}}},
    {.name = "batch",
     .text = "twenty operations in one call",
     .mixes = {{.weights = {.get = 4, .put = 5, .remove = 1}, .keys = 400}},
     .batch = 20},
    {.name = "durable",
     .text = "registers and counters, half of the writes on disk: those outlast a loss of power",
     .mixes =
         {{.weights = {.get = 4, .put = 4, .put_seen = 1, .remove = 1},
           .keys = 60,
           .disk_percent = 50},
          {.policy = "counter", .weights = {.get = 2, .add = 3}, .keys = 10, .disk_percent = 50},
          {.policy = "siblings",
           .weights = {.get = 6, .put = 1, .put_seen = 5},
           .keys = 30,
           .disk_percent = 50}}},
    {.name = "large",
     .text = "registers with more data than a node's cache holds, so that reads go to the disk",
     .mixes = {{.weights = {.get = 5, .put = 4, .put_seen = 1},
                .keys = 2000,
                .disk_percent = 5,
                .value_bytes = 1500}}},
    {.name = "set",
     .text = "elements are inserted in sets and erased: an insertion wins over an erasure that has "
             "not seen it",
     .mixes = {{.policy = "set",
                .weights = {.insert = 4, .erase = 2, .elements = 4},
                .keys = 12,
                .write_levels = {Level::kQuorum, Level::kAll},
                .disk_percent = 10}}},
    {.name = "sessions",
     .text = "each client keeps a session, at ONE and at whatever node: it sees what it wrote and "
             "nothing older than it saw",
     .mixes = {{.weights = {.get = 6, .put = 3, .put_seen = 1},
                .keys = 30,
                .read_levels = {Level::kOne},
                .write_levels = {Level::kOne, Level::kOne, Level::kQuorum},
                .in_sessions = true}}},
    {.name = "expiry",
     .text = "values that are put for half a second to four: they go in time, and nothing older "
             "comes back",
     .mixes = {{.weights = {.get = 6, .put = 3, .put_seen = 1},
                .keys = 60,
                .read_levels = {Level::kOne, Level::kQuorum, Level::kQuorum},
                .bucket = "expiring",
                .expiring_percent = 70}}},
    {.name = "watch",
     .text = "somebody follows each node while registers and siblings are put and deleted: it is "
             "told of everything, once",
     .mixes = {{.weights = {.get = 1, .put = 6, .put_seen = 1, .remove = 2},
                .keys = 40,
                .read_levels = kAnyLevel,
                .write_levels = kAnyLevel,
                .bucket = "watched",
                .watched = true},
               {.policy = "siblings",
                .weights = {.get = 4, .put = 1, .put_seen = 4, .remove_seen = 1},
                .keys = 20,
                .write_levels = {Level::kOne, Level::kQuorum, Level::kQuorum},
                .watched = true},
               {.weights = {.put = 1}, .keys = 10}},
     .batch = 3},
    {.name = "cluster-watch",
     .text =
         "watchers move from node to node while keys are put, deleted and expire: they end with "
         "the latest state of each",
     .mixes = {{.weights = {.put = 1},
                .keys = 0,
                .write_levels = kAnyLevel,
                .bucket = "written-once",
                .expiring_percent = 30,
                .watched = true},
               {.policy = "siblings",
                .weights = {.get = 3, .put = 1, .put_seen = 3, .remove_seen = 2},
                .keys = 300,
                .write_levels = {Level::kOne, Level::kQuorum},
                .watched = true}},
     .watches_cluster = true},
    {.name = "redis",
     .text = "clients that speak the protocol of Redis add to numbers, and insert elements in sets",
     .mixes = {{.policy = "counter",
                .weights = {.get = 3, .add = 5},
                .keys = 10,
                .read_levels = {Level::kOne, Level::kQuorum},
                .write_levels = {Level::kOne, Level::kQuorum, Level::kQuorum},
                .bucket = "redis0",
                .by_redis = true},
               {.policy = "set",
                .weights = {.insert = 4, .erase = 2, .elements = 4},
                .keys = 12,
                .write_levels = {Level::kQuorum, Level::kAll},
                .bucket = "redis1",
                .by_redis = true}}},
    {.name = "one-server",
     .text = "pipelines of Redis commands on shared keys, answered as a single server could",
     .mixes = {{.policy = "commands",
                .weights = {.command = 1},
                .write_levels = {Level::kOne, Level::kOne, Level::kOne, Level::kQuorum},
                .bucket = "redis2",
                .by_redis = true}},
     .batch = 8},
    {.name = "strict",
     .text = "strict keys: compare-and-set, numbers that never repeat, and values that expire",
     .mixes = {{.policy = "strict", .weights = kCompareAndSet, .keys = 8},
               {.policy = "strict",
                .weights = kCompareAndSet,
                .keys = 8,
                .bucket = "retried",
                .with_requests = true},
               {.policy = "strict",
                .weights = kNumbers,
                .keys = 4,
                .bucket = "numbers",
                .with_requests = true},
               {.policy = "strict",
                .weights = kLeases,
                .keys = 8,
                .bucket = "leases",
                .expiring_percent = 100}}},
    {.name = "strict-redis",
     .text = "the same in strict databases of Redis clients, by SET NX, EVAL and INCRBY",
     .mixes = {{.policy = "strict",
                .weights = kCompareAndSet,
                .keys = 8,
                .bucket = "redis5",
                .by_redis = true},
               {.policy = "strict",
                .weights = kNumbers,
                .keys = 4,
                .bucket = "redis6",
                .by_redis = true},
               {.policy = "strict",
                .weights = kLeases,
                .keys = 8,
                .bucket = "redis7",
                .expiring_percent = 100,
                .by_redis = true}}},
    {.name = "locks",
     .text = "locks whose fence protects a file, to which holders write even if they have lost it",
     .mixes = {{.policy = "locks", .weights = {.lock = 1}, .keys = 6}}},
    {.name = "mixed",
     .text = "registers, siblings, counters and single-use keys side by side",
     .mixes = {{.weights = {.get = 4, .put = 3, .put_seen = 1, .remove = 1},
                .keys = 40,
                .read_levels = kAnyLevel,
                .write_levels = kAnyLevel},
               {.policy = "siblings", .weights = {.get = 6, .put = 1, .put_seen = 5}, .keys = 20},
               {.policy = "counter", .weights = {.get = 2, .add = 3}, .keys = 5}}},
    {.name = "local",
     .text = "registers, siblings, counters and sets in all regions, at LOCAL and at QUORUM",
     .mixes = {{.weights = {.get = 5, .put = 3, .put_seen = 1, .remove = 1},
                .keys = 10,
                .read_levels = kMostlyLocal,
                .write_levels = kMostlyLocal},
               {.policy = "siblings",
                .weights = {.get = 6, .put = 1, .put_seen = 5},
                .keys = 10,
                .read_levels = kMostlyLocal,
                .write_levels = kMostlyLocal},
               {.policy = "counter",
                .weights = {.get = 3, .add = 3},
                .keys = 5,
                .read_levels = kMostlyLocal,
                .write_levels = kMostlyLocal,
                .with_requests = true},
               {.policy = "set",
                .weights = {.insert = 4, .erase = 2, .elements = 4},
                .keys = 4,
                .read_levels = kMostlyLocal,
                .write_levels = kMostlyLocal}},
     .needs_regions = true},
    {.name = "redis-regions",
     .text = "Redis clients in regional databases, which merge and are one server in each region, "
             "and in a pinned one",
     .mixes = {{.policy = "counter",
                .weights = {.get = 3, .add = 5},
                .keys = 10,
                .read_levels = kMostlyLocal,
                .write_levels = {Level::kOne, Level::kLocal},
                .bucket = "redis0",
                .by_redis = true},
               {.policy = "set",
                .weights = {.insert = 4, .erase = 2, .elements = 4},
                .keys = 6,
                .read_levels = {Level::kLocal},
                .write_levels = kMostlyLocal,
                .bucket = "redis1",
                .by_redis = true},
               {.policy = "commands",
                .weights = {.command = 1},
                .write_levels = {Level::kOne, Level::kLocal},
                .bucket = "redis2",
                .by_redis = true},
               {.policy = "commands",
                .weights = {.command = 1},
                .write_levels = {Level::kOne},
                .bucket = "redis3",
                .by_redis = true,
                .is_pinned = true}},
     .batch = 4,
     .needs_regions = true},
    {.name = "bank",
     .text = "transfers by MULTI, Lua and LMOVE at QUORUM, with audits at every replica: the total "
             "stays the same",
     .mixes = {bank_in("redis0", {Level::kQuorum})},
     .has_patient_clients = true},
    {.name = "bank-any-level",
     .text = "the same with transfers at ONE, too: they may merge, but arrive whole and in order",
     .mixes = {bank_in("redis0", {Level::kOne, Level::kOne, Level::kQuorum})},
     .has_patient_clients = true},
    {.name = "unique",
     .text =
         "INCR, LPOP and SET NX, mostly at QUORUM, where no number, job or lock is granted twice",
     .mixes = {claims_in("redis0", {Level::kQuorum}),
               claims_in("redis1", {Level::kOne, Level::kQuorum, Level::kQuorum})},
     .has_patient_clients = true},
    {.name = "bank-sharded",
     .text = "the requests of bank and unique at QUORUM, in sharded databases and ones with slots",
     .mixes = {with_layout(BucketLayout::kHashed, bank_in("redis0", {Level::kQuorum})),
               with_layout(BucketLayout::kSlots, bank_in("redis1", {Level::kQuorum})),
               with_layout(BucketLayout::kHashed, claims_in("redis2", {Level::kQuorum})),
               with_layout(BucketLayout::kSlots, claims_in("redis3", {Level::kQuorum}))},
     .has_patient_clients = true},
    {.name = "bank-regions",
     .text = "the requests of bank and unique in regional databases and in pinned ones",
     .mixes = {bank_in("redis0", {Level::kOne, Level::kLocal}),
               claims_in("redis1", {Level::kLocal}),
               pinned(bank_in("redis2", {Level::kOne, Level::kLocal})),
               pinned(claims_in("redis3", kMostlyLocal))},
     .needs_regions = true,
     .has_patient_clients = true},
};

// So few that they are inserted and erased again and again.
constexpr std::uint64_t kElementsOfASet = 30;

// A value names its writer, so that no two are the same.
std::string make_value(std::uint32_t client, std::uint64_t number, std::size_t bytes) {
  std::string value = absl::StrCat("c", client, "-", number);
  if (value.size() < bytes) value.append(bytes - value.size(), '.');
  return value;
}

Request draw_kind(const Weights& weights, Rng& rng) {
  const std::pair<std::uint32_t, Request> choices[] = {
      {weights.get, {.kind = Kind::kGet}},
      {weights.put, {.kind = Kind::kPut}},
      {weights.put_seen, {.kind = Kind::kPut, .with_token = true}},
      {weights.remove, {.kind = Kind::kDelete}},
      {weights.remove_seen, {.kind = Kind::kDelete, .with_token = true}},
      {weights.add, {.kind = Kind::kAdd}},
      {weights.insert, {.kind = Kind::kInsert}},
      {weights.erase, {.kind = Kind::kErase}},
      {weights.elements, {.kind = Kind::kElements}},
      {weights.command, {.kind = Kind::kCommand}},
      {weights.put_absent, {.kind = Kind::kPut, .if_absent = true}},
      {weights.lock, {.kind = Kind::kLock}},
      {weights.query, {.kind = Kind::kQuery}}};
  std::uint64_t sum = 0;
  for (const auto& choice : choices) sum += choice.first;
  std::uint64_t drawn = rng.below(sum);
  for (const auto& [weight, request] : choices) {
    if (drawn < weight) return request;
    drawn -= weight;
  }
  return {};
}

}  // namespace

const std::vector<Workload>& all() { return kWorkloads; }

const Workload* find(std::string_view name) {
  const auto it = std::find_if(kWorkloads.begin(), kWorkloads.end(),
                               [&](const Workload& workload) { return workload.name == name; });
  return it == kWorkloads.end() ? nullptr : &*it;
}

std::string bucket_of(const Mix& mix) {
  if (!mix.bucket.empty()) return mix.bucket;
  return mix.policy == "lww" ? "default" : mix.policy;
}

bool has_strict_keys(const Workload& workload) {
  return std::any_of(workload.mixes.begin(), workload.mixes.end(),
                     [](const Mix& mix) { return history::is_strict(mix.policy); });
}

Generator::Generator(const Workload& workload, std::uint32_t client, std::uint64_t seed)
    : workload_(workload), client_(client), rng_(seed * 1'000'003 + client) {}

std::string Generator::key_of(const Mix& mix, Kind kind) {
  if (mix.keys == 0 && kind == Kind::kPut) return absl::StrCat("k", client_, "-", ++keys_);
  if (mix.keys == 0) return absl::StrCat("k", client_, "-", 1 + rng_.below(keys_ + 1));
  if (rng_.below(100) < mix.hot_percent) return "k0";
  return absl::StrCat("k", rng_.below(mix.keys));
}

Request Generator::one(const Mix& mix) {
  Request request = draw_kind(mix.weights, rng_);
  request.mix = &mix;
  const bool is_strict = history::is_strict(mix.policy);
  request.key = key_of(mix, request.kind);
  if (request.kind == Kind::kPut) request.value = make_value(client_, ++values_, mix.value_bytes);
  if (request.kind == Kind::kPut && mix.expiring_percent > 0 &&
      rng_.below(100) < mix.expiring_percent)
    request.ttl_ms = is_strict ? rng_.between(100, 800) : rng_.between(500, 4000);
  if (request.kind == Kind::kAdd) request.amount = is_strict ? 1 : rng_.between(1, 5);
  // Some work for longer than a lock lasts that cannot be renewed.
  if (request.kind == Kind::kLock)
    request.amount = rng_.below(10) == 0 ? rng_.between(1000, 4000) : rng_.between(0, 30);
  if (request.kind == Kind::kInsert || request.kind == Kind::kErase)
    request.value = absl::StrCat("e", rng_.below(kElementsOfASet));
  if (request.kind == Kind::kCommand || request.kind == Kind::kQuery) {
    constexpr std::uint64_t kMostClients = 1000;
    request.choice = rng_.next();
    request.amount = static_cast<std::int64_t>(++values_ * kMostClients + client_);
  }
  if (mix.with_requests && history::is_write({.kind = request.kind}))
    request.id = absl::StrCat("c", client_, "-", ++ids_);
  return request;
}

std::vector<Request> Generator::next() {
  const Mix& mix = workload_.mixes[rng_.below(workload_.mixes.size())];
  std::vector<Request> requests;
  requests.reserve(workload_.batch);
  for (std::uint32_t i = 0; i < workload_.batch; ++i) requests.push_back(one(mix));
  const auto draw = [this](const std::vector<Level>& levels) {
    return levels[rng_.below(levels.size())];
  };
  const bool writes = history::is_write({.kind = requests.front().kind});
  const Level level = draw(writes ? mix.write_levels : mix.read_levels);
  const auto durability =
      rng_.below(100) < mix.disk_percent ? history::Durability::kDisk : history::Durability::kOs;
  for (Request& request : requests) {
    request.level = level;
    request.durability = durability;
  }
  return requests;
}

}  // namespace kv::workload
