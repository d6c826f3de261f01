// Commands about several keys, carried out in one database as a replica does it.
#pragma once

#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "node/redis/multi_key/multi_key.h"
#include "node/redis/testing/database.h"

namespace kv::redis {

inline RedisReply run_any(Database& db, const Args& args) {
  const Command* several = find_multi_key(args);
  if (several == nullptr) return db.run(args);
  if (!fits(several->arity, args.size())) return wrong_number_of_arguments(args.front());
  const Runner runner{.run = [&](const Args& one, const Runner::Done& done) { done(db.run(one)); },
                      .run_all =
                          [&](const std::vector<Args>& all, const Runner::AllDone& done) {
                            std::vector<RedisReply> replies;
                            replies.reserve(all.size());
                            for (const Args& one : all) replies.push_back(db.run(one));
                            done(std::move(replies));
                          }};
  RedisReply reply;
  several->run_multi_key(runner, args, [&](RedisReply answer) { reply = std::move(answer); });
  return reply;
}

inline std::string run_any(Database& db, const std::string& line) {
  std::istringstream words(line);
  Args args;
  for (std::string word; words >> word;) args.push_back(word);
  return say(run_any(db, args));
}

}  // namespace kv::redis
