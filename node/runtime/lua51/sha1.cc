#include "node/runtime/lua51/sha1.h"

#include <boost/uuid/detail/sha1.hpp>

#include "absl/strings/str_cat.h"

namespace kv::scripts {

std::string sha1_of(std::string_view text) {
  boost::uuids::detail::sha1 sha1;
  sha1.process_bytes(text.data(), text.size());
  unsigned int words[5];  // NOLINT(modernize-avoid-c-arrays): the library's type
  sha1.get_digest(words);
  std::string hex;
  for (const unsigned int word : words) absl::StrAppend(&hex, absl::Hex(word, absl::kZeroPad8));
  return hex;
}

}  // namespace kv::scripts
