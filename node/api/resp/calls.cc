#include "node/api/resp/calls.h"

#include <algorithm>
#include <atomic>
#include <charconv>
#include <functional>
#include <memory>
#include <numeric>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/resp/auth/login.h"
#include "node/api/resp/cluster/slot_owners.h"
#include "node/api/resp/scripting/function_store.h"
#include "node/base/limits.h"
#include "node/base/mutex.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/traits.h"
#include "node/redis/key/names.h"
#include "node/redis/parts.h"
#include "node/redis/table/grant.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/shard.h"
#include "node/service/convert.h"
#include "node/storage/collections.h"

namespace kv {
namespace {

// Of one command: the queues of the shards have room for other clients meanwhile.
constexpr std::size_t kKeysAtOnce = 1000;
constexpr std::size_t kKeysOfConnection = 16;
// Beyond the ids of clients.
constexpr std::uint64_t kNextConnection = std::uint64_t{1} << 44;

bool is_strict(const storage::Bucket& bucket) { return bucket.policy == PolicyKind::kStrict; }

bool is_database(const storage::Bucket& bucket) {
  return (bucket.policy == PolicyKind::kRedis ||
          (is_strict(bucket) && bucket.n == 0 && bucket.ttl_ms == 0 && bucket.separator.empty())) &&
         number_of_database(bucket.name).has_value();
}

// An error, or null.
RedisReply check_database(const storage::Bucket& bucket, bool wants_strict) {
  if (is_strict(bucket) && !is_database(bucket))
    return RedisReply::error(absl::StrCat("ERR the bucket \"", bucket.name,
                                          "\" is not a database, because it has a TTL or a number "
                                          "of replicas of its own; make it without --ttl and --n"));
  if (is_strict(bucket) || (bucket.policy == PolicyKind::kRedis && !wants_strict)) return {};
  return RedisReply::error(absl::StrCat(
      "ERR the bucket \"", bucket.name, "\" is of policy ",
      std::string(policy(bucket.policy).name()),
      wants_strict ? ", but strict_databases in the configuration names this database; drop the "
                     "bucket, or change the setting"
                   : ", not redis; select another database"));
}

// Spread over all nodes. Nobody can make a bucket of that name, so it is not listed.
const storage::Bucket& kept_scripts() {
  static const storage::Bucket bucket{PolicyKind::kRedis, layout::kScriptsBucket};
  return bucket;
}

// Of numbers, or of lists of them; an error goes before all.
void keep_least(RedisReply& least, RedisReply other) {
  if (least.is_null() || other.is_error()) {
    least = std::move(other);
    return;
  }
  if (least.is_error()) return;
  least.number = std::min(least.number, other.number);
  for (std::size_t i = 0; i < std::min(least.items.size(), other.items.size()); ++i)
    keep_least(least.items[i], std::move(other.items[i]));
}

std::optional<std::size_t> place_of(std::string_view database) {
  const std::optional<int> number = number_of_database(database);
  return number.has_value() ? std::optional(static_cast<std::size_t>(*number)) : std::nullopt;
}

// Two forms of write never change anything. space_check.cc uses them to ask a replica whether it has
// space, so they must reach that replica like a read, even if the database does not exist.
bool may_store(const redis::Args& args) {
  if (args.size() == 2 && args[0] == "GETEX") return false;
  if (args.size() == 4 && args[0] == "SETRANGE" && args[3].empty()) return false;
  return is_write(args);
}

// As an older node answers a command, or a form of one, that it does not know.
bool may_be_unknown(const RedisReply& reply) {
  return reply.is_error() && failure_of(reply) == RedisFailure::kAnswer;
}

Instant deadline() { return after_ms(monotonic_now(), kDefaultDeadlineMs); }

RedisReply unavailable(const v1::Failure& failure) {
  return failed(RedisFailure::kRefused, absl::StrCat("TRYAGAIN ", failure.message()));
}

}  // namespace

std::optional<int> number_of_database(std::string_view bucket) {
  constexpr std::string_view kPrefix = "redis";
  if (!bucket.starts_with(kPrefix)) return std::nullopt;
  bucket.remove_prefix(kPrefix.size());
  unsigned number = 0;
  const char* const end = bucket.data() + bucket.size();
  const auto read = std::from_chars(bucket.data(), end, number);
  const bool is_number =
      read.ec == std::errc() && read.ptr == end && (bucket.size() == 1 || bucket.front() != '0');
  if (!is_number || number >= unsigned{kRedisDatabases}) return std::nullopt;
  return static_cast<int>(number);
}

RedisReply RedisCalls::stopping() {
  return failed(RedisFailure::kRefused, "TRYAGAIN the node is stopping; nothing was changed");
}

v1::Bucket RedisCalls::definition(const std::string& name) const {
  v1::Bucket wanted;
  wanted.set_name(name);
  wanted.set_policy(strict_databases_.test(place_of(name).value()) ? "strict" : "redis");
  return wanted;
}

void RedisCalls::find(const std::string& name, OpenDone done) const {
  buckets_.find(
      name, deadline(), [=, this](const storage::Bucket& bucket, const v1::Failure& failure) {
        if (failure.code() == 0)
          return done(bucket, true,
                      check_database(bucket, strict_databases_.test(place_of(name).value())));
        if (failure.code() != static_cast<int>(absl::StatusCode::kNotFound))
          return done({}, false, unavailable(failure));
        const auto empty = buckets_.preview(definition(name));
        if (!empty.ok()) return done({}, false, unavailable(not_applied(empty.status())));
        done(*empty, false, {});
      });
}

void RedisCalls::open(const std::string& name, OpenDone done) const {
  find(name, [=, this](const storage::Bucket& database, bool exists, RedisReply error) {
    if (!error.is_error()) was_missing_.at(place_of(name).value()) = !exists;
    done(database, exists, std::move(error));
  });
}

// A write to a database that may not exist. Unless it stores something in an empty one, the answer there is its answer.
void RedisCalls::create_if_stored(const storage::Bucket& database, ClientCommand command,
                                  Done done) const {
  const auto asked = std::make_shared<ClientCommand>(std::move(command));
  const auto send_to = [=, this](const storage::Bucket& found) {
    if (found != database && redis::is_multi_key(asked->args))
      return done(kv::unavailable("the database has just been created as another kind"));
    ClientCommand again = make(found, std::move(asked->args));  // with all of its time
    again.grant = asked->grant;
    again.payer = asked->payer;
    again.is_wanted = asked->is_wanted;
    if (asked->connection == 0) again.connection = 0;
    send(found, std::move(again), done);
  };
  const auto made = [=, this](const storage::Bucket& bucket, const v1::Failure& failure) {
    if (failure.code() != 0) return done(unavailable(failure));
    if (login_ != nullptr) login_->note_made(bucket.name);
    send_to(bucket);
  };
  find(database.name, [=, this](const storage::Bucket& found, bool exists, RedisReply error) {
    if (error.is_error()) return done(std::move(error));
    if (exists) return send_to(found);
    ClientCommand trial = *asked;
    trial.is_trial = true;
    submit_command(shards_, std::move(trial), [=, this](ClientCommandReply tried) {
      charge(tried);
      if (tried.wrote.counter == 0) return done(std::move(tried.reply));
      asked->payer.requests_per_s = 0;
      buckets_.create(definition(database.name), deadline(), made);
    });
  });
}

Clock RedisCalls::seen(Partition partition, const std::string& database) const {
  if (!has_seen_) return {};
  const MutexLock lock(mutex_);
  const auto it = seen_.find({partition, database});
  return it == seen_.end() ? Clock{} : it->second;
}

void RedisCalls::note(Partition partition, const storage::Bucket& database,
                      const ClientCommandReply& reply) const {
  const Clock::Run all{reply.wrote.actor, 1, reply.wrote.counter};
  const Place place{partition, database.name};
  const MutexLock lock(mutex_);
  if (reply.is_elsewhere) {
    seen_[place].add_run(all);
    has_seen_ = true;
  }
  const auto [there, is_new] = wrote_.try_emplace(place);
  if (is_new) there->second.database = database;
  there->second.dots.add_run(all);
  for (const Clock::Run& run : reply.bases.runs())
    there->second.dots.add_run({run.actor, 1, run.last});
}

void RedisCalls::charge(const ClientCommandReply& reply) const {
  if (reply.busy_us > 0 && login_ != nullptr) login_->charge_time(reply.busy_us, has_parts_);
  if (reply.reply.is_error() && failure_of(reply.reply) == RedisFailure::kThrottled &&
      login_ != nullptr)
    login_->note_throttled();
}

// Every command passes here on its way to a replica. One that is made of several there takes the rights along.
RedisReply RedisCalls::check_rights(ClientCommand& command) const {
  if (login_ == nullptr || login_->is_free()) return {};
  const Args& args = command.args;
  command.payer = login_->payer();
  if (command.database == kept_scripts().name || command.database == FunctionStore::kBucket)
    return {};  // about no key of a database
  if (redis::has_flag(args, redis::kPreauthorized)) return {};
  if (args[0] == kListKeys && args.size() > 3)
    return login_->check({auth::Permission::Kind::kPrefix, command.database, args[3]});
  if (args[0] == kListKeys || args[0] == kCountKeys)
    return login_->check({auth::Permission::Kind::kPrefix, command.database});
  if (!redis::is_multi_key(args))
    return login_->check(
        {auth::Permission::Kind::kKey, command.database, args.at(1), is_write(args)});
  command.grant = login_->grant(command.database);
  return command.grant == redis::kGrantOfNothing ? login_->check_uses(command.database)
                                                 : RedisReply{};
}

ClientCommand RedisCalls::make(Partition partition, const storage::Bucket& database, Args args,
                               Level level) const {
  const Instant now = monotonic_now();
  const bool is_patient = !is_strict(database) && !layout::is_shared_cache(database.name);
  return {.id = 0,
          .partition = partition,
          .database = database.name,
          .args = std::move(args),
          .deadline = after_ms(now, is_patient ? kRedisPatienceMs : kDefaultDeadlineMs),
          .level = level,
          .after = seen(partition, database.name),
          .layout = database.layout,
          .may_be_stale = may_be_stale_,
          .durability = durability_,
          .is_patient = is_patient,
          .wanted_until = after_ms(now, kDefaultDeadlineMs),
          .is_paced = connection_ != 0};
}

ClientCommand RedisCalls::make(const storage::Bucket& database, Args args) const {
  const Partition partition =
      partition_of(database, database.is_single_partition() ? "" : redis::routing_key(args));
  ClientCommand command = make(partition, database, std::move(args), level_);
  if (!is_strict(database)) command.connection = connection_;
  command.is_paced = false;  // it may be one of very many
  return command;
}

void RedisCalls::submit(const storage::Bucket& database, ClientCommand command, Done done) const {
  if (RedisReply error = check_rights(command); error.is_error()) return done(std::move(error));
  if (!command.grant.empty())
    done = [this, answer = std::move(done)](RedisReply reply) {
      // By its word, which a script may use too: this is only for the log.
      if (reply.is_error() && reply.text.starts_with("NOPERM")) login_->note_denied(reply);
      answer(std::move(reply));
    };
  const auto place = place_of(database.name);
  if (place.has_value() && was_missing_.at(*place) && may_store(command.args))
    return create_if_stored(database, std::move(command), std::move(done));
  send(database, std::move(command), std::move(done));
}

void RedisCalls::send(const storage::Bucket& database, ClientCommand command, Done done) const {
  const Partition partition = command.partition;
  if (is_strict(database)) {
    if (command.args[0] == kListKeys) return list_strict(database, command, done);
    // A majority has whatever was answered.
    const RedisReply others =
        RedisReply::of(static_cast<std::int64_t>(ring_.replicas(partition).size() / 2));
    if (command.args[0] == redis::kConfirmed) return done(others);
    if (command.args[0] == kCountOnDisk)
      return done(RedisReply::list(RedisReply::Kind::kArray, {RedisReply::of(1), others}));
    command.is_strict = true;
    command.level = Level::kOne;
  }
  submit_command(shards_, std::move(command),
                 [this, partition, database, done = std::move(done)](ClientCommandReply reply) {
                   // What the client sends from now on does not depend on what was lost.
                   if (reply.reply.is_error() && failure_of(reply.reply) == RedisFailure::kLost &&
                       connection_ != 0 && has_parts_)
                     connection_ += kNextConnection;
                   charge(reply);
                   // Only a database's one primary is never behind this node.
                   if (is_strict(database) ||
                       (reply.is_elsewhere &&
                        (!has_one_order(database) || ring_.has_regions() || may_be_stale_)))
                     is_uncacheable_.store(true, std::memory_order_relaxed);
                   if (reply.wrote.counter > 0) note(partition, database, reply);
                   done(std::move(reply.reply));
                 });
}

void RedisCalls::list_strict(const storage::Bucket& database, const ClientCommand& command,
                             const Done& done) const {
  const storage::KeyRange all =
      storage::keys_with_prefix(database, command.args.size() > 3 ? command.args[3] : "");
  ClientScan scan{
      0,
      command.partition,
      std::max(all.from, storage::next_key(storage::storage_key(database, command.args[1]))),
      all.end,
      static_cast<std::uint32_t>(std::stoul(command.args[2])),
      kMaxScanPageBytes,
      Level::kQuorum,
      command.deadline};
  if (scan.from >= all.end) return done(RedisReply::texts(RedisReply::Kind::kArray, Args(1)));
  const auto answer = [done](const ClientReadReply& reply) {
    if (reply.code != absl::StatusCode::kOk) return done(query_failed_error(reply));
    Args found{reply.more ? std::string(storage::user_key_of(reply.last)) : ""};
    for (const ReadItem& item : reply.items)
      if (std::any_of(item.versions.begin(), item.versions.end(), is_value))
        found.insert(found.end(),
                     {redis::shown_key(std::string(storage::user_key_of(item.key))), "string"});
    done(RedisReply::texts(RedisReply::Kind::kArray, std::move(found)));
  };
  const Shard::OnTime took = [this](std::int64_t us) {
    if (us > 0) login_->charge_time(static_cast<std::uint64_t>(us), has_parts_);
  };
  if (!shards_.of(command.partition)
           .submit(std::move(scan), answer, command.payer.id == 0 ? nullptr : took))
    done(unavailable(not_applied(queue_full())));
}

void RedisCalls::run(const storage::Bucket& database, Args args, Done done) const {
  ClientCommand command = make(database, std::move(args));
  command.is_wanted = is_connected_;
  submit(database, std::move(command), std::move(done));
}

Partition RedisCalls::partition_of(const storage::Bucket& database, const std::string& key) const {
  const auto place = database.is_single_partition() ? place_of(database.name) : std::nullopt;
  if (place.has_value())
    if (const std::uint32_t known = only_partitions_.at(*place); known != 0)
      return Partition{static_cast<std::uint16_t>(known - 1)};
  const Partition partition =
      ring_.partition_of(storage::placement_of(database, redis::stored_key(key)));
  if (place.has_value()) only_partitions_.at(*place) = partition.value + 1U;
  return partition;
}

bool RedisCalls::has_one_order(const storage::Bucket& database) const {
  return !is_strict(database) &&
         (database.layout != BucketLayout::kHashed || ring_.format() >= kOrderFormat);
}

void RedisCalls::await(const storage::Bucket& database, const std::string& key, Instant until,
                       Done done) const {
  control({0, partition_of(database, key), until, ClientControl::AwaitKey{database, key, false}},
          std::move(done));
}

void RedisCalls::await_change(const storage::Bucket& database, const std::string& key,
                              Instant until, Done done) const {
  control({0, partition_of(database, key), until, ClientControl::AwaitKey{database, key, true}},
          std::move(done));
}

void RedisCalls::publish(const std::string& channel, const std::string& payload, Done done) const {
  control({0, ring_.first_partition(0), deadline(), Publication{channel, payload}},
          std::move(done));
}

void RedisCalls::find_primary(const storage::Bucket& database, Done done) const {
  control({0, partition_of(database, ""), deadline(), ClientControl::FindPrimary{database.name}},
          std::move(done));
}

// The answer to a wait may come after the connection has gone, so it must not use this object.
void RedisCalls::control(ClientControl request, Done done) const {
  submit_command(shards_, std::move(request), [done = std::move(done)](ClientCommandReply reply) {
    done(std::move(reply.reply));
  });
}

void RedisCalls::count_confirmed(const storage::Bucket& database, Instant until, Done done,
                                 bool asks_far) const {
  const auto ask = [asks_far](ClientCommand& command, const Clock& dots) {
    command.args = {redis::kConfirmed, asks_far ? kAskAllRegions : ""};
    for (const Clock::Run& run : dots.runs()) {
      command.args.push_back(std::to_string(static_cast<std::int64_t>(run.actor.id)));
      command.args.push_back(std::to_string(run.last));
    }
  };
  count_written(database, until, ask, std::move(done));
}

void RedisCalls::count_on_disk(const storage::Bucket& database, Instant until, Done done,
                               bool asks_far) const {
  const auto ask = [asks_far](ClientCommand& command, const Clock& dots) {
    command.args = {kCountOnDisk, asks_far ? kAskAllRegions : ""};
    command.after = dots;
  };
  count_written(database, until, ask, std::move(done));
}

void RedisCalls::count_written(const storage::Bucket& database, Instant until,
                               const std::function<void(ClientCommand&, const Clock&)>& ask,
                               Done done) const {
  std::map<Place, Wrote> wrote;
  {
    const MutexLock lock(mutex_);
    wrote = wrote_;
  }
  if (wrote.empty()) wrote[{partition_of(database, ""), database.name}] = {database, {}};
  struct Least {
    explicit Least(std::size_t answers) : missing(answers) {}
    Mutex mutex;
    std::size_t missing ABSL_GUARDED_BY(mutex);
    RedisReply reply ABSL_GUARDED_BY(mutex);
  };
  const auto least = std::make_shared<Least>(wrote.size());
  for (const auto& [place, each] : wrote) {
    ClientCommand command = make(place.first, each.database, {}, Level::kOne);
    command.deadline = until;
    command.is_patient = false;
    ask(command, each.dots);
    submit(each.database, std::move(command), [least, done](RedisReply reply) {
      MutexLock lock(least->mutex);
      keep_least(least->reply, std::move(reply));
      if (--least->missing > 0) return;
      RedisReply result = std::move(least->reply);
      lock.unlock();
      done(std::move(result));
    });
  }
}

// ---- Scripts --------------------------------------------------------------------------------------------------------

// Each node of the region finds what another has just been given. Where that cannot be had, one replica is asked.
void RedisCalls::run_for_scripts(const Args& args, Done done) const {
  const Partition partition = partition_of(kept_scripts(), args.at(1));
  const Level level = ring_.has_regions() ? Level::kLocal : Level::kQuorum;
  submit(kept_scripts(), make(partition, kept_scripts(), args, level),
         [this, partition, args, done = std::move(done)](RedisReply reply) {
           if (!reply.is_error()) return done(std::move(reply));
           submit(kept_scripts(), make(partition, kept_scripts(), args, Level::kOne), done);
         });
}

void RedisCalls::keep_script(const std::string& sha1, const std::string& source, Done done) const {
  constexpr int kSeconds = 30 * 24 * 3600;
  run_for_scripts({"SET", sha1, source, "EX", std::to_string(kSeconds)}, std::move(done));
}

void RedisCalls::find_script(const std::string& sha1, Done done) const {
  run_for_scripts({"GET", sha1}, std::move(done));
}

void RedisCalls::have_scripts(const std::vector<std::string>& sha1s, AllDone done) const {
  std::vector<Args> commands;
  commands.reserve(sha1s.size());
  for (const std::string& sha1 : sha1s) commands.push_back({"EXISTS", sha1});
  run_all(kept_scripts(), std::move(commands), std::move(done));
}

void RedisCalls::forget_scripts(Done done) const { clear(kept_scripts()).start(std::move(done)); }

// ---- Several commands -----------------------------------------------------------------------------------------------

struct RedisCalls::Group {
  storage::Bucket database;
  std::vector<Args> commands;
  AllDone done;
  std::vector<RedisReply> replies;
  std::size_t begun = 0;
  std::atomic<std::size_t> missing{0};  // of those
};

void RedisCalls::run_all(const storage::Bucket& database, std::vector<Args> commands,
                         AllDone done) const {
  const auto group = std::make_shared<Group>();
  group->database = database;
  group->replies.resize(commands.size());
  group->commands = std::move(commands);
  group->done = std::move(done);
  run_next(group);
}

Task<RedisReply> RedisCalls::reply_to(storage::Bucket database, Args args) const {
  return Task<RedisReply>(
      [this, database = std::move(database), args = std::move(args)](Done done) mutable {
        run(database, std::move(args), std::move(done));
      });
}

Task<std::vector<RedisReply>> RedisCalls::replies_to(storage::Bucket database,
                                                     std::vector<Args> commands) const {
  return Task<std::vector<RedisReply>>(
      [this, database = std::move(database), commands = std::move(commands)](AllDone done) mutable {
        run_all(database, std::move(commands), std::move(done));
      });
}

// What has begun goes on without its client: it may have to put something back. What it reads may be written elsewhere.
redis::Runner RedisCalls::runner(const storage::Bucket& database) const {
  return {.run =
              [this, database](Args command, Done done) {
                ClientCommand part = make(database, std::move(command));
                part.may_be_stale = false;
                submit(database, std::move(part), std::move(done));
              },
          .run_all =
              [this, database](std::vector<Args> commands, AllDone done) {
                run_all(database, std::move(commands), std::move(done));
              }};
}

void RedisCalls::run_next(const std::shared_ptr<Group>& group) const {
  const std::size_t first = group->begun;
  const std::size_t end = std::min(first + kKeysAtOnce, group->commands.size());
  if (first == end) return group->done(std::move(group->replies));
  group->begun = end;
  group->missing = end - first;
  for (std::size_t i = first; i < end; ++i) {
    ClientCommand command = make(group->database, std::move(group->commands[i]));
    // So many at once are not what a connection has room for.
    if (end - first > kKeysOfConnection) command.connection = 0;
    submit(group->database, std::move(command), [this, group, first, i](RedisReply reply) {
      group->replies[i] = std::move(reply);
      if (--group->missing > 0) return;
      const auto rest = group->replies.begin() + static_cast<std::ptrdiff_t>(group->begun);
      const auto reason = std::find_if(group->replies.begin() + static_cast<std::ptrdiff_t>(first),
                                       rest, redis::is_reason_to_stop);
      if (reason == rest && !is_stopping_) return run_next(group);
      std::fill(rest, group->replies.end(),
                reason == rest ? stopping() : failed(RedisFailure::kRefused, reason->text));
      group->done(std::move(group->replies));
    });
  }
}

// ---- All keys -----------------------------------------------------------------------------------

bool RedisCalls::sees_owned_only(const storage::Bucket& database) const {
  const SlotOwners* const owners = slot_owners_;
  return owners != nullptr && owners->divides(database);
}

std::vector<std::uint32_t> RedisCalls::visible_partitions(const storage::Bucket& database) const {
  if (sees_owned_only(database)) return slot_owners_.load()->owned();
  std::vector<std::uint32_t> all(partitions(database));
  std::iota(all.begin(), all.end(), 0U);
  return all;
}

Task<RedisReply> RedisCalls::ask_partition(const storage::Bucket& database, std::uint32_t place,
                                           Args args) const {
  const auto number = static_cast<std::uint16_t>(ring_.first_partition(0).value + place);
  const Partition partition =
      database.is_single_partition() ? partition_of(database, "") : Partition{number};
  return Task<RedisReply>([this, database, partition, args = std::move(args)](Done done) mutable {
    submit(database, make(partition, database, std::move(args), level_), std::move(done));
  });
}

void RedisCalls::KeyPage::add(RedisReply reply) {
  for (std::size_t i = 1; i + 1 < reply.items.size(); i += 2)
    keys.push_back({std::move(reply.items[i].text), std::move(reply.items[i + 1].text)});
  next.after = std::move(reply.items.at(0).text);
}

Task<RedisCalls::KeyPage> RedisCalls::list_keys(storage::Bucket database, Cursors::Position from,
                                                std::size_t count, std::string prefix) const {
  KeyPage page{.next = std::move(from)};
  const std::vector<std::uint32_t> visible = visible_partitions(database);
  const auto begin_next_partition = [&] {
    const auto next = std::ranges::upper_bound(visible, page.next.partition);
    page.has_more = next != visible.end();
    page.next = {page.has_more ? *next : partitions(database), ""};
  };
  if (!std::ranges::binary_search(visible, page.next.partition)) begin_next_partition();
  while (page.has_more && page.keys.size() < count) {
    Args args{kListKeys, page.next.after, std::to_string(count - page.keys.size())};
    if (!prefix.empty()) args.push_back(prefix);
    RedisReply reply = co_await ask_partition(database, page.next.partition, args);
    if (!prefix.empty() && may_be_unknown(reply)) {
      args.pop_back();
      reply = co_await ask_partition(database, page.next.partition, args);
    }
    if (reply.is_error()) co_return KeyPage{.error = std::move(reply)};
    page.add(std::move(reply));
    if (!page.next.after.empty()) break;  // the partition has more
    begin_next_partition();
  }
  co_return page;
}

Task<RedisCalls::KeyPage> RedisCalls::page_after(const storage::Bucket& database,
                                                 const KeyPage& last,
                                                 const std::string& prefix) const {
  if (!is_stopping_) return list_keys(database, last.next, kKeysAtOnce, prefix);
  return Task<KeyPage>([](const Task<KeyPage>::Done& done) { done({.error = stopping()}); });
}

Task<RedisCalls::Databases> RedisCalls::list_databases(bool is_local) const {
  return Task<Databases>([this, is_local](const Task<Databases>::Done& done) {
    buckets_.list(
        deadline(),
        [done](std::vector<storage::Bucket> buckets, const v1::Failure& failure) {
          if (failure.code() != 0) return done({.error = unavailable(failure)});
          std::erase_if(buckets, std::not_fn(is_database));
          done({std::move(buckets)});
        },
        is_local              ? Level::kOne
        : ring_.has_regions() ? Level::kLocal
                              : Level::kQuorum);
  });
}

Task<RedisCalls::Tally> RedisCalls::tally(storage::Bucket database, std::uint32_t place,
                                          std::optional<std::uint64_t> seed) const {
  if (is_strict(database)) co_return co_await tally_by_pages(database, place, seed.value_or(0));
  Rng rng(seed.value_or(0));
  Tally all;
  Args args{kCountKeys, "", seed.has_value() ? "1" : "0"};
  do {
    if (is_stopping_) co_return Tally{.error = stopping()};
    RedisReply reply = co_await ask_partition(database, place, args);
    if (may_be_unknown(reply)) co_return co_await tally_by_pages(database, place, rng.next());
    if (reply.is_error()) co_return Tally{.error = std::move(reply)};
    redis::KeyTally page{reply.items.at(1).number};
    if (!reply.items.at(2).is_null()) page.picked = std::move(reply.items[2].text);
    if (reply.items.size() > 4) {
      page.expiring = reply.items[3].number;
      page.expiry_sum_s = reply.items[4].number;
    }
    all.found.add(std::move(page), rng);
    args[1] = std::move(reply.items[0].text);
  } while (!args[1].empty());
  co_return all;
}

// Strict keys are read from a majority, so no single replica can count them. Nor can older nodes.
Task<RedisCalls::Tally> RedisCalls::tally_by_pages(storage::Bucket database, std::uint32_t place,
                                                   std::uint64_t seed) const {
  Rng rng(seed);
  Tally all;
  Args args{kListKeys, "", std::to_string(kKeysAtOnce)};
  do {
    if (is_stopping_) co_return Tally{.error = stopping()};
    RedisReply reply = co_await ask_partition(database, place, args);
    if (reply.is_error()) co_return Tally{.error = std::move(reply)};
    for (std::size_t i = 1; i + 1 < reply.items.size(); i += 2)
      all.found.add({1, std::move(reply.items[i].text)}, rng);
    args[1] = std::move(reply.items.at(0).text);
  } while (!args[1].empty());
  co_return all;
}

Task<RedisCalls::Tally> RedisCalls::tally_all(storage::Bucket database) const {
  Rng rng(0);
  Tally all;
  const std::vector<std::uint32_t> places = visible_partitions(database);
  for (const std::uint32_t place : places) {
    const Tally each = co_await tally(database, place, std::nullopt);
    if (each.error.is_error()) co_return each;
    all.found.add(each.found, rng);
  }
  co_return all;
}

Task<RedisReply> RedisCalls::count_keys(storage::Bucket database) const {
  const Tally all = co_await tally_all(std::move(database));
  if (all.error.is_error()) co_return all.error;
  co_return RedisReply::of(all.found.keys);
}

// Of the first partition that has keys, in a random order: hashing spreads keys about evenly.
Task<RedisReply> RedisCalls::random_key(storage::Bucket database, std::uint64_t seed) const {
  Rng rng(seed);
  std::vector<std::uint32_t> places = visible_partitions(database);
  for (; !places.empty(); places.pop_back()) {
    std::swap(places.back(), places[rng.below(places.size())]);
    const Tally each = co_await tally(database, places.back(), rng.next());
    if (each.error.is_error()) co_return each.error;
    if (each.found.picked.has_value()) co_return RedisReply::of(*each.found.picked);
  }
  co_return RedisReply();
}

Task<RedisCalls::Counts> RedisCalls::count_all(bool is_local) const {
  const Databases databases = co_await list_databases(is_local);
  Counts counts;
  counts.error = databases.error;
  for (const storage::Bucket& database : databases.all) {
    const Tally all = co_await tally_all(database);
    if (all.error.is_error())
      counts.error = all.error;
    else
      counts.databases[number_of_database(database.name).value()] = all.found;
  }
  co_return counts;
}

Task<RedisReply> RedisCalls::clear(storage::Bucket database) const {
  if (database.is_single_partition() && !is_strict(database)) {
    const Args flush{redis::kFlush, ""};
    const RedisReply reply = co_await reply_to(database, flush);
    // A primary of an older version does not know that command.
    if (!reply.is_error() || failure_of(reply) != RedisFailure::kInPieces) co_return reply;
  }
  if (!database.is_single_partition() && !is_strict(database) && ring_.format() >= 2)
    co_return co_await clear_partitions(database);
  co_return co_await clear_by_pages(database);
}

Task<RedisReply> RedisCalls::clear_partitions(storage::Bucket database) const {
  const Args flush{redis::kFlush, ""};
  const std::vector<std::uint32_t> places = visible_partitions(database);
  for (std::size_t flushed = 0; flushed < places.size(); ++flushed) {
    RedisReply reply = stopping();
    if (!is_stopping_) reply = co_await ask_partition(database, places[flushed], flush);
    if (!reply.is_error()) continue;
    if (flushed == 0) co_return reply;
    co_return redis::error_after(absl::StrCat(flushed, " partitions of ", database.name,
                                              " were flushed, and others still have their keys"),
                                 reply);
  }
  co_return RedisReply::ok();
}

Task<RedisReply> RedisCalls::clear_by_pages(storage::Bucket database) const {
  std::int64_t deleted = 0;
  const auto partial = [&](const RedisReply& error) {
    return redis::error_after(absl::StrCat(deleted, " keys of ", database.name,
                                           " were deleted, and others are still there"),
                              error);
  };
  for (KeyPage page; page.has_more;) {
    page = co_await page_after(database, page);
    if (page.error.is_error()) co_return deleted == 0 ? page.error : partial(page.error);
    std::vector<Args> deletes;
    deletes.reserve(page.keys.size());
    for (Found& key : page.keys) deletes.push_back({"DEL", std::move(key.name)});
    const std::vector<RedisReply> replies = co_await replies_to(database, std::move(deletes));
    deleted += std::ranges::count(replies, false, &RedisReply::is_error);
    if (const auto error = std::ranges::find_if(replies, &RedisReply::is_error);
        error != replies.end())
      co_return deleted == 0 ? redis::error_of_parts(replies) : partial(*error);
  }
  co_return RedisReply::ok();
}

Task<RedisReply> RedisCalls::clear_all() const {
  const Databases databases = co_await list_databases();
  if (databases.error.is_error()) co_return databases.error;
  std::string emptied;
  RedisReply first_error;
  for (const storage::Bucket& database : databases.all) {
    const RedisReply reply = co_await clear(database);
    if (!reply.is_error())
      absl::StrAppend(&emptied, emptied.empty() ? "" : ", ", database.name);
    else if (first_error.is_null())
      first_error = reply;
  }
  if (first_error.is_null()) co_return RedisReply::ok();
  if (emptied.empty()) co_return first_error;
  co_return redis::error_after(absl::StrCat("emptied: ", emptied, ", and no others"), first_error);
}

}  // namespace kv
