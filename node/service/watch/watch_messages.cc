#include "node/service/watch/watch_messages.h"

#include "node/service/convert.h"

namespace kv {
namespace {

v1::WatchResponse::Event* add_event(const std::string& key, const std::vector<Version>& versions,
                                    v1::WatchResponse& response) {
  auto* const out = response.add_events();
  if (storage::is_collection(PolicyKind{key.front()})) {
    out->set_key(storage::collection_of(key));
    to_proto(*storage::leaf_of(key), out->mutable_leaf());
  } else {
    out->set_key(std::string(storage::user_key_of(key)));
  }
  for (const Version& version : versions) {
    auto* shown = out->add_shown();
    shown->set_value(*version.value);
    *shown->mutable_dot() = to_proto(version.dot);
    shown->set_expires_ms(version.expires.ms);
  }
  return out;
}

}  // namespace

v1::WatchResponse to_response(const Watch& watch, const FeedPage& page) {
  v1::WatchResponse response;
  for (const FeedEvent& event : page.events) {
    auto* const out = add_event(event.key, event.shown, response);
    for_each_dot(event.dots, [&](Dot dot) { *out->add_dots() = to_proto(dot); });
    out->set_token(watch.token_at(event.next));
  }
  response.set_token(watch.token_at(page.next));
  return response;
}

v1::WatchResponse to_response(const ClusterWatch::Page& page) {
  v1::WatchResponse response;
  for (const KeyState& state : page.states) add_event(state.key, state.shown, response);
  if (!page.token_within.empty()) response.mutable_events(0)->set_token(page.token_within);
  response.set_token(page.token);
  return response;
}

}  // namespace kv
