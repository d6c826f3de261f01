#include "node/messages/command_codec.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/base/number.h"
#include "node/messages/redis_failure.h"

namespace kv {
namespace {

using Words = std::vector<std::string>;

// Options, in this order.
constexpr char kSinglePartition[] = "in a whole database";
constexpr char kInSlots[] = "in slots";
constexpr char kToDisk[] = "to the disk";
constexpr char kWithGrant[] = "with a grant";  // the grant
constexpr char kPiece[] = "piece";             // the previous piece; "more" or "last"

// Messages. Their fields follow in the order of their structs.
constexpr char kAnnouncement[] = "home";
constexpr char kCandidacy[] = "home: may I";
constexpr char kConsent[] = "home: yes";
constexpr char kObjection[] = "home: no";
constexpr char kResignation[] = "home: no more";
constexpr char kCheck[] = "home: are you";
constexpr char kOffer[] = "home: offer";
constexpr char kAcceptance[] = "home: accept";
constexpr char kClaim[] = "home: claim";
constexpr char kPromise[] = "home: promise";
constexpr char kPublished[] = "publish";
constexpr char kProgressQuery[] = "is it under way";

// Commands whose errors from older nodes need care.
constexpr char kScriptCommand[] = "eval";
constexpr char kFlushCommand[] = "flush";
constexpr char kCountOnDiskCommand[] = "count on disk";

Words words_of(const election::Announcement& said) {
  return {kAnnouncement, std::to_string(said.term)};
}
Words words_of(const election::Candidacy& said) {
  return {kCandidacy, std::to_string(static_cast<std::int64_t>(said.round)),
          std::to_string(said.term), said.is_primary ? "1" : "0"};
}
Words words_of(const election::Consent& said) {
  return {kConsent, std::to_string(static_cast<std::int64_t>(said.round)),
          said.is_eligible ? "1" : "0"};
}
Words words_of(const election::Objection& said) {
  return {kObjection, std::to_string(static_cast<std::int64_t>(said.round)),
          std::to_string(said.term), said.primary};
}
Words words_of(const election::Resignation& said) {
  Words words{kResignation, std::to_string(static_cast<int>(said.reason))};
  if (!said.successor.empty()) words.push_back(said.successor);
  return words;
}
Words words_of(const election::Check&) { return {kCheck}; }
Words words_of(const election::Offer& said) {
  return {kOffer, std::to_string(static_cast<std::int64_t>(said.round)),
          std::to_string(static_cast<std::int64_t>(said.reached))};
}
Words words_of(const election::Acceptance& said) {
  return {kAcceptance, std::to_string(static_cast<std::int64_t>(said.round))};
}
Words words_of(const election::Claim& said) {
  return {kClaim, std::to_string(said.epoch), said.wants_durable ? "1" : "0"};
}
Words words_of(const election::Promise& said) {
  return {kPromise,
          std::to_string(said.claimed),
          std::to_string(said.promised),
          std::to_string(static_cast<int>(said.verdict)),
          said.is_in_sync ? "1" : "0",
          said.is_durable ? "1" : "0",
          said.is_in_repair ? "1" : "0"};
}

// Older nodes leave out the fields that they do not know.
std::optional<election::Body> election_in(const Words& words) {
  using Why = election::Resignation::Reason;
  const auto text = [&](std::size_t at) { return at < words.size() ? words[at] : std::string(); };
  const auto number = [&](std::size_t at) { return to_number(text(at)).value_or(0); };
  const auto round = [&] { return static_cast<std::uint64_t>(number(1)); };
  const std::string& name = words.front();
  if (!name.starts_with(kAnnouncement)) return std::nullopt;
  if (name == kAnnouncement) return election::Announcement{number(1)};
  if (name == kCandidacy && words.size() > 1)
    return election::Candidacy{round(), number(2), number(3) == 1};
  if (name == kConsent) return election::Consent{round(), number(2) == 1};
  if (name == kObjection) return election::Objection{round(), number(2), text(3)};
  if (name == kCheck) return election::Check{};
  if (name == kOffer) return election::Offer{round(), static_cast<std::uint64_t>(number(2))};
  if (name == kAcceptance) return election::Acceptance{round()};
  const auto epoch = [&](std::size_t at) {
    return static_cast<Epoch>(std::max<std::int64_t>(number(at), 0));
  };
  if (name == kClaim) return election::Claim{epoch(1), number(2) == 1};
  if (name == kPromise) {
    using Verdict = election::Promise::Verdict;
    const bool is_verdict = number(3) >= 0 && number(3) <= static_cast<int>(Verdict::kOtherPrimary);
    return election::Promise{epoch(1),
                             epoch(2),
                             is_verdict ? static_cast<Verdict>(number(3)) : Verdict::kUnable,
                             number(4) == 1,
                             number(5) == 1,
                             number(6) == 1};
  }
  if (name != kResignation) return std::nullopt;
  const bool is_known = number(1) == 1 || number(1) == 2;
  return election::Resignation{is_known ? static_cast<Why>(number(1)) : Why::kNone, text(2)};
}

CommandRequest carrying(std::uint64_t number, Words words) {
  CommandRequest request;
  request.request = number;
  request.timeout_ms = 1;
  request.args = std::move(words);
  return request;
}

void decode_options(CommandRequest& request) {
  Words& words = request.args;
  std::size_t at = 0;
  // An option has `count` words, and at least a name follows it.
  const auto skips = [&](const char* option, std::size_t count) {
    const bool is_next = at + count < words.size() && words[at] == option;
    if (is_next) at += count;
    return is_next;
  };
  if (skips(kSinglePartition, 1))
    request.layout = BucketLayout::kSingle;
  else if (skips(kInSlots, 1))
    request.layout = BucketLayout::kSlots;
  if (skips(kToDisk, 1)) request.durability = Durability::kDisk;
  if (at + 1 < words.size() && !words[at + 1].empty() && skips(kWithGrant, 2))
    request.grant = std::move(words[at - 1]);
  if (skips(kPiece, 3)) {
    CommandRequest::Piece piece{0, words[at - 1] == "last"};
    if (!absl::SimpleAtoi(words[at - 2], &piece.previous)) piece.previous = 0;
    request.piece = piece;
  }
  words.erase(words.begin(), words.begin() + static_cast<std::ptrdiff_t>(at));
}

RedisFailure failure_by_word(std::string_view text) {
  return text.starts_with("TRYAGAIN ")     ? RedisFailure::kRefused
         : text.starts_with("NOREPLICAS ") ? RedisFailure::kTooFew
         : text.starts_with("TIMEOUT ")    ? RedisFailure::kLost
         : text.starts_with("MISCONF ")    ? RedisFailure::kNoSpace
         : text.starts_with("WRONGTYPE ")  ? RedisFailure::kWrongType
                                           : RedisFailure::kAnswer;
}

}  // namespace

CommandRequest as_command(const ElectionMessage& message) {
  CommandRequest request = carrying(
      message.request, std::visit([](const auto& said) { return words_of(said); }, message.body));
  request.after = message.has;
  return request;
}

CommandRequest as_command(const Published& message) {
  CommandRequest request = carrying(
      message.request, {kPublished, message.publication.channel, message.publication.payload});
  request.database = message.origin;
  request.follows = message.previous;  // earlier versions ignore it
  return request;
}

CommandRequest as_command(const ProgressQuery& message) {
  CommandRequest request = carrying(message.request, {kProgressQuery, ""});
  request.follows = message.about;
  request.is_patient = message.is_patient;
  return request;
}

void encode_options(const CommandRequest& request,
                    absl::FunctionRef<void(const std::string&)> add) {
  static const std::string in_whole = kSinglePartition;  // most commands have it
  if (request.is_single_partition()) add(in_whole);
  if (request.layout == BucketLayout::kSlots) add(kInSlots);
  if (request.durability == Durability::kDisk) add(kToDisk);
  if (!request.grant.empty()) {
    add(kWithGrant);
    add(request.grant);
  }
  if (request.piece.has_value()) {
    add(kPiece);
    add(std::to_string(request.piece->previous));
    add(request.piece->is_last ? "last" : "more");
  }
}

absl::StatusOr<MessageBody> decode_words(CommandRequest request) {
  Words& words = request.args;
  if (words.empty()) return absl::InvalidArgumentError("command: it has no name");
  if (auto said = election_in(words); said.has_value())
    return MessageBody(
        ElectionMessage{request.request, *std::move(said), std::move(request.after)});
  if (words.size() == 3 && words.front() == kPublished)
    return MessageBody(Published{request.request,
                                 {std::move(words[1]), std::move(words[2])},
                                 request.follows,
                                 std::move(request.database)});
  if (words.front() == kProgressQuery)
    return MessageBody(ProgressQuery{request.request, request.follows, request.is_patient});
  decode_options(request);
  return MessageBody(std::move(request));
}

RedisReply decode_older_error(RedisReply error, std::string_view command, const std::string& node,
                              absl::FunctionRef<RedisReply()> too_large) {
  if (error.number != 0) return error;
  const auto knows_not = [&](const char* word) {
    return error.text.starts_with(absl::StrCat("ERR unknown command '", word, "'"));
  };
  const auto upgrade = [&](const char* what) {
    return absl::StrCat("TRYAGAIN ", node, " runs an older version, which ", what,
                        ": upgrade it; nothing was changed");
  };
  if (knows_not(kSinglePartition))
    return failed(RedisFailure::kRefused, upgrade("does not know such databases"));
  if (knows_not(kToDisk) || knows_not(kCountOnDiskCommand))
    return failed(RedisFailure::kTooFew, upgrade("does not wait for the disk"));
  if (knows_not(kPiece)) return too_large();
  if (knows_not(kFlushCommand)) return failed(RedisFailure::kInPieces, std::move(error.text));
  if (command == kScriptCommand) return error;  // a script's own error may begin with any word
  const RedisFailure failure = failure_by_word(error.text);
  return failed(failure, std::move(error.text));
}

}  // namespace kv
