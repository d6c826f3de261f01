#include "node/feed/watch_token_codec.h"

#include "absl/strings/str_cat.h"
#include "kv/v1/record.pb.h"
#include "node/base/limits.h"
#include "node/base/sealed.h"
#include "node/causality/scratch.h"

namespace kv {

std::string encode_watch_token(const WatchToken& token) {
  Scratch<v1::WatchRecord> record;
  record->set_feed(token.feed);
  record->set_binding(token.binding);
  record->set_commit(token.next.commit);
  record->set_event(token.next.event);
  return record.sealed();
}

absl::StatusOr<std::string_view> unseal_watch_token(std::string_view bytes, std::size_t limit) {
  if (bytes.size() > limit)
    return absl::InvalidArgumentError(
        absl::StrCat("token of ", bytes.size(), " bytes; the limit is ", limit));
  auto body = unseal(bytes);
  if (!body.ok())
    return absl::InvalidArgumentError(absl::StrCat("token: ", body.status().message()));
  return body;
}

absl::Status token_of_another_watch() {
  return absl::InvalidArgumentError(
      "token: of a watch of something else; watch the same bucket and key, or prefix. If the "
      "bucket was created again, start a new watch");
}

absl::StatusOr<WatchToken> decode_watch_token(std::string_view bytes, std::uint64_t binding) {
  const auto body = unseal_watch_token(bytes, kMaxTokenBytes);
  if (!body.ok()) return body.status();
  Scratch<v1::WatchRecord> record;
  if (!record.parse(*body) || record->commit() == 0)
    return absl::InvalidArgumentError(
        "token: not one of a watch of one node; resume with the kind of watch that gave it");
  if (record->binding() != binding) return token_of_another_watch();
  return WatchToken{record->feed(), record->binding(), {record->commit(), record->event()}};
}

}  // namespace kv
