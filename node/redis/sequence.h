// Commands one after another, each once the one before it has been answered, whether that is at once or later on another thread.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "node/redis/multi_key/multi_key.h"

namespace kv::redis {

class Sequence : public std::enable_shared_from_this<Sequence> {
 public:
  using Run = std::function<void(const Args& args, const Runner::Done& done)>;
  using IsLast = std::function<bool(const RedisReply& reply)>;

  Sequence(std::vector<Args> commands, Run run, Runner::AllDone done, IsLast is_last)
      : commands_(std::move(commands)),
        run_(std::move(run)),
        done_(std::move(done)),
        is_last_(std::move(is_last)) {}

  // A loop, for answers that come at once would otherwise pile up calls.
  void resume() {
    while (answers_.size() < commands_.size() && !is_over_) {
      has_met_ = false;
      run_(commands_[answers_.size()], [me = shared_from_this()](RedisReply reply) {
        me->is_over_ = me->is_last_ != nullptr && me->is_last_(reply);
        me->answers_.push_back(std::move(reply));
        if (me->has_met_.exchange(true)) me->resume();
      });
      if (!has_met_.exchange(true)) return;  // the answer goes on
    }
    done_(std::move(answers_));
  }

 private:
  const std::vector<Args> commands_;
  const Run run_;
  const Runner::AllDone done_;
  const IsLast is_last_;
  std::vector<RedisReply> answers_;
  bool is_over_ = false;
  std::atomic<bool> has_met_{
      false};  // the answer and the loop that waits for it: the second goes on
};

// `is_last`: after such an answer none of the others begins.
inline void one_by_one(std::vector<Args> commands, Sequence::Run run, Runner::AllDone done,
                       Sequence::IsLast is_last = nullptr) {
  std::make_shared<Sequence>(std::move(commands), std::move(run), std::move(done),
                             std::move(is_last))
      ->resume();
}

}  // namespace kv::redis
