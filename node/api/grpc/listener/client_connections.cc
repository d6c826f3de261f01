#include "node/api/grpc/listener/client_connections.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/grpc/listener/origin.h"
#include "node/base/check.h"
#include "node/runtime/tls/connections.h"

namespace kv {
namespace {

constexpr std::chrono::milliseconds kMeasureEvery{20};  // sockets that are active
constexpr std::chrono::milliseconds kSweepEvery{2000};  // all
// Open streams are counted once in a sweep, or more often if the estimate is large.
constexpr std::chrono::milliseconds kCountLargeEvery{100};
constexpr std::size_t kLargeEstimate = 1 << 20;

// What HTTP/2 and TLS add, generously: an estimate that is too high would grow for ever.
constexpr std::size_t kBytesOfCall = 448;
constexpr std::size_t kBytesOfMessage = 64;
constexpr std::size_t kBytesOfSegment = 128;  // pings and window updates belong to no request

// The kernel's tcp_info, which is longer than the C library's.
struct TcpCounters {
  std::array<char, 120> before{};
  std::uint64_t bytes_acked = 0;
  std::uint64_t bytes_received = 0;
  std::array<std::uint32_t, 4> between{};
  std::uint32_t data_segments_in = 0;
  std::uint32_t data_segments_out = 0;
};

// gRPC and Asio differ in how they write the zone of an IPv6 address, and one that maps IPv4.
std::string comparable(std::string address) {
  if (!address.starts_with('[')) return address;
  const std::size_t end = address.find(']');
  constexpr std::string_view kMapped = "[::ffff:";
  if (address.starts_with(kMapped) && address.find('.') < end)
    return address.erase(end, 1).substr(kMapped.size());
  if (const std::size_t zone = address.find('%'); zone < end) address.erase(zone, end - zone);
  return address;
}

}  // namespace

struct ClientConnections::Client {
  Client(MemoryBudget& budget, int its_socket, std::string its_address)
      : socket(its_socket),
        inode(tls::inode_of(its_socket)),
        address(std::move(its_address)),
        account(budget) {}

  const int socket;  // while it has this inode: gRPC closes it without a word
  const std::uint64_t inode;
  const std::string address;
  const Clock::time_point since = Clock::now();
  MemoryAccount account;
  std::atomic<std::size_t> shown{0};  // bytes of requests, since the last measurement
  std::atomic<std::size_t> calls{0};  // in progress, and with all of their request
  std::atomic<Standing> standing{Standing::kStranger};  // only rises

  // Of the thread that measures.
  TcpCounters counters;
  std::size_t unfinished = 0;
  std::int64_t id = 0;  // for OpenStreams; 0: not known yet
  Clock::time_point counted_at;
};

ClientConnections::ClientConnections(Options options, std::size_t max_message_bytes)
    : options_(std::move(options)),
      max_message_bytes_(max_message_bytes),
      events_(::epoll_create1(EPOLL_CLOEXEC)),
      stop_(::eventfd(0, EFD_CLOEXEC)) {
  epoll_event event{.events = EPOLLIN, .data = {.fd = stop_}};
  KV_CHECK(::epoll_ctl(events_, EPOLL_CTL_ADD, stop_, &event) == 0,
           "a node that starts has two file descriptors left");
  thread_ = std::jthread([this](const std::stop_token& over) { run(over); });
}

ClientConnections::~ClientConnections() {
  thread_.request_stop();
  ::eventfd_write(stop_, 1);
  thread_.join();
  ::close(stop_);
  ::close(events_);
}

void ClientConnections::add(int socket, const std::string& address) {
  const auto client = std::make_shared<Client>(*options_.memory, socket, comparable(address));
  client->account.set_owner([address] { return "the gRPC client at " + address; },
                            [socket, inode = client->inode] { tls::cut(socket, inode); });
  {
    const WriterLock lock(mutex_);
    // Requests of two connections from one address cannot be told apart: only the later counts.
    if (const auto same = by_address_.find(client->address); same != by_address_.end())
      by_socket_.erase(same->second->socket);
    if (const auto closed = by_socket_.find(socket); closed != by_socket_.end())
      by_address_.erase(closed->second->address);
    by_socket_[socket] = client;
    by_address_[client->address] = client;
  }
  // An event is dropped unless the socket is still ready, and gRPC has mostly read it by then. But
  // it is writable. Should that fail, the sweep finds it.
  epoll_event event{.events = EPOLLIN | EPOLLOUT | EPOLLET, .data = {.fd = socket}};
  ::epoll_ctl(events_, EPOLL_CTL_ADD, socket, &event);
}

void ClientConnections::remove(const std::shared_ptr<Client>& client) {
  client->account.set(MemoryKind::kGrpcRequests, 0);
  client->account.set(MemoryKind::kWithoutLogin, 0);
  const WriterLock lock(mutex_);
  const auto known = by_socket_.find(client->socket);
  if (known == by_socket_.end() || known->second != client) return;
  by_socket_.erase(known);
  by_address_.erase(client->address);
}

// ---- Calls --------------------------------------------------------------------------------------

ClientConnections::Call::~Call() {
  hold_response(0);
  if (has_whole_request_) --client_->calls;
}

void ClientConnections::Call::attach(ClientConnections& all, const grpc::ServerContext& context) {
  const std::string address = comparable(peer_address_of(context));
  {
    const ReaderLock lock(all.mutex_);
    const auto found = all.by_address_.find(address);
    if (found == all.by_address_.end()) return;
    client_ = found->second;
  }
  std::size_t bytes = kBytesOfCall;
  for (const auto& [name, value] : context.client_metadata())
    bytes += 2 * (name.size() + value.size());
  client_->shown += bytes;
}

void ClientConnections::Call::note_message(std::size_t bytes) {
  if (client_ != nullptr) client_->shown += kBytesOfMessage + bytes + bytes / 64;
}

void ClientConnections::Call::note_only_request(std::size_t bytes) {
  if (client_ == nullptr) return;
  note_message(bytes);
  has_whole_request_ = true;
  ++client_->calls;
}

void ClientConnections::Call::raise(Standing standing) {
  if (client_ == nullptr) return;
  Standing before = client_->standing.load(std::memory_order_relaxed);
  while (before < standing && !client_->standing.compare_exchange_weak(before, standing)) {
  }
}

void ClientConnections::Call::hold_response(std::size_t bytes) {
  if (client_ == nullptr || bytes == held_) return;
  const auto before = static_cast<std::ptrdiff_t>(std::exchange(held_, bytes));
  client_->account.add(MemoryKind::kGrpcResponses, static_cast<std::ptrdiff_t>(bytes) - before);
}

// ---- Measuring ----------------------------------------------------------------------------------

void ClientConnections::run(const std::stop_token& over) {
  const auto sweep_every = std::min(kSweepEvery, options_.login_time);
  Clients holders;  // of unfinished requests
  Clock::time_point sweep_at = Clock::now() + sweep_every;
  while (!over.stop_requested()) {
    add_active(holders, holders.empty() ? static_cast<int>(sweep_every.count()) : 0);
    if (over.stop_requested()) return;
    const bool requires_login = options_.requires_login();
    std::erase_if(holders, [&](const auto& client) { return !measure(client, requires_login); });
    if (Clock::now() >= sweep_at) {
      sweep(requires_login, holders);
      sweep_at = Clock::now() + sweep_every;
    }
    // Meanwhile requests wake nobody here.
    std::this_thread::sleep_for(kMeasureEvery);
  }
}

void ClientConnections::add_active(Clients& clients, int timeout_ms) {
  std::array<epoll_event, 4096> events;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  const int count =
      ::epoll_wait(events_, events.data(), static_cast<int>(events.size()), timeout_ms);
  const ReaderLock lock(mutex_);
  for (int i = 0; i < count; ++i) {
    const int socket = events[static_cast<std::size_t>(i)].data.fd;
    if (const auto found = by_socket_.find(socket); found != by_socket_.end())
      clients.insert(found->second);
  }
}

// Whether it holds unfinished requests.
bool ClientConnections::measure(const std::shared_ptr<Client>& client, bool requires_login) {
  const std::size_t shown = client->shown.exchange(0);  // first: all of that has been received
  TcpCounters now;
  socklen_t size = sizeof now;
  const bool is_read = ::getsockopt(client->socket, IPPROTO_TCP, TCP_INFO, &now, &size) == 0;
  const TcpCounters before = std::exchange(client->counters, now);
  const std::size_t received = now.bytes_received - before.bytes_received;
  const std::size_t explained =
      shown + kBytesOfSegment * (now.data_segments_in - before.data_segments_in);
  client->unfinished += received;
  client->unfinished -= std::min(client->unfinished, explained);
  forget_cancelled(*client);
  const bool holds = client->unfinished >= MemoryAccount::kChunkBytes;
  if (!is_read || (holds && tls::inode_of(client->socket) != client->inode)) {
    remove(client);
    return false;
  }
  client->account.note_moved(received + (now.bytes_acked - before.bytes_acked));
  const bool is_stranger = requires_login && client->standing != Standing::kAdmitted;
  client->account.set(MemoryKind::kGrpcRequests, is_stranger ? 0 : client->unfinished);
  client->account.set(MemoryKind::kWithoutLogin, is_stranger ? client->unfinished : 0);
  return holds;
}

void ClientConnections::forget_cancelled(Client& client) {
  if (client.unfinished < MemoryAccount::kChunkBytes) return;
  const Clock::time_point now = Clock::now();
  if (now - client.counted_at <
      (client.unfinished < kLargeEstimate ? kSweepEvery : kCountLargeEvery))
    return;
  client.counted_at = now;
  if (client.id == 0)
    for (const OpenStreams::Connection& each : streams_.new_connections()) {
      const ReaderLock lock(mutex_);
      const auto found = by_address_.find(comparable(address_of_peer(each.peer)));
      if (found != by_address_.end()) found->second->id = each.id;
    }
  const std::optional<std::size_t> open = OpenStreams::of(client.id);
  const std::size_t calls = client.calls;
  // A call that has begun meanwhile may be missing among those streams.
  if (!open.has_value() || client.shown > 0) return;
  const std::size_t unshown = *open - std::min(*open, calls);
  client.unfinished = std::min(client.unfinished, unshown * max_message_bytes_);
}

void ClientConnections::sweep(bool requires_login, Clients& holders) {
  Clients all;
  {
    const ReaderLock lock(mutex_);
    for (const auto& [socket, client] : by_socket_) all.insert(client);
  }
  const Clock::time_point now = Clock::now();
  for (const auto& client : all) {
    if (tls::inode_of(client->socket) != client->inode) {
      remove(client);
      holders.erase(client);
    } else if (requires_login && client->calls == 0 && client->standing == Standing::kStranger &&
               now - client->since > options_.login_time) {
      late_.met("",
                absl::StrCat("closing connections of gRPC clients that have not logged in within ",
                             options_.login_time.count() / 1000, " s"));
      tls::cut(client->socket, client->inode);
    } else if (measure(client, requires_login)) {
      holders.insert(client);
    }
  }
}

}  // namespace kv
