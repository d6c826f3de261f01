#include "node/api/peer/names.h"

#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <map>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "node/base/mutex.h"

namespace kv {

using boost::asio::ip::tcp;

namespace {

absl::Status unknown(const std::string& host, const std::string& why) {
  return absl::UnavailableError(absl::StrCat("the name ", host, " cannot be resolved: ", why));
}

absl::StatusOr<Names::Endpoints> look_up(boost::asio::io_context& io, const HostPort& name,
                                         tcp::resolver::flags flags) {
  boost::system::error_code error;
  const auto found = tcp::resolver(io).resolve(name.host, name.port, flags, error);
  if (error) return unknown(name.host, error.message());
  return Names::Endpoints(found.begin(), found.end());
}

// Somebody who waits for a name.
struct Wish {
  Mutex mutex;
  boost::asio::steady_timer* timer ABSL_GUARDED_BY(mutex) = nullptr;  // null: it is over
};

}  // namespace

struct Names::State {
  struct Name {
    bool is_sought = false;
    absl::StatusOr<Endpoints> found = absl::UnavailableError("");  // last
    std::vector<std::shared_ptr<Wish>> wishes;
  };

  void seek(const HostPort& name);

  Lookup lookup;
  Mutex mutex;
  std::map<std::pair<std::string, std::string>, Name> names
      ABSL_GUARDED_BY(mutex);  // by host and port
};

void Names::State::seek(const HostPort& name) {
  absl::StatusOr<Endpoints> found = lookup(name);
  std::vector<std::shared_ptr<Wish>> wishes;
  {
    const MutexLock lock(mutex);
    Name& known = names[{name.host, name.port}];
    known.is_sought = false;
    if (found.ok() || !known.found.ok()) known.found = std::move(found);
    wishes.swap(known.wishes);
  }
  for (const std::shared_ptr<Wish>& wish : wishes) {
    const MutexLock lock(wish->mutex);
    if (wish->timer == nullptr) continue;
    boost::asio::post(wish->timer->get_executor(), [wish] {
      const MutexLock locked(wish->mutex);
      if (wish->timer != nullptr) wish->timer->cancel();
    });
  }
}

Names::Names(Lookup lookup) : state_(std::make_shared<State>()) {
  state_->lookup = std::move(lookup);
}

Names& Names::of_machine() {
  static Names& names = *new Names([](const HostPort& name) {
    boost::asio::io_context io;
    return look_up(io, name, tcp::resolver::flags());
  });
  return names;
}

void Names::find(boost::asio::io_context& io, const HostPort& name, Done done,
                 std::chrono::milliseconds patience) {
  if (auto address = look_up(io, name, tcp::resolver::numeric_host); address.ok())
    return boost::asio::post(io,
                             [found = std::move(address), done = std::move(done)] { done(found); });
  const auto wish = std::make_shared<Wish>();
  const auto timer = std::make_shared<boost::asio::steady_timer>(io, patience);
  {
    const MutexLock lock(wish->mutex);
    wish->timer = timer.get();
  }
  timer->async_wait([state = state_, name, wish, timer,
                     done = std::move(done)](const boost::system::error_code&) {
    {
      const MutexLock lock(wish->mutex);
      wish->timer = nullptr;
    }
    absl::StatusOr<Endpoints> found = unknown(name.host, "no server has answered for it yet");
    {
      const MutexLock lock(state->mutex);
      const State::Name& known = state->names[{name.host, name.port}];
      if (known.found.ok() || !known.is_sought) found = known.found;
    }
    done(found);
  });
  {
    const MutexLock lock(state_->mutex);
    State::Name& known = state_->names[{name.host, name.port}];
    known.wishes.push_back(wish);
    if (std::exchange(known.is_sought, true)) return;
  }
  try {
    std::thread([state = state_, name] { state->seek(name); }).detach();
  } catch (const std::system_error&) {  // too many threads: the next attempt may find room
    const MutexLock lock(state_->mutex);
    state_->names[{name.host, name.port}].is_sought = false;
  }
}

}  // namespace kv
