// The sequential client for real nodes. It does no networking itself: it prints each operation as a
// line of JSON, and reads the answer from its input. real_nodes_test.py carries both.
//
//   kv_e2e_sequential_client SEED ROUNDS NODES PREFIX quorum|session
//   kv_e2e_sequential_client buckets
#include <chrono>
#include <iostream>
#include <nlohmann/json.hpp>
#include <thread>

#include "jepsen-style-tests/checkers/sequential/client.h"

namespace kv::sequential {
namespace {

using Json = nlohmann::json;

// On a loaded machine, a round trip between nodes can take seconds.
constexpr Tolerance kTolerance{.clocks_ms = 20, .strict_delay_ms = 10'000};

// The nodes run on this machine, and expire values by the same clock.
std::int64_t elapsed_ms() {
  static const auto start = std::chrono::system_clock::now();
  return (std::chrono::system_clock::now() - start) / std::chrono::milliseconds(1);
}

// Requests and answers are those of the drivers in process/clients.
std::string name_of(const Operation& operation) {
  const Verb verb = operation.verb;
  if (verb == Verb::kGet) return "get";
  if (verb == Verb::kScan) return "scan";
  if (verb == Verb::kTouch) return "touch";
  if (verb == Verb::kHas) return "set_has";
  if (verb == Verb::kSize) return "set_size";
  if (verb == Verb::kCreateBucket) return "create_bucket";
  if (verb == Verb::kSetBucketTtl) return "set_bucket_ttl";
  if (verb == Verb::kDeleteBucket) return "delete_bucket";
  if (operation.condition == "if_exists") return "delete_if_exists";
  if (verb == Verb::kList) return "leaves";
  if (verb == Verb::kClear)
    return operation.address.path.empty() ? operation.bucket.policy + "_delete" : "map_remove";
  if (operation.policy() == "set") return verb == Verb::kPut ? "set_add" : "set_remove";
  const bool in_map = operation.bucket.policy == "map";
  if (verb == Verb::kAdd) return in_map ? "map_add" : "add";
  if (verb == Verb::kDelete) return in_map ? "map_remove" : "delete";
  if (!in_map) return "put";
  return operation.policy() == "flag" ? "map_flag" : "map_put";
}

Json request_for(const Operation& operation) {
  Json request{
      {"op", name_of(operation)}, {"bucket", operation.bucket.name}, {"level", operation.level}};
  const auto set = [&](const char* name, const auto& value) {
    if (!value.empty()) request[name] = value;
  };
  set(operation.verb == Verb::kScan ? "start" : "key", operation.address.key);
  set("path", operation.address.path);
  set("policy", operation.address.type);
  set("element", operation.address.element);
  set(operation.verb == Verb::kAdd ? "amount" : "value", operation.value);
  if (operation.condition != "if_exists") set("condition", operation.condition);
  set("prefix", operation.prefix);
  if (request["op"] == "map_flag") request["on"] = !operation.removes();
  if (operation.token.has_value()) request["token"] = operation.token->bytes;
  if (operation.ttl_ms > 0) request["ttl_ms"] = operation.ttl_ms;
  if (operation.limit > 0) request["limit"] = operation.limit;
  if (operation.is_reverse) request["reverse"] = true;
  if (operation.verb == Verb::kCreateBucket) {
    set("policy", operation.bucket.policy);
    set("separator", operation.bucket.separator);
  }
  if (operation.verb == Verb::kSetBucketTtl ||
      (operation.verb == Verb::kCreateBucket && operation.bucket.ttl_ms > 0))
    request["ttl_ms"] = operation.bucket.ttl_ms;
  return request;
}

Answer answer_in(const Json& reply, const Operation& operation) {
  if (const auto error = reply.find("error"); error != reply.end())
    return {.code = error->at("code"),
            .is_unknown = error->at("unknown"),
            .message = error->at("message")};
  const Json& ok = reply.at("ok");
  if (!ok.value("existed", true)) return {.code = "NOT_FOUND"};
  if (!ok.value("name_is_free", true))
    return {.code = "FAILED_PRECONDITION", .message = "all nodes run, but the name is not free"};
  if (operation.verb == Verb::kHas) return {.values = Values(ok.at("has").get<bool>() ? 1 : 0)};
  if (operation.verb == Verb::kSize) return {.values = {ok.at("size").dump()}};
  Answer answer{.values = ok.value("values", Values{}), .token = ok.value("token", "")};
  if (const Json sum = ok.value("sum", Json()); sum.is_string()) answer.values.push_back(sum);
  const bool is_scan = operation.verb == Verb::kScan;
  for (const Json& row : ok.value(is_scan ? "entries" : "leaves", Json::array())) {
    const Values path = row.value("path", Values{});
    answer.rows.push_back(
        {{row.value("key", operation.address.key), path,
          path.empty() ? "" : row.value("policy", ""), row.value("element", "")},
         is_scan ? row.at("values").get<Values>() : Values{row.value("value", "")}});
  }
  return answer;
}

Answer exchange(const Operation& operation) {
  std::this_thread::sleep_for(std::chrono::milliseconds(operation.pause_ms));
  const std::int64_t sent_ms = elapsed_ms();
  std::cout << Json{{"node", operation.node},
                    {"in_session", operation.in_session},
                    {"request", request_for(operation)}}
            << std::endl;
  std::string line;
  if (!std::getline(std::cin, line)) return {.code = "CANCELLED", .message = "the input has ended"};
  Answer answer = answer_in(Json::parse(line), operation);
  answer.sent_ms = sent_ms;
  answer.received_ms = elapsed_ms();
  return answer;
}

int run(const std::vector<std::string>& arguments) {
  if (arguments.size() == 1 && arguments[0] == "buckets") {
    for (const Bucket& bucket : buckets_for({.uses_format_4 = true}))
      std::cout << bucket.name << " " << bucket.policy << " " << bucket.ttl_ms << " "
                << bucket.separator << "\n";
    return 0;
  }
  if (arguments.size() != 5) {
    std::cerr << "expected SEED ROUNDS NODES PREFIX quorum|session, or the word buckets\n";
    return 2;
  }
  const Settings settings{.nodes = std::stoul(arguments[2]),
                          .in_session = arguments[4] == "session",
                          .prefix = arguments[3],
                          .tolerance = kTolerance,
                          .uses_format_4 = true,
                          .has_private_buckets = true};
  const Report report =
      run_client(make_steps(std::stoull(arguments[0]), std::stoul(arguments[1]), settings),
                 settings, exchange);
  if (!report.violation.empty()) {
    std::cerr << report.violation << "\n";
    return 1;
  }
  std::cerr << report.served << " of " << report.transcript.size()
            << " operations were served, all as by one server\n";
  return 0;
}

}  // namespace
}  // namespace kv::sequential

int main(int argc, char** argv) { return kv::sequential::run({argv + 1, argv + argc}); }
