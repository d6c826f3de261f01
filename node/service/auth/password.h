// Passwords as they are stored: "scrypt$14$8$1$SALT$KEY", with log2 N, r and p, and the rest in hexadecimal. Thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

namespace kv::auth {

constexpr std::size_t kMaxPasswordBytes = 1024;

bool is_password_hash(std::string_view text);

// Both take about 50 ms and 16 MiB. Without that memory the hash is empty, and there is no verdict.
std::string hash_password(std::string_view password);
// Takes as long if `hash` is none, so that the time does not tell which users there are.
std::optional<bool> is_password_of(std::string_view hash, std::string_view password);

// A fast digest under a random key of this process, by which to know texts again without keeping them.
using Fingerprint = std::array<unsigned char, 32>;
Fingerprint fingerprint(std::initializer_list<std::string_view> texts);

}  // namespace kv::auth
