// Commands of Redis clients on a strict key, which is a string.
//
// The key is copied into a database of its own that is never stored. There the command, script or transaction runs as any other does, and
// what it leaves is the key's next value. Not thread-safe: one shard owns it.
#pragma once

#include <string>

#include "node/coordinator/command_runner.h"
#include "node/storage/memory_engine.h"
#include "node/strict/draft.h"

namespace kv::strict {

// Of what is not carried out because it needs more than one key.
RedisReply one_key_only();

class Commands {
 public:
  // What is given by reference outlives it.
  Commands(const Neighbours& neighbours, Rng rng, const redis::RunScript& run_script,
           const redis::WantsKeyEvents& wants_key_events)
      : neighbours_(neighbours),
        rng_(rng),
        run_script_(run_script),
        wants_key_events_(wants_key_events) {}

  // `published`: gets what clients are to hear if the draft is decided.
  StrictResult run(Instant mono, const StrictOperation& operation, Draft& draft,
                   Publications& published);
  void tell_expired(const std::string& storage_key, Publications& published) const;

 private:
  const Neighbours& neighbours_;
  Rng rng_;
  const redis::RunScript& run_script_;
  const redis::WantsKeyEvents& wants_key_events_;
  const storage::MemoryEngine empty_;
};

}  // namespace kv::strict
