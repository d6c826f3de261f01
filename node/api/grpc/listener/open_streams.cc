#include "node/api/grpc/listener/open_streams.h"

#include <grpc/grpc.h>
#include <grpc/support/alloc.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/numbers.h"

namespace kv {
namespace {

using Json = nlohmann::json;

// Takes the text over. No object, if there is none.
Json channelz_answer(char* text) {
  if (text == nullptr) return {};
  Json answer = Json::parse(text, nullptr, false);
  gpr_free(text);
  return answer;
}

// Channelz leaves out what is empty or 0.
const Json& field_of(const Json& object, const char* name) {
  static const Json none;
  const auto found = object.find(name);
  return found == object.end() ? none : *found;
}

std::string text_of_field(const Json& object, const char* name) {
  const Json& field = field_of(object, name);
  return field.is_string() ? field.get<std::string>() : "";
}

std::int64_t number_of_field(const Json& object, const char* name) {
  std::int64_t number = 0;
  return absl::SimpleAtoi(text_of_field(object, name), &number) ? number : 0;
}

}  // namespace

std::vector<OpenStreams::Connection> OpenStreams::new_connections() {
  constexpr std::int64_t kPage = 500;
  std::vector<Connection> found;
  std::map<std::int64_t, std::int64_t> before = std::exchange(next_ids_, {});
  const Json servers = channelz_answer(grpc_channelz_get_servers(0));
  for (const Json& each : field_of(servers, "server")) {
    const std::int64_t server = number_of_field(field_of(each, "ref"), "serverId");
    std::int64_t& next = next_ids_[server] = before[server];
    for (std::int64_t from = -1; from < next;) {
      from = next;
      const Json page = channelz_answer(grpc_channelz_get_server_sockets(server, from, kPage));
      for (const Json& socket : field_of(page, "socketRef")) {
        const std::string name = text_of_field(socket, "name");  // "chttp2 ipv4:127.0.0.1:50000"
        found.push_back({name.substr(name.find(' ') + 1), number_of_field(socket, "socketId")});
        next = std::max(next, found.back().id + 1);
      }
    }
  }
  return found;
}

std::optional<std::size_t> OpenStreams::of(std::int64_t connection) {
  const Json answer = channelz_answer(grpc_channelz_get_socket(connection));
  const Json& data = field_of(field_of(answer, "socket"), "data");
  if (!data.is_object()) return std::nullopt;
  return static_cast<std::size_t>(std::max<std::int64_t>(
      number_of_field(data, "streamsStarted") - number_of_field(data, "streamsSucceeded") -
          number_of_field(data, "streamsFailed"),
      0));
}

}  // namespace kv
