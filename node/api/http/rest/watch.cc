#include "absl/strings/str_cat.h"
#include "node/api/http/rest/handlers.h"
#include "node/service/watch/watch_stream.h"

namespace kv::rest {
namespace {

// A token has some KiB, so an idle watcher does not get each one.
constexpr std::int64_t kProgressEveryMs = 5000;

std::string event_text(const char* name, const Json& data, const std::string& token = "") {
  return absl::StrCat("event: ", name, "\ndata: ", to_text(data),
                      token.empty() ? "" : "id: " + base64url(token) + "\n", "\n");
}

Json change_json(const v1::WatchResponse::Event& event) {
  Json json = {{"key", bytes_json(event.key())}, {"values", Json::array()}};
  for (const auto& version : event.shown())
    json["values"].push_back(value_json(version.value(), version.expires_ms()));
  add_leaf(event.leaf(), json);
  return json;
}

// A watch as server-sent events. It asks for a message when the socket has taken the one before.
class WatchCall : public std::enable_shared_from_this<WatchCall> {
 public:
  WatchCall(CallPtr call, v1::WatchRequest request)
      : call_(std::move(call)),
        stream_(call_->services.admission, call_->services.watching, std::move(request),
                std::bind_front(&WatchCall::deliver, this)) {}

  void start() {
    waiting_ = shared_from_this();
    stream_.start(*call_);
  }

 private:
  void next() {
    waiting_ = shared_from_this();
    stream_.next();
  }

  // On any thread.
  void deliver(v1::WatchResponse message, const v1::Failure& failure) {
    const std::size_t bytes = message.ByteSizeLong();
    call_->exchange->post(bytes, [this, message = std::move(message), failure] {
      const std::shared_ptr<WatchCall> me = std::move(waiting_);
      call_->note(failure);
      failure.code() == 0 ? send(message) : end(failure);
    });
  }

  void send(const v1::WatchResponse& message) {
    // Others would wait while large values are encoded for clients that were cut off.
    if (has_begun_ && call_->exchange->is_client_gone()) return;
    const auto then = [me = shared_from_this()] { me->next(); };
    if (std::exchange(has_begun_, true)) return call_->exchange->stream(text_of(message), then);
    const auto on_close = [weak = weak_from_this()] {
      if (const auto me = weak.lock()) me->stream_.cancel();
    };
    call_->exchange->begin_stream({.body = event_text("ready", Json::object(), message.token()),
                                   .type = "text/event-stream",
                                   .headers = {{"X-Accel-Buffering", "no"}}},
                                  on_close, then);
  }

  // The message's token comes with its last event, so a client that is cut off earlier misses nothing.
  std::string text_of(const v1::WatchResponse& message) {
    if (message.events().empty() && monotonic_now() < progress_at_) return ":\n";
    progress_at_ = after_ms(monotonic_now(), kProgressEveryMs);
    if (message.events().empty()) return event_text("progress", Json::object(), message.token());
    std::string text;
    for (int i = 0; i < message.events_size(); ++i)
      text +=
          event_text("change", change_json(message.events(i)),
                     i + 1 == message.events_size() ? message.token() : message.events(i).token());
    return text;
  }

  void end(const v1::Failure& failure) {
    const bool is_too_old =
        static_cast<absl::StatusCode>(failure.code()) == absl::StatusCode::kOutOfRange;
    Json json = failure_json(failure);
    json["too_old"] = is_too_old;
    if (has_begun_) return call_->exchange->stream(event_text("failure", json), nullptr);
    is_too_old ? call_->respond(json_answer(json, 410)) : call_->fail(failure);
  }

  const CallPtr call_;
  WatchStream stream_;
  std::shared_ptr<WatchCall> waiting_;  // itself, until the stream delivers
  bool has_begun_ = false;
  Instant progress_at_ = after_ms(monotonic_now(), kProgressEveryMs);
};

}  // namespace

void watch(const CallPtr& call) {
  Input& in = call->in;
  v1::WatchRequest request;
  request.set_bucket(in.bucket());
  if (in.has("key") && in.has("prefix")) in.reject("give either key or prefix, not both");
  in.has("key") ? request.set_key(in.key_part("key")) : request.set_prefix(in.key_part("prefix"));
  request.set_cluster(in.one_of("scope", {"cluster", "node"}) != "node");
  // An EventSource reconnects with its first URL and the latest id.
  const std::string& last = call->http.header("last-event-id");
  request.set_token(last.empty() ? in.opaque("after", in.text("after"))
                                 : in.opaque("Last-Event-ID", last));
  if (call->is_valid()) std::make_shared<WatchCall>(call, std::move(request))->start();
}

}  // namespace kv::rest
