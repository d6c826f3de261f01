// What a person can do about a failure whose reason alone does not say it.
#pragma once

#include <string>

#include "client/cli/commands/io/console.h"
#include "client/cli/commands/options.h"

namespace kv::cli {

// Ends a message about an argument that begins with "#".
inline constexpr const char* kCommentAdvice =
    "; your shell takes no comments here. In zsh, setopt interactive_comments changes that";

// After "no node could be reached".
void advise_unreachable(const Options& options, Console& console);

// After a failed authentication: what cannot be seen in a password.
void advise_denied(const Options& options, Console& console);

// "; user:* is one key, ..." if the key looks like a pattern, which there are none of. `command`: takes --prefix.
std::string pattern_advice(const std::string& key, const std::string& command);

// Somebody who can see a question and answer it.
bool has_person(const Console& console);
bool is_confirmed(const std::string& question, Console& console);

}  // namespace kv::cli
