#include "client/cli/commands/migrate/feed.h"

#include <absl/strings/str_cat.h>
#include <fcntl.h>
#include <unistd.h>
#include <cstdlib>
#include <cstring>

namespace kv::cli::migrate {
namespace {

constexpr std::int64_t kMostUnread = std::int64_t{64} << 30;
constexpr std::chrono::milliseconds kFeedTick{50};

std::string temporary_directory() {
  const char* named = std::getenv("TMPDIR");
  return named == nullptr || *named == '\0' ? "/tmp" : named;
}

Fatal spool_failure(int error) {
  return {kUsage, absl::StrCat("cannot buffer the source's data in ", temporary_directory(), ": ",
                               std::strerror(error),
                               ". Set TMPDIR to a directory with room for a snapshot")};
}

}  // namespace

Feed::Feed(std::unique_ptr<Link> link, const Dialogue& dialogue)
    : link_(std::move(link)), dialogue_(dialogue) {
  std::string path = temporary_directory() + "/kv-migrate-XXXXXX";
  file_ = ::mkostemp(path.data(), O_CLOEXEC);
  if (file_ < 0) throw spool_failure(errno);
  ::unlink(path.c_str());
  thread_ = std::thread([this] {
    std::exception_ptr failure;
    try {
      if (!receive()) failure = std::make_exception_ptr(Broken("it has been silent for a minute"));
    } catch (const Broken& error) {
      failure = std::make_exception_ptr(Disconnected(error.what()));
    } catch (const std::exception&) {
      failure = std::current_exception();
    }
    const std::lock_guard lock(mutex_);
    failure_ = failure;
    arrived_.notify_one();
  });
}

Feed::~Feed() {
  is_stopping_ = true;
  thread_.join();
  ::close(file_);
}

bool Feed::receive() {
  Clock::time_point heard = Clock::now();
  Clock::time_point told = heard;
  while (!is_stopping_) {
    if (Clock::now() - told > 2 * kFeedTick) {
      // A real offset would count for the source's WAIT and FAILOVER.
      link_->send({"REPLCONF", "ACK", "0"});
      told = Clock::now();
    }
    if (written_ - read_ > kMostUnread) {
      std::this_thread::sleep_for(kFeedTick);
    } else if (link_->wait_for_bytes(kFeedTick)) {
      const std::string piece = read_ready(*link_);
      const ssize_t size = ::pwrite(file_, piece.data(), piece.size(), written_);
      if (size != std::ssize(piece)) throw spool_failure(size < 0 ? errno : ENOSPC);
      heard = Clock::now();
      const std::lock_guard lock(mutex_);
      written_ += size;
      arrived_.notify_one();
    } else if (Clock::now() - heard > kLongestSilence) {
      return false;
    }
  }
  return true;
}

bool Feed::wait_for_bytes(std::chrono::milliseconds most) {
  if (in_avail() > 0) return true;
  std::unique_lock lock(mutex_);
  return arrived_.wait_for(lock, most, [this] { return read_ < written_ || failure_ != nullptr; });
}

std::string Feed::next_piece() {
  constexpr std::int64_t kPiece = 1 << 20;
  while (!wait_for_bytes(std::chrono::seconds(2))) dialogue_.stop_if_interrupted();
  if (read_ == written_) std::rethrow_exception(failure_);
  std::string piece(static_cast<std::size_t>(std::min(written_ - read_, kPiece)), '\0');
  if (::pread(file_, piece.data(), piece.size(), read_) != std::ssize(piece))
    throw spool_failure(errno);
  read_ += std::ssize(piece);
  for (; freed_ + kPiece <= read_; freed_ += kPiece)
    ::fallocate(file_, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, freed_, kPiece);
  return piece;
}

}  // namespace kv::cli::migrate
