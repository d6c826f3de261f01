// How the model reads arguments, and how it writes and reads answers.
#pragma once

#include <initializer_list>

#include "jepsen-style-tests/checkers/redis/model/keyspace.h"

namespace kv::check::model {

constexpr char kNil[] = "nil";
constexpr char kOk[] = "OK";

// Today is some day between these, in 2020 and 2096.
constexpr std::int64_t kEarliestTodayMs = 1'600'000'000'000;
constexpr std::int64_t kLatestTodayMs = 4'000'000'000'000;

// These throw Unfit where a text is no number.
std::int64_t number(const std::string& text);
std::string added(const std::string& text, std::int64_t amount);
std::string added_decimals(const std::string& text, const std::string& amount);

bool is_among(std::string_view name, std::initializer_list<std::string_view> names);
bool has_word(const Words& args, std::string_view word);
// The word so many places behind an option. Precondition: the option is there.
const std::string& behind(const Words& args, std::string_view option, std::ptrdiff_t places = 1);

// Both ends count; -1 is the last.
Words range_of(const Words& items, const std::string& first, const std::string& last);
Words limited(const Words& items, const Words& args);  // as LIMIT says, if it is there
Words names_of(const Items& items);

std::string one_if(bool is_so);
std::string listed(const Words& items);
Words items_in(std::string_view answer);      // undoes listed()
std::string as_word(std::string_view bytes);  // without spaces, brackets and unprintable bytes

// The answer of SPOP, SRANDMEMBER and the like, whose count is args[2], as a list.
Words picked(const Words& all, const Call& call);

}  // namespace kv::check::model
