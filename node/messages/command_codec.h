// What travels as a Redis command although it is none, and the errors of older releases.
//
// Released nodes know elections and publications only as commands with reserved names. Options that
// they must not ignore stand before a command's name, so a node that does not know one answers
// "unknown command" and changes nothing. No other file knows these words. Thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "node/messages/message.h"

namespace kv {

CommandRequest as_command(const ElectionMessage& message);
CommandRequest as_command(const Published& message);
CommandRequest as_command(const ProgressQuery& message);

// Calls `add` with each word that stands before the command's name.
void encode_options(const CommandRequest& request, absl::FunctionRef<void(const std::string&)> add);

// The message that the words in `request.args` stand for.
absl::StatusOr<MessageBody> decode_words(CommandRequest request);

// An older node says what an error means by its first word alone. Returns the error as this release
// would have sent it. `too_large`: the answer if that node takes no commands in pieces.
RedisReply decode_older_error(RedisReply error, std::string_view command, const std::string& node,
                              absl::FunctionRef<RedisReply()> too_large);

}  // namespace kv
