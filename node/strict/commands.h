// What strict keys need to know about Redis commands. The layer above implements it.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "node/replica/step.h"
#include "node/strict/draft.h"

namespace kv::strict {

class Commands {
 public:
  virtual ~Commands() = default;

  // INVALID_ARGUMENT if the command or its key is too large.
  virtual absl::StatusOr<StrictOperation> operation_of(ClientCommand command) const = 0;
  virtual bool writes(const std::vector<std::string>& args) const = 0;
  // A script or a transaction, which may take long.
  virtual bool is_compound(const std::vector<std::string>& args) const = 0;
  virtual bool frees_space(const std::vector<std::string>& args) const = 0;

  // `published`: gets what subscribers are to hear if the draft is decided.
  virtual StrictResult run(Instant mono, const StrictOperation& operation, Draft& draft,
                           Publications& published) = 0;
  virtual void tell_expired(const std::string& storage_key, Publications& published) const = 0;
  // Sends them to the subscribers of all nodes.
  virtual void publish(Step& step, Partition partition, Publications published) = 0;

  // The reply to a command that was not applied, or whose outcome is unknown.
  virtual RedisReply error_of(const WriteResult& result) const = 0;
};

}  // namespace kv::strict
