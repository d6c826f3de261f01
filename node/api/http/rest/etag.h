// An ETag is "TOKEN.DIGEST": the causal token, and a digest of the versions shown. Conditions of
// writes use the token. It cannot decide on 304, since it may change with writes of other keys, and
// stays when a sibling expires. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include "kv/v1/kv.pb.h"

namespace kv::rest {

std::string etag_of(const v1::GetResponse& read);
// `value_hash`: stable_hash() of what was put.
std::string etag_of(const v1::WriteResponse& put, std::uint64_t value_hash);

// The token in an ETag, as text. A token alone is returned as it is.
std::string token_in(const std::string& etag);

// The entry of an If-None-Match header that stands for the same versions as `etag`.
std::optional<std::string> matching_etag(const std::string& header, const std::string& etag);

}  // namespace kv::rest
