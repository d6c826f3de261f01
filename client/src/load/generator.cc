#include "client/src/load/generator.h"

#include <absl/strings/str_cat.h>
#include <grpcpp/alarm.h>
#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <limits>
#include <map>
#include <optional>
#include <random>
#include <thread>
#include <utility>

#include "client/src/failure.h"
#include "client/src/messages.h"
#include "client/src/node.h"
#include "client/src/stream/node_stream.h"

namespace kv::client::load {
namespace {

// One thread answers tens of thousands of requests a second; most processors are left to the nodes.
std::size_t count_threads(std::size_t callers, std::size_t endpoints) {
  const std::size_t by_machine =
      std::clamp<std::size_t>(std::thread::hardware_concurrency() / 4, 1, 8);
  return std::min(by_machine, (callers + endpoints - 1) / endpoints);
}

RequestKind request_kind(Kind kind) {
  return kind == Kind::kGet || kind == Kind::kScan ? RequestKind::kRead : RequestKind::kWrite;
}

}  // namespace

struct LoadGenerator::Shared {
  Shared(const LoadOptions& load_options, Workload& load_workload)
      : options(load_options),
        workload(load_workload),
        get(get_request("", {.bucket = options.bucket, .level = options.level})),
        put(put_request(
            "", "",
            {.bucket = options.bucket, .level = options.level, .durability = options.durability})) {
    // Values are windows into this: each is different, none is made anew, and none can be compressed.
    constexpr std::size_t kWindows = 4096;
    Random random(1);
    random_bytes.resize(options.value_size + kWindows);
    for (char& byte : random_bytes) byte = static_cast<char>(random());
  }

  bool is_over(Clock::time_point now) const {
    return now >= until || stopped.load(std::memory_order_relaxed);
  }

  void set_value(Random& random, std::string& value) const {
    const std::size_t windows = random_bytes.size() - options.value_size;
    value.assign(random_bytes, random() % windows, options.value_size);
  }

  // When the next request is to be sent, by the rate that is wanted.
  Clock::time_point next_due() {
    const double requests_per_s =
        static_cast<double>(options.rate) / static_cast<double>(options.pipeline);
    const std::chrono::duration<double> after(static_cast<double>(due.fetch_add(1)) /
                                              requests_per_s);
    return from - options.warmup + std::chrono::duration_cast<Clock::duration>(after);
  }

  const LoadOptions options;
  Workload& workload;
  // What all requests have in common.
  const v1::GetRequest get;
  const v1::PutRequest put;
  std::string random_bytes;
  // Written by start(), before the threads begin.
  Clock::time_point from{};
  Clock::time_point until{};
  std::atomic<std::uint64_t> due{0};  // requests that have got their time
  std::atomic<bool> stopped{false};
  std::atomic<Clock::duration::rep> stopped_at{0};
};

// Some of the callers, with the thread that sends for them and takes their answers.
class LoadGenerator::Worker {
 public:
  explicit Worker(Shared& shared);

  void add_endpoint(const std::shared_ptr<Node>& node, std::shared_ptr<Node::Stubs> stubs) {
    targets_.push_back({node->address(), std::move(stubs), NodeStream(node, queue_, completions_)});
  }
  void add_caller(std::size_t endpoint, std::uint64_t seed);

  void start() {
    thread_ = std::thread([this] { run(); });
  }

  void join() {
    if (thread_.joinable()) thread_.join();
  }

  // After join().
  void add_to(LoadReport& report) const {
    report.streamed += streamed_;
    for (std::size_t i = 0; i < kKinds; ++i) {
      report.by_kind[i].latency.add(outcomes_[i].latency);
      report.by_kind[i].errors += outcomes_[i].errors;
      report.by_kind[i].absent += outcomes_[i].absent;
    }
    for (const auto& entry : failures_) {
      const std::pair<Failure, std::uint64_t>& mine = entry.second;
      const auto same =
          std::find_if(report.failures.begin(), report.failures.end(),
                       [&](const auto& each) { return each.first.message == mine.first.message; });
      if (same == report.failures.end())
        report.failures.push_back(mine);
      else
        same->second += mine.second;
    }
  }

  std::uint64_t answered() const { return answered_.load(std::memory_order_relaxed); }
  std::uint64_t failed() const { return failed_.load(std::memory_order_relaxed); }

 private:
  class Caller;
  struct Target {
    std::string address;
    std::shared_ptr<Node::Stubs> stubs;
    NodeStream stream;
  };

  void run();
  void handle_next_event();

  // Gives a put its key, a value, and a request id of the same size as the library's.
  void fill(v1::PutRequest& put, std::uint64_t record, Random& random) {
    write_key(record, *put.mutable_key());
    shared_.set_value(random, *put.mutable_value());
    if (!shared_.options.request_ids) return;
    const std::uint64_t id[] = {ids_(), ids_()};
    put.mutable_request_id()->assign(reinterpret_cast<const char*>(id), sizeof id);
    put.set_first_attempt(true);
  }

  bool counts(Clock::time_point now) const { return now >= shared_.from && !shared_.is_over(now); }

  void succeeded(Kind kind, Clock::time_point started, Clock::time_point now, bool absent) {
    add_one(answered_);
    if (!counts(now)) return;
    Outcomes& outcomes = outcomes_[static_cast<std::size_t>(kind)];
    outcomes.latency.add(now - started);
    if (absent) ++outcomes.absent;
  }

  void failed(Kind kind, Clock::time_point now, const Failure& failure) {
    constexpr std::size_t kMaxReasons = 20;
    add_one(answered_);
    add_one(failed_);
    if (!counts(now)) return;
    ++outcomes_[static_cast<std::size_t>(kind)].errors;
    if (failures_.size() >= kMaxReasons && !failures_.contains(failure.message)) return;
    ++failures_.try_emplace(failure.message, failure, 0).first->second.second;
  }

  // Only this thread writes, so no atomic addition is needed.
  static void add_one(std::atomic<std::uint64_t>& counter) {
    counter.store(counter.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  }

  Shared& shared_;
  grpc::CompletionQueue queue_;
  Completions completions_;
  std::deque<Target> targets_;
  std::mt19937_64 ids_;  // Unlike keys and values, request ids must differ from run to run.
  std::size_t active_callers_ = 0;
  std::uint64_t streamed_ = 0;
  std::vector<std::unique_ptr<Caller>> callers_;
  std::array<Outcomes, kKinds> outcomes_{};
  std::map<std::string, std::pair<Failure, std::uint64_t>> failures_;
  std::atomic<std::uint64_t> answered_{0};
  std::atomic<std::uint64_t> failed_{0};
  std::thread thread_;
};

// Sends one request after another, each when the last one is answered. All of it runs on the worker's thread.
class LoadGenerator::Worker::Caller {
 public:
  Caller(Worker& worker, Target& target, std::uint64_t seed)
      : worker_(worker),
        shared_(worker.shared_),
        node_(*target.stubs),
        stub_(*node_.key_value),
        stream_(target.stream),
        address_(target.address),
        random_(seed),
        operations_(shared_.options.pipeline),
        event_([this](bool ok) { resume(ok); }) {
    *get_.request.mutable_get() = shared_.get;
    *put_.request.mutable_put() = shared_.put;
    get_.on_complete = [this] { take_streamed(get_); };
    put_.on_complete = [this] { take_streamed(put_); };
  }

  // The next request, now or when it is due.
  void go_on(Clock::time_point now) {
    due_ = shared_.options.rate == 0 ? now : shared_.next_due();
    if (reply_.status.error_code() == grpc::StatusCode::RESOURCE_EXHAUSTED)
      if (const auto asked_for = failure_of(Kind::kGet).retry_after; asked_for.count() > 0)
        due_ = std::max(due_, now + asked_for);
    if (due_ <= now) return begin(due_);
    wait(now);
  }

 private:
  enum class State { kWaiting, kGet, kPut, kBatch, kScanning, kScanned };

  void resume(bool ok) {
    const Clock::time_point now = Clock::now();
    if (!proceed(ok, now)) return;
    if (shared_.is_over(now))
      --worker_.active_callers_;
    else
      go_on(now);
  }

  // Returns false if the exchange needs a unary call.
  bool stream(Exchange& exchange) {
    exchange.deadline = Clock::now() + shared_.options.timeout;
    is_streamed_ = !shared_.options.unary_only && stream_.submit(exchange);
    return is_streamed_;
  }

  void take_streamed(const Exchange& exchange) {
    if (exchange.is_left_out()) return send_unary_get();
    reply_ = exchange.reply;
    resume(true);
  }

  // Takes what the queue has said. True: the request is answered, and noted; or the end has come before it.
  bool proceed(bool ok, Clock::time_point now) {
    switch (state_) {
      case State::kWaiting:
        if (shared_.is_over(now)) return true;
        if (due_ > now)
          wait(now);
        else
          begin(now);
        return false;
      case State::kGet:
        if (reply_.status.ok() && operations_[0].kind == Kind::kReadModifyWrite) {
          send_put(get_.result.get().token());
          return false;
        }
        note(now, reply_.status.ok() && get_.result.get().values().empty());
        return true;
      case State::kPut:
        note(now, false);
        return true;
      case State::kBatch:
        return take_batch(now);
      case State::kScanning:
        state_ = ok ? State::kScanning : State::kScanned;
        if (ok)
          scan_reader_->Read(&page_, &event_);
        else
          scan_reader_->Finish(&reply_.status, &event_);
        return false;
      case State::kScanned:
        note(now, false);
        return true;
    }
    return true;
  }

  // For some time only, since the end may come first.
  void wait(Clock::time_point now) {
    constexpr Clock::duration kLook = std::chrono::milliseconds(100);
    state_ = State::kWaiting;
    alarm_.Set(&worker_.queue_, std::chrono::system_clock::now() + std::min(due_ - now, kLook),
               &event_);
  }

  void begin(Clock::time_point started) {
    started_ = started;
    for (Operation& operation : operations_) operation = shared_.workload.next(random_);
    if (operations_.size() > 1) {
      send_first_batch();
    } else if (operations_[0].kind == Kind::kScan) {
      send_scan();
    } else if (operations_[0].kind == Kind::kGet || operations_[0].kind == Kind::kReadModifyWrite) {
      write_key(operations_[0].record, *get_.request.mutable_get()->mutable_key());
      state_ = State::kGet;
      if (!stream(get_)) send_unary_get();
    } else {
      send_put("");
    }
  }

  grpc::ClientContext& new_context() {
    // They lie in the memory of their call, which ends with its context.
    get_reader_.reset();
    write_reader_.reset();
    batch_reader_.reset();
    scan_reader_.reset();
    is_streamed_ = false;
    reply_ = {};
    context_.emplace();
    node_.prepare(*context_, Clock::now() + shared_.options.timeout);
    // A broken connection then takes until the deadline, instead of as many errors as a processor can make.
    context_->set_wait_for_ready(true);
    return *context_;
  }

  void send_unary_get() {
    get_reader_ = stub_.AsyncGet(&new_context(), get_.request.get(), &worker_.queue_);
    get_reader_->Finish(get_.result.mutable_get(), &reply_.status, &event_);
  }

  void send_put(const std::string& token) {
    v1::PutRequest& put = *put_.request.mutable_put();
    worker_.fill(put, operations_[0].record, random_);
    put.set_token(token);
    state_ = State::kPut;
    if (stream(put_)) return;
    write_reader_ = stub_.AsyncPut(&new_context(), put, &worker_.queue_);
    write_reader_->Finish(put_.result.mutable_write(), &reply_.status, &event_);
  }

  void send_scan() {
    ScanOptions scan{.bucket = shared_.options.bucket,
                     .level = shared_.options.level,
                     .limit = operations_[0].length};
    if (shared_.workload.mix().is_grouped) {
      scan.prefix = group_prefix(operations_[0].record);
      scan.reverse = true;
    } else {
      write_key(operations_[0].record, scan.start);
    }
    const v1::ScanRequest request = scan_request(scan, "", 0);
    state_ = State::kScanning;
    scan_reader_ = stub_.AsyncScan(&new_context(), request, &worker_.queue_, &event_);
  }

  // The messages of the last batch are used again where they are of the same kind.
  void send_first_batch() {
    while (batch_.operations_size() < static_cast<int>(operations_.size())) batch_.add_operations();
    for (std::size_t i = 0; i < operations_.size(); ++i) {
      v1::BatchRequest::Operation& sent = *batch_.mutable_operations(static_cast<int>(i));
      const Kind kind = operations_[i].kind;
      if (kind == Kind::kGet || kind == Kind::kReadModifyWrite) {
        if (!sent.has_get()) *sent.mutable_get() = shared_.get;
        write_key(operations_[i].record, *sent.mutable_get()->mutable_key());
      } else {
        if (!sent.has_put()) *sent.mutable_put() = shared_.put;
        worker_.fill(*sent.mutable_put(), operations_[i].record, random_);
      }
    }
    writes_back_ = false;
    send_batch(batch_);
  }

  void send_batch(const v1::BatchRequest& request) {
    state_ = State::kBatch;
    batch_reader_ = stub_.AsyncBatch(&new_context(), request, &worker_.queue_);
    batch_reader_->Finish(&results_, &reply_.status, &event_);
  }

  // The writes of read-modify-writes follow in a batch of their own.
  bool take_batch(Clock::time_point now) {
    v1::BatchRequest back;
    int next_result = 0;
    for (Operation& operation : operations_) {
      const bool modifies = operation.kind == Kind::kReadModifyWrite;
      if (writes_back_ && !modifies) continue;
      if (!reply_.status.ok() || next_result >= results_.results_size()) {
        worker_.failed(operation.kind, now, failure_of(operation.kind));
        continue;
      }
      const v1::BatchResponse::Result& result = results_.results(next_result++);
      if (result.has_failure()) {
        worker_.failed(operation.kind, now,
                       to_failure(result.failure(), request_kind(operation.kind)));
        if (modifies) operation.kind = Kind::kGet;  // nothing to write back
      } else if (modifies && !writes_back_) {
        v1::PutRequest& put = *back.add_operations()->mutable_put();
        put = shared_.put;
        worker_.fill(put, operation.record, random_);
        put.set_token(result.get().token());
      } else {
        worker_.succeeded(operation.kind, started_, now,
                          result.has_get() && result.get().values().empty());
      }
    }
    writes_back_ = back.operations_size() > 0;
    if (writes_back_) send_batch(back);
    return !writes_back_;
  }

  void note(Clock::time_point now, bool absent) {
    const Kind kind = operations_[0].kind;
    if (reply_.status.ok() && is_streamed_ && worker_.counts(now)) ++worker_.streamed_;
    if (reply_.status.ok())
      worker_.succeeded(kind, started_, now, absent);
    else
      worker_.failed(kind, now, failure_of(kind));
  }

  Failure failure_of(Kind kind) const {
    if (!reply_.status.ok()) return judge_reply(reply_, request_kind(kind), address_).failure;
    return {.code = absl::StatusCode::kInternal,
            .message = absl::StrCat(address_, " did not answer every operation of a batch"),
            .outcome = kind == Kind::kGet ? Outcome::kNotApplied : Outcome::kUnknown};
  }

  Worker& worker_;
  Shared& shared_;
  const Node::Stubs& node_;
  v1::KeyValue::Stub& stub_;
  NodeStream& stream_;
  const std::string& address_;
  Random random_;
  std::vector<Operation> operations_;  // of the request under way
  Clock::time_point started_{};
  State state_ = State::kGet;
  bool writes_back_ = false;
  Clock::time_point due_{};  // the request that is to be sent next
  grpc::Alarm alarm_;

  std::optional<grpc::ClientContext> context_;
  QueueEvent event_;
  Reply reply_;
  bool is_streamed_ = false;
  Exchange get_;
  Exchange put_;
  v1::BatchRequest batch_;
  v1::BatchResponse results_;
  v1::ScanResponse page_;
  std::unique_ptr<grpc::ClientAsyncResponseReader<v1::GetResponse>> get_reader_;
  std::unique_ptr<grpc::ClientAsyncResponseReader<v1::WriteResponse>> write_reader_;
  std::unique_ptr<grpc::ClientAsyncResponseReader<v1::BatchResponse>> batch_reader_;
  std::unique_ptr<grpc::ClientAsyncReader<v1::ScanResponse>> scan_reader_;
};

LoadGenerator::Worker::Worker(Shared& shared) : shared_(shared) {
  std::random_device device;
  ids_.seed(std::uint64_t{device()} << 32 | device());
}

void LoadGenerator::Worker::add_caller(std::size_t endpoint, std::uint64_t seed) {
  callers_.push_back(std::make_unique<Caller>(*this, targets_[endpoint], seed));
}

void LoadGenerator::Worker::run() {
  active_callers_ = callers_.size();
  for (const auto& caller : callers_) caller->go_on(Clock::now());
  while (active_callers_ > 0) {
    for (Target& target : targets_) target.stream.flush();
    if (completions_.empty()) handle_next_event();
    for (const Exchange* exchange : std::exchange(completions_, {})) exchange->on_complete();
  }
  for (Target& target : targets_) {
    target.stream.cancel();
    while (!target.stream.reap()) handle_next_event();
  }
}

void LoadGenerator::Worker::handle_next_event() {
  void* event = nullptr;
  bool ok = false;
  if (queue_.Next(&event, &ok)) (*static_cast<QueueEvent*>(event))(ok);
}

absl::StatusOr<std::unique_ptr<LoadGenerator>> LoadGenerator::create(const LoadOptions& options,
                                                                     Workload& workload) {
  for (const std::string& endpoint : options.endpoints)
    if (absl::Status status = check_address(endpoint); !status.ok()) return status;
  const auto identity = Identity::make(options.credentials, options.endpoints);
  if (!identity.ok()) return identity.status();
  auto generator = std::unique_ptr<LoadGenerator>(new LoadGenerator(options, workload));
  const std::size_t threads = count_threads(options.callers, options.endpoints.size());
  const Clock::time_point deadline = Clock::now() + options.timeout;
  for (std::size_t i = 0; i < threads; ++i) {
    Worker& worker =
        *generator->workers_.emplace_back(std::make_unique<Worker>(*generator->shared_));
    for (const std::string& endpoint : options.endpoints) {
      const auto node = std::make_shared<Node>(endpoint, *identity, true);
      absl::StatusOr<std::shared_ptr<Node::Stubs>> stubs = node->connect(deadline);
      if (!stubs.ok())
        return absl::Status(stubs.status().code(), node->explain(stubs.status(), deadline));
      worker.add_endpoint(node, *std::move(stubs));
    }
  }
  for (std::size_t i = 0; i < options.callers; ++i) {
    const std::size_t endpoint = i % options.endpoints.size();
    generator->workers_[i / options.endpoints.size() % threads]->add_caller(endpoint, i);
  }
  return generator;
}

LoadGenerator::LoadGenerator(const LoadOptions& options, Workload& workload)
    : shared_(std::make_unique<Shared>(options, workload)) {}

LoadGenerator::~LoadGenerator() {
  stop();
  for (const auto& worker : workers_) worker->join();
}

void LoadGenerator::start() {
  shared_->from = Clock::now() + shared_->options.warmup;
  shared_->until = shared_->from + shared_->options.duration;
  for (const auto& worker : workers_) worker->start();
}

void LoadGenerator::stop() {
  if (shared_->stopped.load()) return;
  shared_->stopped_at = Clock::now().time_since_epoch().count();
  shared_->stopped = true;
}

std::pair<std::uint64_t, std::uint64_t> LoadGenerator::answered() const {
  std::pair<std::uint64_t, std::uint64_t> sum;
  for (const auto& worker : workers_) {
    sum.first += worker->answered();
    sum.second += worker->failed();
  }
  return sum;
}

LoadReport LoadGenerator::finish() {
  LoadReport report;
  for (const auto& worker : workers_) {
    worker->join();
    worker->add_to(report);
  }
  Clock::time_point end = shared_->until;
  if (shared_->stopped)
    end = std::min(end, Clock::time_point(Clock::duration(shared_->stopped_at)));
  report.measured =
      std::max<std::chrono::nanoseconds>(end - shared_->from, std::chrono::nanoseconds(0));
  return report;
}

}  // namespace kv::client::load
