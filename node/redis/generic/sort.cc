// SORT: the elements of a key in an order that they, or values of other keys, give.
#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstdlib>
#include <optional>
#include <utility>

#include "node/messages/redis_failure.h"
#include "node/redis/key/position.h"
#include "node/redis/multi_key/multi_key.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;
using Done = Runner::Done;

struct Sorting {
  bool is_descending = false;
  bool is_by_text = false;
  std::optional<std::string> by{};  // a pattern; without a star the elements stay as they are
  std::vector<std::string> gets{};
  std::int64_t first = 0;
  std::int64_t count = -1;
  std::optional<std::string> target{};
  bool is_source = false;  // the target

  bool sorts() const { return !by.has_value() || by->find('*') != std::string::npos; }
};

// An error, or null.
RedisReply read_order(const Args& args, Sorting& order) {
  for (std::size_t i = 2; i < args.size(); ++i) {
    const std::size_t more = args.size() - i - 1;
    if (is_word(args[i], "ASC") || is_word(args[i], "DESC")) {
      order.is_descending = is_word(args[i], "DESC");
    } else if (is_word(args[i], "ALPHA")) {
      order.is_by_text = true;
    } else if (is_word(args[i], "LIMIT") && more > 1) {
      const auto first = to_number(args[i + 1]);
      const auto count = to_number(args[i + 2]);
      if (!first.has_value() || !count.has_value()) return not_a_number();
      order.first = *first;
      order.count = *count;
      i += 2;
    } else if (is_word(args[i], "STORE") && more > 0 && args[0] == "SORT") {
      order.target = args[++i];
    } else if (is_word(args[i], "BY") && more > 0) {
      order.by = args[++i];
    } else if (is_word(args[i], "GET") && more > 0) {
      order.gets.push_back(args[++i]);
    } else {
      return syntax_error();
    }
  }
  return {};
}

// What reads the value that a pattern names for an element: "weight_*", or "user_*->age" of a hash. Null: it names none.
std::optional<Args> lookup(const std::string& pattern, const std::string& element) {
  const std::size_t star = pattern.find('*');
  if (star == std::string::npos) return std::nullopt;
  std::size_t arrow = pattern.find("->", star + 1);
  if (arrow != std::string::npos && arrow + 2 == pattern.size()) arrow = std::string::npos;
  std::string key = pattern.substr(0, arrow);
  key.replace(star, 1, element);
  if (arrow == std::string::npos) return Args{"GET", std::move(key)};
  return Args{"HGET", std::move(key), pattern.substr(arrow + 2)};
}

using Values = std::vector<RedisReply>;  // null: there is none
using UseValues = std::function<void(Values)>;

// Of each pattern for each element, one element after another.
void look_up(const Runner& runner, const std::vector<std::string>& patterns,
             const std::vector<std::string>& elements, const Done& failed, const UseValues& use) {
  std::vector<Args> commands;
  std::vector<std::size_t> places;  // of their answers
  Values values(patterns.size() * elements.size());
  for (std::size_t i = 0; i < values.size(); ++i) {
    const std::string& element = elements[i / patterns.size()];
    const std::string& pattern = patterns[i % patterns.size()];
    if (pattern == "#") values[i] = RedisReply::of(element);
    auto command = pattern == "#" ? std::nullopt : lookup(pattern, element);
    if (!command.has_value()) continue;
    commands.push_back(*std::move(command));
    places.push_back(i);
  }
  if (commands.empty()) return use(std::move(values));
  runner.run_all(std::move(commands), [=](Values found) mutable {
    for (std::size_t i = 0; i < found.size(); ++i) {
      const bool has_failed =
          found[i].is_error() && failure_of(found[i]) != RedisFailure::kWrongType;
      if (has_failed) return failed(std::move(found[i]));
      if (!found[i].is_error()) values[places[i]] = std::move(found[i]);
    }
    use(std::move(values));
  });
}

struct SortElement {
  std::string text;
  RedisReply weight;  // a text or null
  double number = 0;  // that it stands for
};

// False: one of them stands for none.
bool read_numbers(std::vector<SortElement>& elements) {
  for (SortElement& each : elements) {
    if (each.weight.is_null()) continue;
    const std::string& text = each.weight.text;
    char* end = nullptr;
    errno = 0;
    each.number = std::strtod(text.c_str(), &end);
    if (end != text.c_str() + text.size() || errno == ERANGE || std::isnan(each.number))
      return false;
  }
  return true;
}

void put_in_order(std::vector<SortElement>& elements, const Sorting& order) {
  const auto is_before = [&](const SortElement& a, const SortElement& b) {
    if (!order.is_by_text) return a.number != b.number ? a.number < b.number : a.text < b.text;
    if (a.weight.is_null() || b.weight.is_null()) return a.weight.is_null() && !b.weight.is_null();
    return a.weight.text < b.weight.text;
  };
  std::stable_sort(elements.begin(), elements.end(),
                   [&](const SortElement& a, const SortElement& b) {
                     return order.is_descending ? is_before(b, a) : is_before(a, b);
                   });
}

// Those that LIMIT leaves.
std::vector<std::string> chosen(std::vector<SortElement> elements, const Sorting& order) {
  const auto size = static_cast<std::int64_t>(elements.size());
  const std::int64_t first = std::clamp<std::int64_t>(order.first, 0, size);
  const std::int64_t count = order.count < 0 ? size : std::min(order.count, size);
  std::vector<std::string> texts;
  for (std::int64_t i = first; i < std::min(first + count, size); ++i)
    texts.push_back(std::move(elements[static_cast<std::size_t>(i)].text));
  return texts;
}

// In place of what is there.
void store_in_order(const Runner& runner, const Sorting& order, Values values, const Done& done) {
  const auto size = static_cast<std::int64_t>(values.size());
  const std::string& target = *order.target;
  Args store = order.is_source ? filling(target, KeyType::kList, true) : Args{kReplaceList, target};
  Rng rng(0);
  std::string position;
  for (RedisReply& value : values) {
    if (order.is_source) store.push_back(position = position_between(position, "", rng));
    store.push_back(std::move(value.text));
  }
  if (size == 0) store = {"DEL", target};
  runner.run(std::move(store), [size, done](RedisReply stored) {
    done(stored.is_error() ? std::move(stored) : RedisReply::of(size));
  });
}

void answer(const Runner& runner, std::vector<SortElement> elements, const Sorting& order,
            const Done& done) {
  const std::vector<std::string> gets =
      order.gets.empty() ? std::vector<std::string>{"#"} : order.gets;
  look_up(runner, gets, chosen(std::move(elements), order), done, [=](Values values) {
    if (order.target.has_value()) return store_in_order(runner, order, std::move(values), done);
    done(RedisReply::list(Kind::kArray, std::move(values)));
  });
}

void run(const Runner& runner, const Args& args, const Done& done) {
  Sorting order;
  if (RedisReply error = read_order(args, order); error.is_error()) return done(std::move(error));
  order.is_source = order.target == args[1];
  runner.run({kDump, args[1]}, [runner, order, done](RedisReply whole) mutable {
    if (whole.is_error()) return done(std::move(whole));
    // Type and time come first; lists have positions before their elements, and sorted sets scores behind their members.
    const std::string type = whole.is_null() ? "list" : whole.items[0].text;
    if (type != "list" && type != "set" && type != "zset") return done(wrong_type());
    std::vector<SortElement> elements;
    for (std::size_t i = type == "list" ? 3 : 2; i < whole.items.size(); i += type == "set" ? 1 : 2)
      elements.push_back({std::move(whole.items[i].text), {}});
    if (!order.sorts() && type == "set") {  // which has no order of its own
      order.by.reset();
      order.is_by_text = true;
    }
    if (!order.sorts()) {
      if (order.is_descending) std::reverse(elements.begin(), elements.end());
      return answer(runner, std::move(elements), order, done);
    }
    std::vector<std::string> texts;
    texts.reserve(elements.size());
    for (const SortElement& each : elements) texts.push_back(each.text);
    look_up(runner, {order.by.value_or("#")}, texts, done, [=](Values weights) mutable {
      for (std::size_t i = 0; i < weights.size(); ++i) elements[i].weight = std::move(weights[i]);
      if (!order.is_by_text && !read_numbers(elements))
        return done(RedisReply::error("ERR One or more scores can't be converted into double"));
      put_in_order(elements, order);
      answer(runner, std::move(elements), order, done);
    });
  });
}

}  // namespace

std::vector<Command> sort_commands() {
  return {
      {"SORT", -2, kWrite | kReadsFirstKey | kKeyPatterns, run, kKeyAndStore, "sortstore"},
      {"SORT_RO", -2, kRead | kKeyPatterns, run, kOneKey},
  };
}

}  // namespace kv::redis
