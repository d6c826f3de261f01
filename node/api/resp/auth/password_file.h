// The password of Redis clients, as an operator saves it on any system.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "node/base/mutex.h"
#include "node/runtime/log/lasting.h"

namespace kv {

// The file's first line without its end, and without a byte order mark. INVALID_ARGUMENT says what is wrong with the file.
absl::StatusOr<std::string> read_password(const std::string& path);

// The current password, which all Redis connections of a node share. Thread-safe.
class RedisPassword {
 public:
  std::string get() const;
  bool empty() const { return get().empty(); }  // The node has no redis_password_file.
  void set(std::string password);

 private:
  mutable Mutex mutex_;
  std::string password_ ABSL_GUARDED_BY(mutex_);
};

// Notices that the password in a file has changed. Not thread-safe.
class PasswordFileWatcher {
 public:
  using OnChange = std::function<void(const std::string& password)>;

  // `password` is the one that is in use.
  PasswordFileWatcher(std::string path, const std::string& password, OnChange on_change)
      : path_(std::move(path)),
        on_change_(std::move(on_change)),
        in_use_(password),
        last_read_(password) {}

  // Reads the file. A new password counts once two calls in a row have read it, because the file
  // may be half written. A missing or invalid file is logged, and changes nothing.
  void poll();

 private:
  const std::string path_;
  const OnChange on_change_;
  std::string in_use_;
  std::string last_read_;
  log::Lasting troubles_;
};

}  // namespace kv
