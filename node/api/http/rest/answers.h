// What the service layer answers, as JSON and HTTP statuses. Pure.
#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include "kv/v1/kv.pb.h"
#include "node/api/http/exchange.h"

namespace kv::rest {

using Json = nlohmann::json;

std::string shown(const std::string& input);  // in quotes and shortened, for a message
std::string base64url(const std::string& bytes);
std::string to_text(const Json& json);  // one line, with its end

Json bytes_json(const std::string& bytes);  // a string if they are text, else {"base64": ...}
Json value_json(const std::string& value, std::int64_t expires_ms);
void add_leaf(const v1::Leaf& leaf, Json& out);

// Of a GetResponse or an entry of a scan.
template <typename Read>
Json values_json(const Read& read) {
  Json values = Json::array();
  for (int i = 0; i < read.values_size(); ++i)
    values.push_back(
        value_json(read.values(i), i < read.expires_ms_size() ? read.expires_ms(i) : 0));
  return values;
}

Json failure_json(const v1::Failure& failure);

HttpAnswer json_answer(const Json& json, unsigned status = 200);
HttpAnswer write_answer(const v1::WriteResponse& response);
HttpAnswer failure_answer(const v1::Failure& failure);
// Of a request that has changed nothing.
HttpAnswer rejection(unsigned status, const std::string& code, const std::string& why);

}  // namespace kv::rest
