#include "node/api/http/rest/etag.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "node/api/http/rest/answers.h"
#include "node/base/hash.h"

namespace kv::rest {
namespace {

std::string dot_text(const v1::Dot& dot) {
  return absl::StrCat(dot.actor(), ":", dot.counter(), " ");
}

// The fence alone names a version of a strict key.
template <typename Response>
std::string make_etag(const Response& response, const std::string& dots,
                      const std::string& hashes) {
  const std::string versions =
      response.fence() != 0 ? absl::StrCat(response.fence()) : dots + hashes;
  return absl::StrCat("\"", base64url(response.token()), ".", absl::Hex(stable_hash(versions)),
                      "\"");
}

// Proxies that compress add "W/", and shells remove quotes.
std::string bare(absl::string_view etag) {
  etag = absl::StripPrefix(absl::StripAsciiWhitespace(etag), "W/");
  return std::string(absl::StripSuffix(absl::StripPrefix(etag, "\""), "\""));
}

}  // namespace

std::string etag_of(const v1::GetResponse& read) {
  std::string dots;
  std::string hashes;
  for (const v1::Dot& dot : read.dots()) dots += dot_text(dot);
  for (const std::string& value : read.values()) absl::StrAppend(&hashes, stable_hash(value), " ");
  return make_etag(read, dots, hashes);
}

std::string etag_of(const v1::WriteResponse& put, std::uint64_t value_hash) {
  return make_etag(put, dot_text(put.dot()), absl::StrCat(value_hash, " "));
}

std::string token_in(const std::string& etag) {
  const std::string both = bare(etag);
  return both.substr(0, both.find('.'));
}

std::optional<std::string> matching_etag(const std::string& header, const std::string& etag) {
  if (header == "*") return etag;
  const std::string digest = bare(etag.substr(etag.find('.')));
  for (const absl::string_view entry : absl::StrSplit(header, ','))
    if (const std::string known = bare(entry); known.ends_with(digest))
      return absl::StrCat("\"", known, "\"");
  return std::nullopt;
}

}  // namespace kv::rest
