#include "node/service/operations/leaf_calls.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/coordinator/request_id.h"
#include "node/coordinator/session.h"
#include "node/coordinator/validate.h"
#include "node/runtime/shard/clock.h"
#include "node/service/operations/page_call.h"

namespace kv {
namespace {

constexpr std::uint64_t kRemovalsPerPage = 250;
constexpr std::int64_t kRemovalCostUs = 30;  // What a user's rate limit is charged.

// Reads up to `limit` leaves that follow the storage key `after`, and adds them to the session. With
// `wants_clocks`, the reply's `session` has the replicas' clocks even if the client has no session.
Task<ClientReadReply> read_leaves(LeafCall* call, const std::string& after, std::uint64_t limit,
                                  bool visible_only, bool wants_clocks = false) {
  ClientScan scan{0,
                  call->partition,
                  std::clamp(storage::next_key(after), call->range.from, call->range.end),
                  call->range.end,
                  static_cast<std::uint32_t>(std::min(limit, kMaxScanPageItems)),
                  static_cast<std::uint32_t>(kMaxScanPageBytes),
                  call->level,
                  call->deadline};
  if (wants_clocks) scan.session.emplace();
  if (call->session.has_value()) scan.session = needs_of(*call->session, call->partition);
  return Task<ClientReadReply>([=](const auto& done) {
    const auto answer = [call, done](ClientReadReply page) {
      if (call->bill != nullptr) call->bill->charge_page();
      if (is_ok(page) && call->session.has_value()) {
        const auto bytes = session_after_read(*call->session, call->partition, page);
        const auto session = bytes.ok() ? decode_session(*bytes) : bytes.status();
        if (session.ok()) call->session = *session;
        page.code = session.status().code();
        page.message = std::string(session.status().message());
      }
      done(std::move(page));
    };
    read_chunk(call->shards.of(call->partition), scan, visible_only && call->is_redis, call->bill,
               answer);
  });
}

template <typename Response>
ValueOrFailure<Response> with_session(Response response, const LeafCall& call) {
  if (call.session.has_value()) response.set_session(encode_session(*call.session));
  return {std::move(response)};
}

// True if a call that began at `began` may take another page.
bool has_time_for_page(const LeafCall& call, Instant began) {
  return 3 * elapsed_us(began, monotonic_now()) < elapsed_us(began, call.deadline) &&
         (call.bill == nullptr || call.bill->paid_in_ms() <= 0);
}

// How far a deletion has come.
struct LeafCursor {
  std::optional<Token> seen{};  // What had been added when it began.
  std::string after{};
};

std::string encode_leaf_cursor(const LeafCursor& cursor, const LeafCall& call) {
  return absl::StrCat(absl::Base64Escape(make_token(cursor.seen.value(), call.range.from)), ":",
                      cursor.after);
}

absl::StatusOr<LeafCursor> decode_leaf_cursor(const std::string& bytes, const LeafCall& call) {
  if (bytes.empty()) return LeafCursor{};
  const std::size_t colon = bytes.find(':');
  if (std::string token;
      colon != std::string::npos && absl::Base64Unescape(bytes.substr(0, colon), &token))
    if (const auto seen = checked_token(token, call.range.from); seen.ok() && seen->has_value())
      return LeafCursor{*seen, bytes.substr(colon + 1)};
  return absl::InvalidArgumentError(
      "the cursor is not from this deletion: keep bucket, key and path the same for all calls");
}

Token seen_by(const ClientReadReply& first_page) {
  Token seen{first_page.session, {}};
  for (const ReadItem& item : first_page.items) seen.context.join(item.token.context);
  return seen;
}

// A counter's sum cannot be split. If it has grown since the token, it is removed as a whole.
Task<ClientWriteReply> remove_leaf(const Shards* shards, ClientWrite write) {
  const ClientWriteReply reply = co_await write_to(*shards, write);
  if (reply.result.code != absl::StatusCode::kAborted) co_return reply;
  write.token.reset();
  co_return co_await write_to(*shards, write);
}

absl::StatusOr<std::vector<Task<ClientWriteReply>>> removals_of(
    const LeafCall& call, const v1::DeleteLeavesRequest& request, const ClientReadReply& page,
    const Token& seen) {
  std::vector<Task<ClientWriteReply>> removals;
  for (const ReadItem& item : page.items) {
    ClientWrite write{{.key = item.key,
                       .level = call.level,
                       .durability = to_durability(request.durability()),
                       .is_bulk = page.more},
                      0,
                      call.partition,
                      call.deadline,
                      request.first_attempt()};
    if (!call.is_redis) write.token = seen;
    if (call.session.has_value()) write.session = needs_of(*call.session, call.partition);
    const auto id = checked_request_id(request.request_id(), write);
    if (!id.ok()) return id.status();
    write.request = *id;
    removals.push_back(remove_leaf(&call.shards, std::move(write)));
  }
  if (call.bill != nullptr) call.bill->charge(kRemovalCostUs * std::ssize(removals));
  return removals;
}

// Once a leaf may be removed, the call must not say that it has changed nothing.
v1::Failure after_a_part(v1::Failure failure, bool has_removed) {
  if (!has_removed || failure.outcome() == v1::Failure::UNKNOWN) return failure;
  failure.set_code(static_cast<int>(absl::StatusCode::kDeadlineExceeded));
  failure.set_outcome(v1::Failure::UNKNOWN);
  failure.set_message("a part of what the key held was removed; of the rest: " + failure.message());
  return failure;
}

}  // namespace

Task<ValueOrFailure<v1::LeavesResponse>> run_on_leaves(LeafCall call, v1::LeavesRequest request) {
  const std::uint64_t limit = request.limit() == 0 ? kMaxScanPageItems : request.limit();
  const ClientReadReply page =
      co_await read_leaves(&call, request.after(), limit, request.visible_only());
  if (!is_ok(page)) co_return {.failure = to_failure(page)};
  v1::LeavesResponse response;
  for (const ReadItem& item : page.items) to_proto(item, response.add_entries());
  if (page.more) response.set_next(page.last);
  co_return with_session(std::move(response), call);
}

Task<ValueOrFailure<v1::CountLeavesResponse>> run_on_leaves(LeafCall call,
                                                            v1::CountLeavesRequest request) {
  const Instant began = monotonic_now();
  v1::CountLeavesResponse response;
  response.set_cursor(request.cursor());
  do {
    const ClientReadReply page =
        co_await read_leaves(&call, response.cursor(), kMaxScanPageItems, true);
    if (!is_ok(page)) co_return {.failure = to_failure(page)};
    response.set_count(response.count() + page.items.size());
    response.set_cursor(page.more ? page.last : "");
  } while (!response.cursor().empty() && has_time_for_page(call, began));
  co_return with_session(std::move(response), call);
}

Task<ValueOrFailure<v1::DeleteLeavesResponse>> run_on_leaves(LeafCall call,
                                                             v1::DeleteLeavesRequest request) {
  const Instant began = monotonic_now();
  absl::StatusOr<LeafCursor> cursor = decode_leaf_cursor(request.cursor(), call);
  const absl::Status valid =
      cursor.ok() ? check_room_for_write(request.session()) : cursor.status();
  if (!valid.ok()) co_return {.failure = not_applied(valid)};
  v1::DeleteLeavesResponse response;
  do {
    const ClientReadReply page =
        co_await read_leaves(&call, cursor->after, kRemovalsPerPage, false, true);
    if (!is_ok(page)) co_return {.failure = after_a_part(to_failure(page), response.has_last())};
    if (!cursor->seen.has_value()) cursor->seen = seen_by(page);
    auto removals = removals_of(call, request, page, *cursor->seen);
    if (!removals.ok()) co_return {.failure = not_applied(removals.status())};
    const std::vector<ClientWriteReply> replies = co_await run_all(*removals);
    v1::Failure failure;
    for (std::size_t i = 0; i < replies.size(); ++i) {
      const WriteResult& result = replies[i].result;
      if (!is_ok(result)) {
        if (failure.outcome() != v1::Failure::UNKNOWN) failure = to_failure(result, "");
        continue;
      }
      const ReadItem& leaf = page.items[i];
      if (call.session.has_value()) note_write(*call.session, call.partition, result.dot);
      if (cursor->seen->context.contains(leaf.versions.front().dot))
        response.set_count(response.count() + 1);
      *response.mutable_last() = response_to(
          replies[i], call.ring, token_after_write({}, result.dot, result.hlc, true, leaf.key), "");
    }
    if (failure.code() != 0) co_return {.failure = after_a_part(failure, response.has_last())};
    cursor->after = page.more ? page.last : "";
    if (request.cursor().empty()) break;  // The client gets the token soon, so that retries use it.
  } while (!cursor->after.empty() && has_time_for_page(call, began));
  if (!cursor->after.empty()) response.set_cursor(encode_leaf_cursor(*cursor, call));
  co_return with_session(std::move(response), call);
}

}  // namespace kv
