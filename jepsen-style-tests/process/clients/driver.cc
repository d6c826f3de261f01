// Drives the C++ library. See README.md.
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>
#include <random>
#include <thread>

#include "kv/client.h"
#include "kv/codec.h"
#include "kv/lock.h"

namespace kv::client {
namespace {

using Json = nlohmann::json;
using std::chrono::milliseconds;
using Texts = std::vector<std::string>;

template <typename T>
T must(Result<T> result) {
  if (!result.ok()) throw Failure(result.failure());
  return std::move(result).value();
}

void must(const std::optional<Failure>& failure) {
  if (failure.has_value()) throw Failure(*failure);
}

class Watcher {
 public:
  // Returns once the watch has begun.
  Watcher(Client& client, WatchOptions options)
      : thread_([this, &client, options](std::stop_token stop) mutable {
          options.stop = std::move(stop);
          follow(client, options);
        }) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return token_.has_value() || failure_.has_value(); });
    must(failure_);
  }

  Json poll() {
    const std::lock_guard lock(mutex_);
    if (events_.empty()) must(failure_);
    return {{"events", std::exchange(events_, Json::array())}, {"token", encode_base64(*token_)}};
  }

 private:
  void follow(Client& client, const WatchOptions& options) {
    const auto ended = client.watch(options, [&](WatchUpdate&& update) {
      const std::lock_guard lock(mutex_);
      if (update.event.has_value()) {
        Texts values;
        for (const auto& version : update.event->shown) values.push_back(version.value);
        events_.push_back({{"key", update.event->key}, {"values", values}});
      }
      token_ = update.token;
      changed_.notify_all();
      return true;
    });
    const std::lock_guard lock(mutex_);
    if (!ended.ok()) failure_ = ended.failure();
    changed_.notify_all();
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  Json events_ = Json::array();
  std::optional<std::string> token_;
  std::optional<Failure> failure_;
  std::jthread thread_;
};

class Driver {
 public:
  Json answer(const std::string& line) {
    request_ = Json::parse(line);
    session_.bytes = bytes("session");
    ok_ = Json::object();
    try {
      operations_.at(text("op"))();
    } catch (const Failure& failure) {
      return {{"error",
               {{"code", absl::StatusCodeToString(failure.code)},
                {"unknown", failure.outcome == Outcome::kUnknown},
                {"message", failure.message},
                {"retry_after_ms", failure.retry_after.count()}}}};
    }
    if (request_.contains("session")) ok_["session"] = encode_base64(session_.bytes);
    return {{"ok", ok_}};
  }

 private:
  using Change = LeafChange::Kind;
  struct Held {
    std::atomic<bool> is_lost = false;
    std::unique_ptr<Lock> lock;
  };

  std::string text(const char* name) const { return request_.value(name, ""); }
  std::string bytes(const char* name) const { return decode_base64(text(name)).value(); }
  milliseconds time(const char* name) const { return milliseconds(request_.value(name, 0)); }
  milliseconds timeout() const { return time("timeout_ms"); }
  std::int64_t amount() const { return std::stoll(text("amount")); }
  Texts path() const { return request_.value("path", Texts{}); }
  Session* session() { return request_.contains("session") ? &session_ : nullptr; }

  Level level() const {
    const std::map<std::string, Level> levels{{"", Level::kDefault},
                                              {"one", Level::kOne},
                                              {"local", Level::kLocal},
                                              {"quorum", Level::kQuorum},
                                              {"all", Level::kAll}};
    return levels.at(text("level"));
  }

  ReadOptions reading() {
    return {.bucket = text("bucket"), .level = level(), .timeout = timeout(), .session = session()};
  }

  WriteOptions writing() {
    WriteOptions options{.bucket = text("bucket"),
                         .level = level(),
                         .timeout = timeout(),
                         .token = bytes("token"),
                         .ttl = time("ttl_ms"),
                         .session = session(),
                         .request_id = text("request_id")};
    if (text("condition") == "if_absent") options.condition = Condition::kIfAbsent;
    if (text("condition") == "if_current") options.condition = Condition::kIfCurrent;
    if (options.request_id.empty() && !discovers_) {
      options.request_id = absl::StrCat(random_(), "-", random_());
      options.first_attempt = true;
    }
    return options;
  }

  void connect() {
    watchers_.clear();
    locks_.clear();
    const auto endpoints = request_.at("endpoints").get<Texts>();
    const Credentials credentials{.authority_file = text("authority_file"),
                                  .certificate_file = text("certificate_file"),
                                  .key_file = text("key_file"),
                                  .user = text("user"),
                                  .password = text("password")};
    discovers_ = request_.value("discover", false);
    const bool unary_only = request_.value("unary_only", false);
    client_ =
        (discovers_
             ? Client::connect(
                   endpoints,
                   {.timeout = timeout(), .credentials = credentials, .unary_only = unary_only})
             : Client::create(
                   {.endpoints = endpoints, .credentials = credentials, .unary_only = unary_only}))
            .value();
  }

  // Answers the requests on several threads. Each has its own driver, and all share the client.
  void concurrently() {
    constexpr std::size_t kThreads = 64;
    const Json& requests = request_.at("requests");
    std::vector<Json> answers(requests.size());
    std::atomic<std::size_t> next = 0;
    std::vector<std::jthread> threads(std::min(kThreads, answers.size()));
    for (std::jthread& thread : threads) {
      thread = std::jthread([&] {
        Driver driver;
        driver.client_ = client_;
        driver.discovers_ = discovers_;
        for (std::size_t i = next++; i < answers.size(); i = next++)
          answers[i] = driver.answer(requests[i].dump());
      });
    }
    threads.clear();
    ok_["answers"] = answers;
  }

  void create_bucket() {
    const Bucket bucket{.name = text("bucket"),
                        .policy = text("policy"),
                        .ttl = time("ttl_ms"),
                        .merge = text("merge"),
                        .separator = text("separator")};
    must(client_->create_bucket(bucket, timeout()));
  }

  void set_bucket_ttl() {
    must(client_->set_bucket_ttl(text("bucket"), time("ttl_ms"), timeout()));
  }

  void delete_bucket() {
    ok_["name_is_free"] = must(client_->delete_bucket(text("bucket"), timeout())).name_is_free;
  }

  void buckets() {
    for (const Bucket& bucket : must(client_->buckets(timeout())))
      ok_["buckets"].push_back({{"name", bucket.name}, {"policy", bucket.policy}});
  }

  GetResult read() { return must(client_->get(text("key"), reading())); }

  void get() {
    const GetResult got = read();
    ok_ = {{"values", got.values},
           {"token", encode_base64(got.token)},
           {"expires_ms", got.expires_ms}};
  }

  void put() {
    ok_["token"] = encode_base64(must(client_->put(text("key"), text("value"), writing())).token);
  }

  void del() { ok_["token"] = encode_base64(must(client_->del(text("key"), writing())).token); }

  void delete_if_exists() {
    ok_["existed"] = !must(client_->delete_if_exists(text("key"), writing())).absent;
  }

  void touch() { ok_["existed"] = !must(client_->touch(text("key"), writing())).absent; }

  void add() {
    const WriteResult written = must(
        writing().ttl.count() == 0
            ? client_->add(text("key"), amount(), writing())
            : client_->update(text("key"), {}, {.kind = LeafChange::Kind::kAdd, .amount = amount()},
                              writing()));
    if (written.sum.has_value()) ok_["sum"] = std::to_string(*written.sum);
  }

  void counter() {
    const Texts values = read().values;
    ok_["value"] = values.empty() ? "0" : values.front();
  }

  // The expiry that modify() of the packages gives to the new value.
  std::int64_t kept_expiry(const GetResult& got) {
    const auto [first, last] = std::minmax_element(got.expires_ms.begin(), got.expires_ms.end());
    if (got.expires_ms.empty() || *first == 0) return 0;
    for (const Bucket& bucket : must(client_->buckets(timeout())))
      if (bucket.name == text("bucket") && bucket.ttl.count() > 0) return 0;
    return *last;
  }

  void modify() {
    using Cart = std::map<std::string, int>;
    while (true) {
      const GetResult got = read();
      Cart cart;
      for (const std::string& value : got.values)
        for (const auto& [item, count] : Json::parse(value).get<Cart>())
          cart[item] = std::max(cart[item], count);
      cart[text("item")] += request_.value("count", 0);
      WriteOptions options = writing();
      options.token = got.token;
      if (options.ttl.count() == 0) options.expires_ms = kept_expiry(got);
      options.condition = got.values.empty() ? Condition::kIfAbsent : Condition::kIfCurrent;
      const auto written = client_->put(text("key"), Json(cart).dump(), options);
      if (written.ok()) return;
      const Failure& failure = written.failure();
      const bool lost_race = failure.code == absl::StatusCode::kAborted ||
                             failure.code == absl::StatusCode::kAlreadyExists ||
                             failure.code == absl::StatusCode::kOutOfRange;
      if (!lost_race || failure.outcome == Outcome::kUnknown) throw Failure(failure);
    }
  }

  void update(const std::string& policy, const LeafChange& change) {
    const Leaf leaf{.path = path(), .policy = policy, .element = text("element")};
    must(client_->update(text("key"), leaf, change, writing()));
  }

  void change_element(Change kind) { update(path().empty() ? "" : "set", {.kind = kind}); }

  void set_has() {
    const Leaf leaf{
        .path = path(), .policy = path().empty() ? "" : "set", .element = text("element")};
    ok_["has"] = must(client_->has(text("key"), leaf, reading()));
  }

  void set_size() { ok_["size"] = must(client_->size(text("key"), path(), reading())); }

  void map_flag() {
    update("flag", {.kind = request_.value("on", false) ? Change::kPresent : Change::kAbsent});
  }

  void remove() {
    if (request_.contains("policy")) return update(text("policy"), {.kind = Change::kRemove});
    must(client_->remove(text("key"), path(), writing()));
  }

  void leaves() {
    ok_["leaves"] = ok_["members"] = Json::array();
    must(client_->leaves(text("key"), path(), reading(), [&](LeafEntry&& entry) {
      ok_["members"].push_back(entry.leaf.element);
      ok_["leaves"].push_back({{"path", entry.leaf.path},
                               {"policy", entry.leaf.policy},
                               {"element", entry.leaf.element},
                               {"value", entry.value}});
      return true;
    }));
  }

  void scan() {
    const ScanOptions options{.bucket = text("bucket"),
                              .level = level(),
                              .timeout = timeout(),
                              .prefix = text("prefix"),
                              .start = text("start"),
                              .end = text("end"),
                              .limit = request_.value("limit", 0U),
                              .reverse = request_.value("reverse", false),
                              .session = session()};
    ok_["entries"] = Json::array();
    must(client_->scan(options, [&](ScanEntry&& entry) {
      const Leaf leaf = entry.leaf.value_or(Leaf{});
      ok_["entries"].push_back({{"key", entry.key},
                                {"values", entry.values},
                                {"path", leaf.path},
                                {"policy", leaf.policy},
                                {"element", leaf.element}});
      return true;
    }));
  }

  void watch() {
    WatchOptions options{.bucket = text("bucket"),
                         .prefix = text("prefix"),
                         .token = bytes("token"),
                         .timeout = timeout(),
                         .cluster = request_.value("cluster", true)};
    if (request_.contains("key")) options.key = text("key");
    watchers_.try_emplace(text("id"), *client_, options);
  }

  void lock() {
    Held& held = locks_[text("id")];
    LockOptions options{.bucket = text("bucket"), .wait = time("wait_ms"), .timeout = timeout()};
    options.on_lost = [&held](const Failure&) { held.is_lost = true; };
    options.fair = request_.value("fair", false);
    options.value = text("value");
    options.min_hold = time("min_hold_ms");
    held.lock = must(Lock::take(*client_, text("key"), time("ttl_ms"), options));
    ok_["fence"] = std::to_string(held.lock->fence());
  }

  void lock_state() {
    const Held& held = locks_.at(text("id"));
    ok_ = {{"held", held.lock->is_held()}, {"lost", held.is_lost.load()}};
  }

  void lock_holder() {
    const auto holder =
        must(Lock::holder(*client_, text("key"), {.bucket = text("bucket"), .timeout = timeout()}));
    ok_ = {{"held", holder.has_value()}, {"value", holder.has_value() ? holder->value : ""}};
  }

  const std::map<std::string, std::function<void()>> operations_{
      {"connect", [this] { connect(); }},
      {"concurrently", [this] { concurrently(); }},
      {"create_bucket", [this] { create_bucket(); }},
      {"buckets", [this] { buckets(); }},
      {"drop_bucket", [this] { must(client_->drop_bucket(text("bucket"), timeout())); }},
      {"set_bucket_ttl", [this] { set_bucket_ttl(); }},
      {"delete_bucket", [this] { delete_bucket(); }},
      {"get", [this] { get(); }},
      {"put", [this] { put(); }},
      {"delete", [this] { del(); }},
      {"delete_if_exists", [this] { delete_if_exists(); }},
      {"touch", [this] { touch(); }},
      {"add", [this] { add(); }},
      {"counter", [this] { counter(); }},
      {"modify", [this] { modify(); }},
      {"set_add", [this] { change_element(Change::kPresent); }},
      {"set_remove", [this] { change_element(Change::kAbsent); }},
      {"set_has", [this] { set_has(); }},
      {"set_size", [this] { set_size(); }},
      {"set_members", [this] { leaves(); }},
      {"map_put", [this] { update("register", {.kind = Change::kPut, .value = text("value")}); }},
      {"map_add", [this] { update("counter", {.kind = Change::kAdd, .amount = amount()}); }},
      {"map_remove", [this] { remove(); }},
      {"map_flag", [this] { map_flag(); }},
      {"set_delete", [this] { remove(); }},
      {"map_delete", [this] { remove(); }},
      {"leaves", [this] { leaves(); }},
      {"scan", [this] { scan(); }},
      {"watch", [this] { watch(); }},
      {"watch_poll", [this] { ok_ = watchers_.at(text("id")).poll(); }},
      {"watch_close", [this] { watchers_.erase(text("id")); }},
      {"lock", [this] { lock(); }},
      {"lock_state", [this] { lock_state(); }},
      {"lock_holder", [this] { lock_holder(); }},
      {"publish", [this] { must(locks_.at(text("id")).lock->publish(text("value"))); }},
      {"unlock", [this] { must(locks_.extract(text("id")).mapped().lock->release()); }}};

  Json request_;
  Json ok_;
  Session session_;
  std::random_device random_;
  bool discovers_ = false;
  std::shared_ptr<Client> client_;
  std::map<std::string, Watcher> watchers_;
  std::map<std::string, Held> locks_;
};

}  // namespace
}  // namespace kv::client

int main() {
  std::ios::sync_with_stdio(false);
  kv::client::Driver driver;
  for (std::string line; std::getline(std::cin, line);)
    std::cout << driver.answer(line) << std::endl;
}
