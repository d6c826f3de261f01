// Commands that move something from one key to another, and those that take it from the first key that has something.
#include <algorithm>
#include <utility>

#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/parts.h"
#include "node/redis/sequence.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;
using Done = Runner::Done;

bool is_nothing(const RedisReply& reply) {
  return reply.is_null() || (reply.kind == Kind::kArray && reply.items.empty()) ||
         (reply.kind == Kind::kPairs && reply.items.empty());
}

bool is_side(const std::string& word) { return is_word(word, "LEFT") || is_word(word, "RIGHT"); }

// The command that puts what another has taken back to where it was.
Args undoing(const Args& taking, const RedisReply& taken) {
  const std::string& command = taking[0];
  if (command.starts_with('Z')) {
    Args back{"ZADD", taking[1], "NX"};
    for (std::size_t i = 0; i + 1 < taken.items.size(); i += 2)
      back.insert(back.end(), {taken.items[i + 1].text, taken.items[i].text});
    return back;
  }
  Args back{command.starts_with('L') ? "LPUSH" : "RPUSH", taking[1]};
  if (taken.kind == Kind::kText) back.push_back(taken.text);
  for (auto item = taken.items.rbegin(); item != taken.items.rend(); ++item)
    back.push_back(item->text);
  return back;
}

// The internal commands are the second choice, since older nodes do not know them.
void put_back(const Runner& runner, const Args& back, const Done& done) {
  runner.run(back, [runner, back, done](const RedisReply& reply) {
    if (!reply.is_error() || failure_of(reply) != RedisFailure::kNoSpace) return done({});
    Args again = back;
    again[0] = back[0] == "ZADD"    ? kPutBackScored
               : back[0] == "LPUSH" ? kPutBackLeft
                                    : kPutBackRight;
    runner.run(std::move(again), [done](const RedisReply&) { done({}); });
  });
}

// [key, element] or [key, member, score].
RedisReply with_key(std::string key, RedisReply reply) {
  std::vector<RedisReply> items{RedisReply::of(std::move(key))};
  if (reply.kind == Kind::kText)
    items.push_back(std::move(reply));
  else
    std::move(reply.items.begin(), reply.items.end(), std::back_inserter(items));
  return RedisReply::list(Kind::kArray, std::move(items));
}

// [key, [element...]] or [key, [[member, score]...]].
RedisReply with_key_apart(std::string key, RedisReply reply) {
  std::vector<RedisReply> items;
  for (std::size_t i = 0; reply.kind == Kind::kPairs && i < reply.items.size(); i += 2)
    items.push_back(
        RedisReply::list(Kind::kArray, {std::move(reply.items[i]), std::move(reply.items[i + 1])}));
  if (reply.kind != Kind::kPairs) items = std::move(reply.items);
  return RedisReply::list(Kind::kArray, {RedisReply::of(std::move(key)),
                                         RedisReply::list(Kind::kArray, std::move(items))});
}

// Appends the texts of a reply to `out`, however deeply they are nested.
void append_texts(const RedisReply& reply, Args& out) {
  if (reply.items.empty()) out.push_back(reply.text);
  for (const RedisReply& item : reply.items) append_texts(item, out);
}

// Of LMPOP and ZMPOP from their numkeys on; an error, or null.
RedisReply read_pop_any(const Args& args, Waiting& waiting) {
  const bool is_list = args[0] == "LMPOP";
  const auto keys = to_number(args[1]);
  if (!keys.has_value() || *keys < 1)
    return RedisReply::error("ERR numkeys should be greater than 0");
  const std::size_t side = 2 + static_cast<std::size_t>(std::min<std::int64_t>(*keys, 1 << 20));
  if (side >= args.size()) return syntax_error();
  const bool from_end = is_word(args[side], is_list ? "RIGHT" : "MAX");
  if (!from_end && !is_word(args[side], is_list ? "LEFT" : "MIN")) return syntax_error();
  std::string count = "1";
  if (args.size() > side + 1) {
    if (args.size() != side + 3 || !is_word(args[side + 1], "COUNT")) return syntax_error();
    if (to_number(args[side + 2]).value_or(0) < 1)
      return RedisReply::error("ERR count should be greater than 0");
    count = args[side + 2];
  }
  const char* name = is_list ? (from_end ? "RPOP" : "LPOP") : (from_end ? "ZPOPMAX" : "ZPOPMIN");
  for (std::size_t i = 2; i < side; ++i) waiting.takes.push_back({name, args[i], count});
  waiting.show = with_key_apart;
  return {};
}

// LMOVE's arguments, also for the commands that say less.
struct ListMove {
  std::string from;
  std::string to;
  std::string from_side;
  std::string to_side;
};

// First there, then away from here: whatever ends in between, the element is not lost.
void move_one(const Runner& runner, const ListMove& move, const Done& done) {
  runner.run({kReserve, move.from, move.from_side}, [runner, move, done](RedisReply reserved) {
    if (reserved.is_error() || reserved.is_null()) return done(std::move(reserved));
    const std::string position = reserved.items.at(0).text;
    const RedisReply element = reserved.items.at(1);
    const char* push = is_word(move.to_side, "LEFT") ? "LPUSH" : "RPUSH";
    runner.run({push, move.to, element.text},
               [runner, move, position, element, done](RedisReply pushed) {
                 const bool is_there = !pushed.is_error();
                 const char* rest = is_there ? kRemoveReserved : kFreeReserved;
                 runner.run({rest, move.from, position},
                            [is_there, element, pushed, done](const RedisReply& removed) {
                              if (!is_there) return done(pushed);
                              if (!removed.is_error()) return done(element);
                              done(
                                  error_after("the element is at the new key, and may "
                                              "still be at the old one",
                                              removed));
                            });
               });
  });
}

void copy(const Runner& runner, const Args& args, const Done& done) {
  CopyWords words;
  if (RedisReply error = read_copy_words(args, words); error.is_error())
    return done(std::move(error));
  if (words.database.has_value()) return done(syntax_error());
  if (args[1] == args[2])
    return done(RedisReply::error("ERR source and destination objects are the same"));
  copy_key(runner, runner, args, words.replaces, done);
}

// There first: if it fails halfway, both are there.
void rename(const Runner& runner, const Args& args, const Done& done) {
  const bool only_new = args[0] == "RENAMENX";
  runner.run({"EXISTS", args[1]}, [runner, args, done, only_new](RedisReply exists) {
    if (exists.is_error()) return done(std::move(exists));
    if (exists.number == 0) return done(RedisReply::error("ERR no such key"));
    if (args[1] == args[2]) return done(only_new ? RedisReply::of(0) : RedisReply::ok());
    copy_key(runner, runner, args, !only_new, [runner, args, done, only_new](RedisReply copied) {
      if (copied.is_error() || (copied.number == 0 && only_new)) return done(std::move(copied));
      if (copied.number == 0)
        return done(RedisReply::error("ERR no such key"));  // it has gone since
      runner.run({"DEL", args[1]}, [done, only_new](RedisReply deleted) {
        if (deleted.is_error())
          return done(
              error_after("the new key was written, and the old one may still be there", deleted));
        done(only_new ? RedisReply::of(1) : RedisReply::ok());
      });
    });
  });
}

// ---- Elements -----------------------------------------------------------------------------------------------------------

void move_element(const Runner& runner, const Args& args, const Done& done) {
  ListMove move{args[1], args[2], "RIGHT", "LEFT"};
  if (args.size() == 5) {
    if (!is_side(args[3]) || !is_side(args[4])) return done(syntax_error());
    move.from_side = args[3];
    move.to_side = args[4];
  }
  move_one(runner, move, done);
}

bool always() { return true; }

void pop_any(const Runner& runner, const Args& args, const Done& done) {
  Waiting waiting;
  if (RedisReply error = read_pop_any(args, waiting); error.is_error())
    return done(std::move(error));
  take_any(runner, waiting, always, done);
}

void take_at_once(const Runner& runner, const Args& args, const Done& done) {
  Waiting waiting;
  if (RedisReply error = read_waiting(args, waiting); error.is_error())
    return done(std::move(error));
  if (waiting.move.empty()) return take_any(runner, waiting, always, done);
  move_element(runner, waiting.move, done);
}

}  // namespace

RedisReply read_copy_words(const Args& args, CopyWords& words) {
  for (std::size_t i = 3; i < args.size(); ++i) {
    if (is_word(args[i], "REPLACE")) {
      words.replaces = true;
    } else if (is_word(args[i], "DB") && i + 1 < args.size()) {
      words.database = to_number(args[++i]);
      if (!words.database.has_value()) return not_a_number();
    } else {
      return syntax_error();
    }
  }
  return {};
}

void copy_key(const Runner& from, const Runner& to, const Args& args, bool replaces,
              const Done& done) {
  const auto fill = [to, args, done](const RedisReply& dumped) {
    if (dumped.is_error()) return done(dumped);
    if (dumped.is_null()) return done(RedisReply::of(0));
    Args filling{kFill, args[2]};
    for (const RedisReply& item : dumped.items) filling.push_back(item.text);
    to.run(std::move(filling), [done](RedisReply filled) {
      done(filled.is_error() ? std::move(filled) : RedisReply::of(1));
    });
  };
  to.run({"EXISTS", args[2]}, [from, args, replaces, done, fill](RedisReply exists) {
    if (exists.is_error()) return done(std::move(exists));
    if (exists.number == 1 && !replaces) return done(RedisReply::of(0));
    from.run({kDump, args[1]}, fill);
  });
}

namespace {

// It is deleted only as it was copied: else what others have written meanwhile would be lost, and it is copied again.
void try_to_move(const Runner& from, const Runner& to, const std::string& key, int tries_left,
                 bool is_again, const Done& done) {
  from.run({kDigest, key}, [=](RedisReply digest) {
    if (digest.is_error()) return done(std::move(digest));
    copy_key(from, to, {"MOVE", key, key}, is_again, [=](RedisReply copied) {
      if (copied.is_error() || copied.number == 0) return done(std::move(copied));
      from.run(encode(Exec{{{key, digest.text}}, {{"DEL", key}}}), [=](RedisReply deleted) {
        if (deleted.is_null() && tries_left > 0)
          return try_to_move(from, to, key, tries_left - 1, true, done);
        if (!deleted.is_error() && !deleted.is_null()) return done(RedisReply::of(1));
        if (deleted.is_null())
          deleted = RedisReply::error("ERR others write to the key all the time");
        done(error_after("the key is in the other database, and still in this one", deleted));
      });
    });
  });
}

}  // namespace

void move_key(const Runner& from, const Runner& to, const std::string& key, const Done& done) {
  constexpr int kTries = 100;
  try_to_move(from, to, key, kTries, false, done);
}

// The same as the command without the B, but for its time in seconds, which comes first or last.
RedisReply read_waiting(const Args& args, Waiting& waiting) {
  if (args[0].starts_with('X')) return read_waiting_read(args, waiting);
  const bool begins_with_time = args[0] == "BLMPOP" || args[0] == "BZMPOP";
  const auto seconds = to_decimal(begins_with_time ? args[1] : args.back());
  if (!seconds.has_value() || *seconds > 1e9L)
    return RedisReply::error("ERR timeout is not a float or out of range");
  if (*seconds < 0) return RedisReply::error("ERR timeout is negative");
  waiting.seconds = *seconds;
  Args rest = args;
  rest.erase(begins_with_time ? rest.begin() + 1 : rest.end() - 1);
  rest[0].erase(0, 1);
  if (rest[0] == "LMOVE" || rest[0] == "RPOPLPUSH") {
    waiting.keys = {rest[1]};
    waiting.move = std::move(rest);
    return {};
  }
  if (begins_with_time) {
    if (RedisReply error = read_pop_any(rest, waiting); error.is_error()) return error;
  } else {
    for (std::size_t i = 1; i < rest.size(); ++i) waiting.takes.push_back({rest[0], rest[i]});
    waiting.show = with_key;
  }
  for (const Args& take : waiting.takes) waiting.keys.push_back(take[1]);
  return {};
}

void take_any(const Runner& runner, const Waiting& waiting, const std::function<bool()>& is_wanted,
              const Done& done) {
  const auto is_last = [](const RedisReply& reply) {
    return reply.is_error() || !is_nothing(reply);
  };
  one_by_one(
      waiting.takes, runner.run,
      [runner, waiting, is_wanted, done](std::vector<RedisReply> replies) {
        RedisReply taken = std::move(replies.back());
        if (taken.is_error()) return done(std::move(taken));
        if (is_nothing(taken)) return done(no_array());
        const Args& take = waiting.takes[replies.size() - 1];
        if (is_wanted()) return done(waiting.show(take[1], std::move(taken)));
        put_back(runner, undoing(take, taken), done);
      },
      is_last);
}

void take_any_atomically(const Runner& runner, const Args& args, const Waiting& waiting,
                         const std::function<bool()>& is_wanted, const Done& done) {
  runner.run(args,
             [runner, pop = waiting.takes.front().front(), is_wanted, done](RedisReply reply) {
               if (reply.is_error() || reply.is_null() || is_wanted())
                 return done(std::move(reply));
               Args taken;
               for (std::size_t i = 1; i < reply.items.size(); ++i)
                 append_texts(reply.items[i], taken);
               put_back(runner,
                        undoing({pop, reply.items.at(0).text},
                                RedisReply::texts(Kind::kArray, std::move(taken))),
                        done);
             });
}

std::vector<Command> move_commands() {
  return {
      {"RENAME", 3, kWrite | kAddsNoData, rename, kTwoKeys, "rename_to"},
      {"RENAMENX", 3, kWrite | kAddsNoData, rename, kTwoKeys, "rename_to"},
      {"COPY", -3, kWrite | kReadsFirstKey, copy, kTwoKeys, "copy_to"},
      {"LMOVE", 5, kWrite, move_element, kTwoKeys},
      {"RPOPLPUSH", 3, kWrite, move_element, kTwoKeys},
      {"LMPOP", -4, kWrite | kFreesSpace, pop_any, kCountedKeys},
      {"ZMPOP", -4, kWrite | kFreesSpace, pop_any, kCountedKeys},
      {"BLPOP", -3, kWrite | kBlocking | kFreesSpace, take_at_once, kKeysAndTimeout},
      {"BRPOP", -3, kWrite | kBlocking | kFreesSpace, take_at_once, kKeysAndTimeout},
      {"BLMOVE", 6, kWrite | kBlocking, take_at_once, kTwoKeys},
      {"BRPOPLPUSH", 4, kWrite | kBlocking, take_at_once, kTwoKeys},
      {"BLMPOP", -5, kWrite | kBlocking | kFreesSpace, take_at_once, kWordAndCountedKeys},
      {"BZPOPMIN", -3, kWrite | kBlocking | kFreesSpace, take_at_once, kKeysAndTimeout},
      {"BZPOPMAX", -3, kWrite | kBlocking | kFreesSpace, take_at_once, kKeysAndTimeout},
      {"BZMPOP", -5, kWrite | kBlocking | kFreesSpace, take_at_once, kWordAndCountedKeys},
  };
}

}  // namespace kv::redis
