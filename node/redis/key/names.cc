#include "node/redis/key/names.h"

#include "node/base/wide_hash.h"
#include "node/storage/collections.h"

namespace kv::redis {
namespace {

constexpr std::size_t kBeginning = 900;
constexpr std::size_t kDigestBytes = 16;
// Before the digest. It comes before whatever else may follow the beginning, and nobody gives such names.
constexpr std::string_view kMark("\0\1\0short", 8);

}  // namespace

bool is_shortened(std::string_view stored) {
  const std::size_t end = kMark.size() + kDigestBytes;
  return stored.size() >= end && stored.substr(stored.size() - end, kMark.size()) == kMark;
}

std::string stored_name(const std::string& name, std::size_t most) {
  if (!name.empty() && name.size() <= most && !is_shortened(name)) return name;
  return name.substr(0, kBeginning).append(kMark).append(wide_hash(name));
}

std::string stored_key(const std::string& key) {
  return key.empty() ? std::string(storage::kEmptyUserKey) : key;
}

std::string shown_key(const std::string& stored) {
  return stored == storage::kEmptyUserKey ? "" : stored;
}

}  // namespace kv::redis
