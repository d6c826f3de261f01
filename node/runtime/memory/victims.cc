#include "node/runtime/memory/victims.h"

#include <algorithm>
#include <numeric>

namespace kv {
namespace {

// Until `excess` is freed.
template <typename SizeOf>
std::vector<std::size_t> largest(std::size_t count, const SizeOf& size_of, std::size_t excess,
                                 std::size_t least_victims) {
  std::vector<std::size_t> order(count);
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::sort(order.begin(), order.end(),
            [&](std::size_t a, std::size_t b) { return size_of(a) > size_of(b); });
  std::size_t taken = 0;
  for (std::size_t freed = 0; taken < count && size_of(order[taken]) > 0; ++taken) {
    const std::size_t size = size_of(order[taken]);
    if (freed >= excess && (taken >= least_victims || size < size_of(order[0]) / 2)) break;
    freed += size;
  }
  order.resize(taken);
  return order;
}

}  // namespace

std::vector<std::size_t> choose_victims(const std::vector<MemoryConsumer>& consumers,
                                        const MemoryPressure& pressure) {
  const std::size_t limit = pressure.limit;
  const std::size_t used = pressure.used;
  const std::size_t count = consumers.size();
  MemoryConsumer sum;
  std::size_t spared = 0;
  for (std::size_t i = 0; i < count; ++i) {
    sum.idle += consumers[i].idle;
    sum.paced += consumers[i].paced;
    sum.unpaced += consumers[i].unpaced;
    sum.without_login += consumers[i].without_login;
    if (consumers[i].paced > consumers[spared].paced) spared = i;
  }

  // Clients without a login have only what nobody else wants. A little is left to them, or nobody
  // could log in.
  std::vector<std::size_t> victims;
  if (sum.without_login > limit / 8 && used + sum.without_login > limit)
    victims = largest(
        count, [&](std::size_t i) { return consumers[i].without_login; },
        std::min(sum.without_login - limit / 8, used + sum.without_login - limit), 1);
  if (!victims.empty() || count == 0) return victims;

  // Small consumers are not to blame if the memory is full of requests in progress.
  const std::size_t idle = sum.idle + pressure.shared;
  if (used > (pressure.has_waiter ? short_from(limit) : limit) && idle > limit / 4)
    victims = largest(
        count, [&](std::size_t i) { return consumers[i].idle + consumers[i].shared; },
        std::min(used - short_from(limit), idle - limit / 4), pressure.least_victims);
  if (!victims.empty()) return victims;

  // Slowing has not sufficed. One client may still finish, however large its command or reply.
  const std::size_t held = idle + sum.unpaced + sum.paced - consumers[spared].paced;
  if (held <= limit + limit / 8) return {};
  const auto size_of = [&](std::size_t i) {
    const MemoryConsumer& one = consumers[i];
    return one.idle + one.shared + one.unpaced + (i == spared ? 0 : one.paced);
  };
  return largest(count, size_of, held - limit, 1);
}

}  // namespace kv
