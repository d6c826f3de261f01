// EVAL, EVALSHA and SCRIPT.
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/client.h"
#include "node/redis/scripts.h"
#include "node/runtime/lua51/redis_script.h"
#include "node/runtime/shard/thread_cpu.h"

namespace kv {
namespace {

// An error, or null. A transaction is admitted as a whole, so each of its scripts asks again.
RedisReply compile_script(const RedisLogin& login, const std::string& source,
                          MemoryBudget& memory) {
  if (RedisReply error = login.check_time(); error.is_error()) return error;
  const std::int64_t began_us = thread_cpu_us();
  RedisReply error = scripts::check_redis_script(source, memory);
  if (const std::int64_t us = thread_cpu_us() - began_us; us > 0)
    login.charge_time(static_cast<std::uint64_t>(us), true);
  return error;
}

}  // namespace

void RedisClient::eval(const Args& args, const Done& done) {
  const auto send = [this](const Args& given, const Done& answer) {
    Args command;
    if (RedisReply error = read_script(given, command); error.is_error())
      return answer(std::move(error));
    calls_.run(database(), std::move(command), answer);
  };
  if (std::string sha1 = try_script(args); !sha1.empty())
    return send(args, [this, sha1 = std::move(sha1), done](RedisReply reply) {
      access_.scripts.conclude(sha1, !is_denied(reply));
      done(std::move(reply));
    });
  if (!lacks_script(args)) return send(args, done);  // without a copy of the arguments
  with_script(args, [send, args, done] { send(args, done); });
}

bool RedisClient::lacks_script(const Args& args) const {
  constexpr std::size_t kDigits = 40;
  return args[0].starts_with("EVALSHA") && args[1].size() == kDigits &&
         access_.scripts.find(args[1]) == nullptr;
}

void RedisClient::with_script(const Args& args, const std::function<void()>& then) {
  if (!lacks_script(args)) return then();
  calls_.find_script(absl::AsciiStrToLower(args[1]), [this, then](const RedisReply& source) {
    if (source.kind == RedisReply::Kind::kText) access_.scripts.add(source.text);
    then();
  });
}

RedisReply RedisClient::check_key_count(const Args& args) {
  const auto count = redis::to_number(args[2]);
  if (!count.has_value()) return redis::not_a_number();
  if (*count < 0) return RedisReply::error("ERR Number of keys can't be negative");
  if (*count > static_cast<std::int64_t>(args.size() - 3))
    return RedisReply::error("ERR Number of keys can't be greater than number of args");
  return {};
}

RedisClient::Args RedisClient::script_command(const Args& args, std::string source) {
  Args command;
  command.reserve(args.size() + 1);
  command.emplace_back(redis::kEval);
  // Where its first key is; without keys, anywhere.
  command.push_back(redis::to_number(args[2]) > 0 ? args[3] : "-");
  command.push_back(std::move(source));
  command.insert(command.end(), args.begin() + 2, args.end());
  return command;
}

// EVAL, EVALSHA or what only reads, as a replica gets it.
RedisReply RedisClient::read_script(const Args& args, Args& command) const {
  if (RedisReply error = check_key_count(args); error.is_error()) return error;
  ScriptCache::Source known;
  if (args[0].starts_with("EVALSHA")) {
    known = access_.scripts.find(args[1]);
    if (known == nullptr) return RedisReply::error("NOSCRIPT No matching script. Please use EVAL.");
  }
  const std::string& source = known == nullptr ? args[1] : *known;
  command = script_command(
      args, args[0].ends_with("_RO") ? scripts::only_reading(source) : std::string(source));
  return {};
}

void RedisClient::script(const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  const bool is_load = what == "LOAD";
  if (is_load ? args.size() != 3 : what == "EXISTS" && args.size() < 3)
    return done(redis::wrong_number_of_arguments("script|" + absl::AsciiStrToLower(what)));
  if (is_load)
    return scripts::on_checking_thread(
        [this, source = args[2], done] { load_script(source, done); });
  if (what == "EXISTS") return script_exists(args, done);
  if (what == "FLUSH") {
    if (args.size() > 3 ||
        (args.size() == 3 && !redis::is_word(args[2], "SYNC") && !redis::is_word(args[2], "ASYNC")))
      return done(RedisReply::error("ERR SCRIPT FLUSH only support SYNC|ASYNC option"));
    access_.scripts.clear();
    return calls_.forget_scripts(done);
  }
  if (what == "KILL" && args.size() == 2)
    return done(RedisReply::error("NOTBUSY No scripts in execution right now."));
  done(no_such_subcommand(args, {"EXISTS", "FLUSH", "KILL", "LOAD"}));
}

void RedisClient::load_script(const std::string& source, const Done& done) {
  if (access_.is_stopping) return done(RedisCalls::stopping());
  if (RedisReply error = compile_script(*login_, source, memory_.budget()); error.is_error())
    return done(std::move(error));
  const std::string sha1 = access_.scripts.add(source);
  if (!login_->may_write_somewhere()) return done(RedisReply::of(sha1));  // it fills no disk
  calls_.keep_script(sha1, source, [done, sha1](RedisReply reply) {
    done(reply.is_error() ? std::move(reply) : RedisReply::of(sha1));
  });
}

void RedisClient::script_exists(const Args& args, const Done& done) {
  std::vector<std::string> sha1s;
  for (std::size_t i = 2; i < args.size(); ++i) sha1s.push_back(absl::AsciiStrToLower(args[i]));
  calls_.have_scripts(sha1s, [this, sha1s, done](std::vector<RedisReply> replies) {
    for (std::size_t i = 0; i < replies.size(); ++i)
      if (replies[i].is_error() || access_.scripts.find(sha1s[i]))
        replies[i] = RedisReply::of(access_.scripts.find(sha1s[i]) ? 1 : 0);
    done(RedisReply::list(RedisReply::Kind::kArray, std::move(replies)));
  });
}

}  // namespace kv
