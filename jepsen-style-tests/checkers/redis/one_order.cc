#include "jepsen-style-tests/checkers/redis/one_order.h"

#include <algorithm>
#include <map>
#include <memory>
#include <queue>
#include <tuple>
#include <unordered_set>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"

namespace kv::check {
namespace {

constexpr std::size_t kMostPoints = 300'000;
constexpr std::int64_t kRoundingMs = 2;
constexpr std::int64_t kEndlessUs = INT64_MAX / 4;
// Unknown commands fit anywhere, so trying them first would never end. Assuming that a series of them was executed counts as much as going back
// by so many answered commands.
constexpr std::int64_t kCostOfUnknown = 8;

std::int64_t latest_us(const Asked& asked) { return asked.is_known ? asked.end_us : kEndlessUs; }

bool only_reads(const Asked& asked) {
  return std::all_of(asked.commands.begin(), asked.commands.end(), OneServer::is_read);
}

bool has_changed_nothing(const Asked& asked) {
  if (!asked.is_known) return false;
  return asked.commands.size() == 1
             ? OneServer::has_changed_nothing(asked.commands[0], asked.answer)
             : only_reads(asked);
}

OneServer::Moment moment_of(const Asked& asked) {
  return {asked.start_us / 1000, latest_us(asked) / 1000};
}

// Precondition: its answer is known.
std::string execute(const Asked& asked, OneServer& server, std::int64_t clocks_apart_ms) {
  server.set_id_suffix(asked.id_suffix);
  const auto run = [&](const OneServer::Args& args, const std::string& told) {
    return server.run(args, moment_of(asked), told, clocks_apart_ms + kRoundingMs);
  };
  if (asked.commands.size() == 1) return run(asked.commands[0], asked.answer);
  std::vector<std::string> answers = model::items_in(asked.answer);
  answers.resize(asked.commands.size());
  for (std::size_t i = 0; i < answers.size(); ++i) answers[i] = run(asked.commands[i], answers[i]);
  return model::listed(answers);
}

// What it may leave behind. None: it cannot have been given its answer.
std::vector<OneServer> outcomes_of(const Asked& asked, OneServer server,
                                   std::int64_t clocks_apart_ms) {
  server.set_id_suffix(asked.id_suffix);
  std::vector<OneServer> all;
  if (!asked.is_known || execute(asked, server, clocks_apart_ms) == asked.answer)
    all.push_back(std::move(server));
  if (asked.is_known) return all;
  for (const OneServer::Args& args : asked.commands)
    for (const OneServer& before : std::exchange(all, {}))
      for (const std::string& choice : before.choices(args))
        all.emplace_back(before).run(args, moment_of(asked), choice);
  return all;
}

// Goes on from the beginning of an order that has come farthest.
class OrderSearch {
 public:
  OrderSearch(const std::vector<Asked>& all, std::int64_t clocks_apart_ms)
      : apart_ms_(clocks_apart_ms) {
    std::map<std::uint64_t, std::size_t> numbers;
    for (const Asked& asked : all) {
      if (asked.commands.empty() || (!asked.is_known && only_reads(asked))) continue;
      if (asked.connection == 0 || !numbers.contains(asked.connection)) {
        numbers[asked.connection] = lines_.size();
        lines_.emplace_back();
      }
      lines_[numbers[asked.connection]].push_back({&asked, latest_us(asked)});
      answered_ += asked.is_known ? 1 : 0;
    }
    for (Line& line : lines_)
      for (std::size_t i = line.size() - 1; i > 0; --i)
        line[i - 1].first_end_us = std::min(line[i - 1].first_end_us, line[i].first_end_us);
  }

  Search run() {
    steps_.emplace_back();
    longest_ = std::make_shared<Point>(Point{.next = std::vector<std::size_t>(lines_.size())});
    open_.push({0, 0, longest_, false});
    while (longest_->answered < answered_) {
      if (open_.empty()) return {Order::kNone, why_none()};
      if (steps_.size() > kMostPoints) return {Order::kNotKnown};
      const Open top = open_.top();
      open_.pop();
      top.assumes ? assume_unknown(*top.point) : go_on(top.point);
    }
    return {};
  }

 private:
  struct Entry {
    const Asked* asked = nullptr;
    std::int64_t first_end_us = 0;  // of this one and those behind it
  };
  using Line = std::vector<Entry>;  // of a connection
  // Where the beginning of an order has led.
  struct Point {
    std::vector<std::size_t> next{};  // by line
    OneServer server{};
    std::int64_t answered = 0;
    std::int64_t cost = 0;
    std::size_t step = 0;  // the last
  };
  struct Step {
    std::size_t before = 0;
    const Asked* asked = nullptr;
  };
  struct Move {
    std::size_t line = 0;
    std::size_t place = 0;  // unknown commands before it were never executed
    const Asked* asked = nullptr;
  };
  struct Open {
    std::int64_t worth = 0;
    std::size_t number = 0;  // the latest goes first
    std::shared_ptr<const Point> point;
    bool assumes = false;
    bool operator<(const Open& other) const {
      return std::tie(worth, number) < std::tie(other.worth, other.number);
    }
  };

  // What may come next: nothing that is left was answered before it began. What was answered first comes last.
  std::vector<Move> moves(const Point& point) const {
    std::int64_t first_end_us = kEndlessUs;
    for (std::size_t i = 0; i < lines_.size(); ++i)
      if (point.next[i] < lines_[i].size())
        first_end_us = std::min(first_end_us, lines_[i][point.next[i]].first_end_us);
    std::vector<Move> all;
    for (std::size_t i = 0; i < lines_.size(); ++i) {
      for (std::size_t place = point.next[i]; place < lines_[i].size(); ++place) {
        const Asked* asked = lines_[i][place].asked;
        if (asked->start_us > first_end_us) break;
        all.push_back({i, place, asked});
        if (asked->is_known) break;
      }
    }
    std::stable_sort(all.begin(), all.end(), [](const Move& a, const Move& b) {
      return std::pair(latest_us(*a.asked), a.place) > std::pair(latest_us(*b.asked), b.place);
    });
    return all;
  }

  void go_on(const std::shared_ptr<const Point>& point) {
    const std::vector<Move> all = moves(*point);
    // What changes nothing and fits now stands in nobody's way, so nothing else needs to be tried.
    for (const Move& move : all) {
      if (move.place != point->next[move.line] || !has_changed_nothing(*move.asked)) continue;
      if (must_expire(*move.asked, point->server)) continue;
      OneServer server = point->server;
      if (execute(*move.asked, server, apart_ms_) == move.asked->answer)
        return reach(*point, move, std::move(server), 0);
    }
    bool has_unknown = false;
    for (const Move& move : all) {
      const Asked* before = move.place == 0 ? nullptr : lines_[move.line][move.place - 1].asked;
      const bool continues =
          before != nullptr && before == steps_[point->step].asked && !before->is_known;
      if (move.asked->is_known || continues)
        make(*point, move, 0);
      else
        has_unknown = true;
    }
    if (has_unknown)
      open_.push({point->answered - point->cost - kCostOfUnknown, ++opened_, point, true});
  }

  void assume_unknown(const Point& point) {
    for (const Move& move : moves(point))
      if (!move.asked->is_known) make(point, move, kCostOfUnknown);
  }

  // The keys that it names, and that may have expired before it ended.
  std::vector<std::string> expiring(const Asked& asked, const OneServer& server) const {
    std::vector<std::string> keys;
    for (const OneServer::Args& args : asked.commands) {
      for (const std::string& key : args) {
        const auto expires = server.expires(key);
        if (expires.has_value() &&
            expires->from_ms <= latest_us(asked) / 1000 + apart_ms_ + kRoundingMs &&
            std::find(keys.begin(), keys.end(), key) == keys.end())
          keys.push_back(key);
      }
    }
    return keys;
  }

  bool has_expired(const std::string& key, const Asked& asked, const OneServer& server) const {
    return server.expires(key)->to_ms < asked.start_us / 1000 - apart_ms_ - kRoundingMs;
  }

  bool must_expire(const Asked& asked, const OneServer& server) const {
    const std::vector<std::string> keys = expiring(asked, server);
    return std::any_of(keys.begin(), keys.end(),
                       [&](const std::string& key) { return has_expired(key, asked, server); });
  }

  // Nobody knows to the millisecond when a key expires, so each way is tried.
  void make(const Point& point, const Move& move, std::int64_t cost) {
    struct Way {
      OneServer server;
      std::vector<std::string> hidden{};  // expired by this node's clock only
    };
    const Asked& asked = *move.asked;
    std::vector<Way> ways{{point.server}};
    for (const std::string& key : expiring(asked, point.server)) {
      const bool is_gone = has_expired(key, asked, point.server);
      for (Way& way : std::exchange(ways, {})) {
        Way without = way;
        without.server.erase(key);
        ways.push_back(without);
        if (is_gone) continue;
        without.hidden.push_back(key);
        if (apart_ms_ > 0) ways.push_back(std::move(without));
        ways.push_back(std::move(way));
      }
    }
    for (Way& way : ways) {
      for (OneServer& server : outcomes_of(asked, std::move(way.server), apart_ms_)) {
        for (const std::string& key : way.hidden) server.put_back(key, point.server);
        reach(point, move, std::move(server), cost);
      }
    }
  }

  void reach(const Point& from, const Move& move, OneServer server, std::int64_t cost) {
    std::vector<std::size_t> next = from.next;
    next[move.line] = move.place + 1;
    if (!reached_.insert(absl::StrCat(absl::StrJoin(next, " "), " ", server.state())).second)
      return;
    steps_.push_back({from.step, move.asked});
    const auto point = std::make_shared<const Point>(
        Point{std::move(next), std::move(server), from.answered + (move.asked->is_known ? 1 : 0),
              from.cost + cost, steps_.size() - 1});
    if (point->answered > longest_->answered) longest_ = point;
    open_.push({point->answered - point->cost, ++opened_, point, false});
  }

  std::string why_none() const {
    constexpr std::size_t kShown = 15;
    std::string last;
    std::size_t step = longest_->step;
    for (std::size_t i = 0; i < kShown && step != 0; ++i, step = steps_[step].before)
      last.insert(0, absl::StrCat("\n    ", in_words(*steps_[step].asked)));
    std::string text =
        absl::StrCat("the longest order has ", longest_->answered, " of ", answered_,
                     " answered commands, and ends with", last, "\n  which leaves ",
                     absl::CHexEscape(longest_->server.state()), "and none of these can follow:");
    for (const Move& move : moves(*longest_)) {
      OneServer server = longest_->server;
      absl::StrAppend(&text, "\n    ", in_words(*move.asked));
      if (move.asked->is_known)
        absl::StrAppend(&text, ", not ", execute(*move.asked, server, apart_ms_));
    }
    return text;
  }

  const std::int64_t apart_ms_;
  std::vector<Line> lines_;
  std::int64_t answered_ = 0;
  std::vector<Step> steps_;
  std::unordered_set<std::string> reached_;
  std::priority_queue<Open> open_;
  std::size_t opened_ = 0;
  std::shared_ptr<const Point> longest_;
};

}  // namespace

Search look_for_order(const std::vector<Asked>& all, std::int64_t clocks_apart_ms) {
  return OrderSearch(all, clocks_apart_ms).run();
}

std::vector<Asked> until(std::vector<Asked> all, std::int64_t us) {
  std::erase_if(all, [us](const Asked& asked) { return asked.start_us > us; });
  for (Asked& asked : all) asked.is_known &= asked.end_us <= us;
  return all;
}

std::string in_words(const Asked& asked) {
  std::vector<std::string> commands;
  commands.reserve(asked.commands.size());
  for (const OneServer::Args& args : asked.commands) commands.push_back(absl::StrJoin(args, " "));
  const auto seconds = [](std::int64_t us) {
    return absl::StrFormat("%d.%06d", us / 1'000'000, us % 1'000'000);
  };
  return absl::StrCat(seconds(asked.start_us), "-", asked.is_known ? seconds(asked.end_us) : "?",
                      " s, connection ", asked.connection, ": ", absl::StrJoin(commands, ", "),
                      ": ", asked.is_known ? asked.answer : "unknown");
}

}  // namespace kv::check
