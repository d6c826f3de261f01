// Reads the parameters, headers and JSON of a request. It keeps the first error and returns empty
// values for bad input, so a handler reads everything and then looks once. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>
#include "absl/status/status.h"
#include "node/api/http/rest/answers.h"

namespace kv::rest {

using Names = std::vector<std::string>;

class Input {
 public:
  // `request` outlives it. `bucket` and `key`: as in the URL. Other parameters than `query` are errors.
  Input(HttpRequest& request, const std::string& bucket, const std::string& key,
        const Names& query);

  const absl::Status& status() const { return status_; }
  void reject(const std::string& why) { status_.Update(absl::InvalidArgumentError(why)); }

  const std::string& bucket() const { return bucket_; }
  const std::string& key() const { return key_; }

  // Query parameters. An absent one is empty or 0.
  bool has(const std::string& name) const { return query_.contains(name); }
  std::string text(const std::string& name);
  std::string key_part(const std::string& name) { return decode_key(name, text(name)); }
  std::vector<std::string> key_parts(const std::string& name);  // of a repeated one
  std::int64_t positive(const std::string& name, std::int64_t most = INT64_MAX);
  std::string one_of(const std::string& name, const Names& choices);
  bool is_true(const std::string& name) { return one_of(name, {"true", "false"}) == "true"; }
  v1::Level level();
  v1::Durability durability();
  std::uint64_t limit();  // of a page

  // Something that an answer has given in base64url.
  std::string opaque(const std::string& name, const std::string& text);

  // The body and its parts. `name` is for the error.
  Json body(const Names& fields);  // always an object
  bool is_object(const std::string& name, const Json& json, const Names& fields);
  const Json& array(const std::string& name, const Json& json);  // null counts as empty
  std::string string(const std::string& name, const Json& json);
  std::string bytes(const std::string& name, const Json& json);
  std::int64_t integer(const std::string& name, const Json& json);
  bool boolean(const std::string& name, const Json& json);

 private:
  void parse_query(const Names& known);
  std::string unescape(absl::string_view text, char plus);
  std::string decode_key(const std::string& name, const std::string& text);
  std::string decode_base64(const std::string& name, const std::string& text);

  HttpRequest& request_;
  absl::Status status_;
  std::multimap<std::string, std::string> query_;
  std::string bucket_;
  std::string key_;
};

bool is_among(const Names& names, const std::string& name);

}  // namespace kv::rest
