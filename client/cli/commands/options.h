// What the flags say that more than one command has. What only one has is in that command's file.
#pragma once

#include <array>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "kv/credentials.h"
#include "kv/types.h"
#include "kv/users.h"

namespace kv::cli {

enum class OutputFormat { kRaw, kJson, kTable };

// For every command.
struct Options {
  std::vector<std::string> endpoints{};
  bool are_default_endpoints = false;  // nobody has named any
  std::string bucket = "default";
  client::Level level = client::Level::kDefault;
  std::chrono::milliseconds timeout = client::kDefaultTimeout;
  OutputFormat output = OutputFormat::kRaw;
  bool base64 = false;                   // keys and values are given and printed as base64
  std::vector<std::string> arguments{};  // as they were typed
  client::Credentials credentials{};     // with the password only in ClientCommand::ask()
  std::string password_file{};
  std::string region{};  // empty: that of the first node that answers
};

// As --level takes them.
inline constexpr std::array<std::pair<const char*, client::Level>, 4> kLevelNames = {
    {{"one", client::Level::kOne},
     {"local", client::Level::kLocal},
     {"quorum", client::Level::kQuorum},
     {"all", client::Level::kAll}}};

// Empty for kDefault.
inline std::string name_of(client::Level level) {
  for (const auto& [name, each] : kLevelNames)
    if (each == level) return name;
  return "";
}

// For commands that do not follow the cluster's default.
inline client::Level level_or(const Options& options, client::Level unnamed) {
  return options.level == client::Level::kDefault ? unnamed : options.level;
}

// What a write takes beside its key and value. Each command has flags for some of it.
struct WriteFlags {
  std::string token{};
  std::string session_file{};  // empty: none
  std::string request_id{};    // empty: none
  client::Durability durability = client::Durability::kOs;
  client::Condition condition = client::Condition::kNone;
  std::chrono::milliseconds ttl{};
  bool first_attempt = false;  // with that request id
};

inline client::WriteOptions write_options(const Options& options, const WriteFlags& flags,
                                          client::Session* session = nullptr) {
  return {.bucket = options.bucket,
          .level = options.level,
          .timeout = options.timeout,
          .token = flags.token,
          .durability = flags.durability,
          .condition = flags.condition,
          .ttl = flags.ttl,
          .session = session,
          .request_id = flags.request_id,
          .first_attempt = flags.first_attempt};
}

inline client::ReadOptions read_options(const Options& options,
                                        client::Session* session = nullptr) {
  return {.bucket = options.bucket,
          .level = options.level,
          .timeout = options.timeout,
          .session = session};
}

inline client::UserOptions user_options(const Options& options) {
  return {.level = options.level, .timeout = options.timeout};
}

inline client::BatchOptions batch_options(const Options& options, client::Durability durability) {
  return {.bucket = options.bucket,
          .level = options.level,
          .timeout = options.timeout,
          .durability = durability};
}

}  // namespace kv::cli
