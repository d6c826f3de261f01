// A node's TLS as it is now: the section [tls], and what its files hold. A node without that section has one, too, without certificates.
//
// The files are read again and again, because inotify misses a link to their directory that is swapped. Thread-safe after start().
#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <thread>

#include "absl/status/status.h"
#include "node/base/mutex.h"
#include "node/runtime/config/config.h"
#include "node/runtime/log/lasting.h"
#include "node/runtime/tls/certificates.h"
#include "node/runtime/tls/connections.h"

namespace kv::tls {

class Setup {
 public:
  ~Setup();

  absl::Status start(const Config::Tls& settings);
  // Reads the files at once. After an error all is as before.
  absl::Status change(const Config::Tls& settings);

  bool has_certificates() const { return has_certificates_; }
  std::shared_ptr<const Certificates> certificates() const;  // for the next connection
  bool accepts_plain_passwords() const { return plain_passwords_; }
  Connections& connections() { return connections_; }

 private:
  absl::Status read(const Config::Tls& settings) ABSL_EXCLUSIVE_LOCKS_REQUIRED(reading_);
  void watch();

  bool has_certificates_ = false;
  std::atomic<bool> plain_passwords_ = false;
  Connections connections_;
  log::Lasting troubles_;

  mutable Mutex mutex_;
  std::shared_ptr<const Certificates> certificates_ ABSL_GUARDED_BY(mutex_);

  Mutex reading_;  // a disk may be slow: connections do not wait for it
  Config::Tls settings_ ABSL_GUARDED_BY(reading_);
  bool is_ending_ ABSL_GUARDED_BY(reading_) = false;
  std::condition_variable ending_;
  std::thread watcher_;
};

}  // namespace kv::tls
