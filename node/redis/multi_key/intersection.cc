#include "node/redis/multi_key/intersection.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "node/redis/parts.h"

namespace kv::redis {
namespace {

class Intersection : public std::enable_shared_from_this<Intersection> {
 public:
  Intersection(Runner runner, const std::vector<std::string>& keys, bool takes_sorted,
               Runner::AllDone done)
      : runner_(std::move(runner)), takes_sorted_(takes_sorted), done_(std::move(done)) {
    sources_.reserve(keys.size());
    for (const std::string& key : keys) sources_.push_back({key});
  }

  void start() {
    if (sources_.size() == 1) return read_whole();
    std::vector<Args> commands;
    for (const Source& source : sources_) {
      commands.push_back({"SCARD", source.key});
      if (takes_sorted_) commands.push_back({"ZCARD", source.key});
    }
    runner_.run_all(std::move(commands),
                    [me = shared_from_this()](const Replies& sizes) { me->on_sizes(sizes); });
  }

 private:
  using Replies = std::vector<RedisReply>;
  struct Source {
    std::string key;
    bool is_sorted = false;
    std::int64_t size = 0;
    bool is_probed = false;  // else it is read whole
  };

  void on_sizes(const Replies& sizes) {
    constexpr std::int64_t kProbeCosts = 4;  // members that can be read in its time
    constexpr std::int64_t kSmall = 64;
    const auto failure = std::find_if(sizes.begin(), sizes.end(), is_reason_to_stop);
    if (failure != sizes.end()) return done_({*failure});
    for (std::size_t i = 0; i < sources_.size(); ++i) {
      const std::size_t at = takes_sorted_ ? 2 * i : i;
      sources_[i].is_sorted = takes_sorted_ && sizes[at].is_error();
      const RedisReply& size = sizes[sources_[i].is_sorted ? at + 1 : at];
      if (size.is_error()) return done_({size});
      sources_[i].size = size.number;
      if (size.number < sources_[smallest_].size) smallest_ = i;
    }
    for (Source& source : sources_)
      source.is_probed = source.size > kProbeCosts * sources_[smallest_].size + kSmall;
    read_whole();
  }

  void read_whole() {
    std::vector<Args> commands;
    for (const Source& source : sources_)
      if (!source.is_probed) commands.push_back({takes_sorted_ ? kDump : "SMEMBERS", source.key});
    runner_.run_all(std::move(commands), [me = shared_from_this()](Replies wholes) {
      me->on_wholes(std::move(wholes));
    });
  }

  void on_wholes(Replies wholes) {
    if (wholes.size() == sources_.size()) return done_(std::move(wholes));
    auto whole = wholes.begin();
    for (const Source& source : sources_) {
      if (source.is_probed) {
        replies_.push_back(nothing_of(source));
        continue;
      }
      if (whole->is_error()) return done_({*whole});
      replies_.push_back(std::move(*whole++));
    }
    const Replies& items = replies_[smallest_].items;
    const bool has_scores =
        takes_sorted_ && !items.empty() && items.front().text == to_string(KeyType::kSortedSet);
    for (std::size_t i = takes_sorted_ ? 2 : 0; i < items.size(); i += has_scores ? 2 : 1)
      members_.push_back(items[i].text);
    probe();
  }

  RedisReply nothing_of(const Source& source) const {
    if (!takes_sorted_) return RedisReply::list(RedisReply::Kind::kSet, {});
    const KeyType type = source.is_sorted ? KeyType::kSortedSet : KeyType::kSet;
    return RedisReply::texts(RedisReply::Kind::kArray, {to_string(type), "0"});
  }

  // In short commands, so that a long intersection can pause between them.
  void probe() {
    constexpr std::size_t kMostArgs = 10;
    constexpr std::size_t kMostBytes = 1 << 20;
    std::vector<Args> commands;
    for (const Source& source : sources_) {
      for (std::size_t i = 0; source.is_probed && i < members_.size();) {
        Args command{source.is_sorted ? "ZMSCORE" : "SMISMEMBER", source.key};
        for (std::size_t bytes = 0;
             i < members_.size() && command.size() < kMostArgs && bytes < kMostBytes; ++i) {
          bytes += members_[i].size();
          command.push_back(members_[i]);
        }
        commands.push_back(std::move(command));
      }
    }
    if (commands.empty()) return done_(std::move(replies_));
    runner_.run_all(std::move(commands),
                    [me = shared_from_this()](const Replies& answers) { me->on_probes(answers); });
  }

  void on_probes(const Replies& answers) {
    std::vector<const RedisReply*> all;  // for each probed key and each member
    for (const RedisReply& answer : answers) {
      if (answer.is_error()) return done_({answer});
      for (const RedisReply& item : answer.items) all.push_back(&item);
    }
    std::size_t next = 0;
    for (std::size_t i = 0; i < sources_.size(); ++i) {
      if (!sources_[i].is_probed) continue;
      for (const std::string& member : members_) {
        const RedisReply& found = *all.at(next++);
        if (sources_[i].is_sorted ? found.is_null() : found.number == 0) continue;
        replies_[i].items.push_back(RedisReply::of(member));
        if (sources_[i].is_sorted) replies_[i].items.push_back(RedisReply::of(found.text));
      }
    }
    done_(std::move(replies_));
  }

  const Runner runner_;
  const bool takes_sorted_;
  const Runner::AllDone done_;
  std::vector<Source> sources_;
  std::size_t smallest_ = 0;
  std::vector<std::string> members_;  // of the smallest
  Replies replies_;                   // for each source
};

}  // namespace

void read_for_intersection(const Runner& runner, const std::vector<std::string>& keys,
                           bool takes_sorted, const Runner::AllDone& done) {
  std::make_shared<Intersection>(runner, keys, takes_sorted, done)->start();
}

}  // namespace kv::redis
