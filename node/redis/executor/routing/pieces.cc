#include "node/redis/executor/routing/pieces.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "node/coordinator/router.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/traits.h"

namespace kv {
namespace {

constexpr std::size_t kPieceBytes = 8 << 20;
constexpr std::size_t kMostIncomplete = 4;

}  // namespace

void fill_next_piece(CommandTask& task, CommandRequest& request) {
  const redis::Args& all = task.args;
  for (std::size_t bytes = 0; task.sent_args < all.size();) {
    bytes += bytes_of_word(all[task.sent_args]);
    if (!request.args.empty() && (task.last_piece == 0 || bytes > kPieceBytes)) break;
    request.args.push_back(all[task.sent_args++]);
  }
  request.piece = CommandRequest::Piece{task.last_piece, task.sent_args == all.size()};
}

std::optional<RedisReply> PieceAssembler::add(Instant now, NodeIndex from,
                                              CommandRequest& request) {
  auto before = incomplete_.extract({from, request.piece->previous});
  if (before.empty() && (request.piece->previous != 0 || incomplete_.size() >= kMostIncomplete))
    return unavailable("other large commands are being sent to the primary");
  redis::Args all = before.empty() ? redis::Args{} : std::move(before.mapped().args);
  std::ranges::move(request.args, std::back_inserter(all));
  if (request.piece->is_last) {
    request.args = std::move(all);
    return std::nullopt;
  }
  incomplete_[{from, request.request}] = {std::move(all), after_ms(now, Router::kMuteMs)};
  return RedisReply::ok();
}

void PieceAssembler::expire(Instant now) {
  std::erase_if(incomplete_, [now](const auto& each) { return each.second.until <= now; });
}

}  // namespace kv
