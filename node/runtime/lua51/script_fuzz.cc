// Any script, with any argument: no crash, and it ends.
//
// The input is the source, then after a zero byte the argument.
#include <cstdint>
#include <string>
#include <string_view>

#include "node/runtime/lua51/redis_script.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  const std::size_t zero = bytes.find('\0');
  const std::string argument(zero == std::string_view::npos ? "" : bytes.substr(zero + 1));
  constexpr std::int64_t kMaxMs = 20;
  kv::scripts::run_within(kMaxMs, std::string(bytes.substr(0, zero)), {"key"}, {argument},
                          [](const kv::redis::Args& args) {
                            return kv::RedisReply::texts(kv::RedisReply::Kind::kArray, args);
                          });
  return 0;
}
