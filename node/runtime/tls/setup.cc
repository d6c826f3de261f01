#include "node/runtime/tls/setup.h"

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "node/runtime/log/log.h"

namespace kv::tls {
namespace {

constexpr std::chrono::seconds kReadEvery{10};
constexpr absl::Duration kWarnBefore = absl::Hours(14 * 24);

absl::StatusOr<Files> read_files(const Config::Tls& settings) {
  Files files{{settings.certificate}, {settings.key}, {settings.authority}};
  for (File* file : {&files.certificate, &files.key, &files.authority}) {
    auto found = File::read(file->path);
    if (!found.ok()) return found.status();
    *file = *std::move(found);
  }
  return files;
}

std::string described(const Certificates& certificates) {
  return absl::StrCat(
      certificates.files().certificate.path, ", valid until ",
      absl::FormatTime("%Y-%m-%d %H:%M UTC", absl::FromUnixMillis(certificates.ends_ms()),
                       absl::UTCTimeZone()));
}

}  // namespace

Setup::~Setup() {
  if (!watcher_.joinable()) return;
  {
    const MutexLock lock(reading_);
    is_ending_ = true;
  }
  ending_.notify_all();
  watcher_.join();
}

absl::Status Setup::start(const Config::Tls& settings) {
  has_certificates_ = !settings.certificate.empty();
  absl::Status taken = change(settings);
  if (taken.ok() && has_certificates_) watcher_ = std::thread([this] { watch(); });
  return taken;
}

absl::Status Setup::change(const Config::Tls& settings) {
  if (settings.certificate.empty() == has_certificates_)
    return absl::FailedPreconditionError(
        absl::StrCat("it takes a restart to turn TLS ", has_certificates_ ? "off" : "on"));
  const MutexLock lock(reading_);
  if (has_certificates_)
    if (absl::Status found = read(settings); !found.ok()) return found;
  settings_ = settings;
  plain_passwords_ = settings.plain_passwords;
  connections_.require(settings.required);
  if (has_certificates_)
    log::info(absl::StrCat("TLS is required for: ", name_of(settings.required)));
  return absl::OkStatus();
}

std::shared_ptr<const Certificates> Setup::certificates() const {
  const MutexLock lock(mutex_);
  return certificates_;
}

absl::Status Setup::read(const Config::Tls& settings) {
  auto files = read_files(settings);
  if (!files.ok()) return files.status();
  if (const auto now = certificates(); now != nullptr && now->files() == *files)
    return absl::OkStatus();
  const auto made = Certificates::make(*std::move(files));
  if (!made.ok()) return made.status();
  {
    const MutexLock lock(mutex_);
    certificates_ = *made;
  }
  log::info("new connections use the certificate " + described(**made));
  if (!(*made)->warning().empty()) log::warn((*made)->warning());
  return absl::OkStatus();
}

void Setup::watch() {
  MutexLock lock(reading_);
  const auto is_ending = [this] {
    reading_.assert_held();
    return is_ending_;
  };
  while (!ending_.wait_for(lock.native(), kReadEvery, is_ending)) {
    if (const absl::Status found = read(settings_); found.ok())
      troubles_.ended("files", "the files of [tls] are valid again");
    else
      troubles_.met("files",
                    absl::StrCat("the previous certificate stays in use: ", found.message()));
    if (absl::FromUnixMillis(certificates()->ends_ms()) < absl::Now() + kWarnBefore)
      troubles_.met("end", absl::StrCat("replace the certificate ", described(*certificates()),
                                        ": after that no node or client connects with TLS"));
  }
}

}  // namespace kv::tls
