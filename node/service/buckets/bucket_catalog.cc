#include "node/service/buckets/bucket_catalog.h"

#include <utility>

#include "node/base/limits.h"

namespace kv {
namespace {

std::string key_of(std::string_view name) {
  return storage::storage_key({PolicyKind::kSiblings, "catalog"}, name);
}

}  // namespace

Task<ClientReadReply> BucketCatalog::read(const std::string& name, Level level,
                                          Instant deadline) const {
  return read_from(shards_, ClientGet{0, ring_.catalog(), key_of(name), level, deadline});
}

Task<WriteResult> BucketCatalog::write(const std::string& name, std::optional<std::string> value,
                                       std::optional<Token> token, Instant deadline,
                                       Level level) const {
  return write_key(key_of(name), std::move(value), std::move(token), deadline, level);
}

Task<WriteResult> BucketCatalog::withdraw(const std::string& name, Dot own,
                                          Instant deadline) const {
  return write(name, std::nullopt, Token{Clock{own}, Hlc{}}, deadline);
}

Task<ValueOrFailure<std::vector<CatalogEntry>>> BucketCatalog::read_all(Level level,
                                                                        Instant deadline) const {
  std::vector<CatalogEntry> all;
  const std::string end = storage::prefix_end(key_of(""));
  for (std::string from = key_of("");;) {
    const ClientReadReply page = co_await scan(from, end, level, deadline);
    if (!is_ok(page)) co_return {.failure = to_failure(page)};
    for (const ReadItem& item : page.items) all.emplace_back(item);
    if (!page.more) co_return {std::move(all)};
    from = storage::next_key(page.last);
  }
}

Task<ClientReadReply> BucketCatalog::scan(std::string from, std::string end, Level level,
                                          Instant deadline) const {
  return read_from(shards_,
                   ClientScan{0, ring_.catalog(), std::move(from), std::move(end),
                              static_cast<std::uint32_t>(kMaxScanPageItems),
                              static_cast<std::uint32_t>(kMaxScanPageBytes), level, deadline});
}

// The entry of a deleted bucket has a sibling for each node, so it takes the higher limit of a restore.
Task<WriteResult> BucketCatalog::write_key(std::string storage_key,
                                           std::optional<std::string> value,
                                           std::optional<Token> token, Instant deadline,
                                           Level level) const {
  const ClientWrite request{{.key = std::move(storage_key),
                             .value = std::move(value),
                             .token = std::move(token),
                             .level = level,
                             .durability = Durability::kDisk,
                             .is_restored = true},
                            0,
                            ring_.catalog(),
                            deadline};
  const ClientWriteReply reply = co_await write_to(shards_, request);
  co_return reply.result;
}

}  // namespace kv
