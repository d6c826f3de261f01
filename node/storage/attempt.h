// Describes how one attempt of a request was made (docs/design/request-ids.md#attempts).
//
// A client that gets no answer sends its request again, so a request can be applied more than once.
// Replicas use the descriptions to decide which attempt counts, and whether its timestamp can be
// trusted. The coordinator writes the description once, and it travels with the request id.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/base/bytes.h"
#include "node/base/hlc.h"
#include "node/base/types.h"

namespace kv {

struct Attempt {
  // The numbers are stored, and give the order in which attempts count.
  enum class Kind : std::uint8_t {
    kUndescribed = 0,  // It was made before the vote on format 4. The other fields are not set.
    kFirst = 1,        // The client said that it was the first, or no replica knew the request.
    kRetry = 2,        // An earlier attempt may exist.
  };

  Kind kind = Kind::kUndescribed;
  Level level = Level::kOne;
  std::uint32_t region = 0;  // At LOCAL, a hash of the region's name. Otherwise 0.
  // If the order was not checked in advance, a hash of the coordinator's node id. Otherwise 0.
  std::uint32_t coordinator = 0;
  // Set if the coordinator read the key's timestamp at `level` before it wrote. No write that had
  // been acknowledged at that level by then is later than this, and the attempt is.
  Hlc follows{};

  bool is_described() const { return kind != Kind::kUndescribed; }
  bool has_checked_order() const { return follows != Hlc{}; }
  // True if the levels of both attempts need quorums that always share a replica.
  bool overlaps(const Attempt& other) const;

  bool operator==(const Attempt&) const = default;
};

// Appends one byte of flags, and the fields that are not 0. Precondition: it is described.
void append_attempt(std::string& out, const Attempt& attempt);
// Returns nullopt if `in` does not continue with a described attempt.
std::optional<Attempt> read_attempt(ByteReader& in);

// The same for a field of a message, which is empty if the attempt is undescribed.
std::string encode_attempt(const Attempt& attempt);
std::optional<Attempt> decode_attempt(std::string_view bytes);

}  // namespace kv
