#include "client/cli/commands/export/spool.h"

#include <absl/strings/str_cat.h>
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "client/cli/commands/migrate/errors.h"

namespace kv::cli {
namespace {

std::string spool_directory() {
  const char* named = std::getenv("TMPDIR");
  return named == nullptr || *named == '\0' ? "/tmp" : named;
}

migrate::Fatal spool_error(int error) {
  return {kUsage, absl::StrCat("cannot buffer a large key in ", spool_directory(), ": ",
                               std::strerror(error),
                               ". Set TMPDIR to a directory with room for the largest key")};
}

std::FILE* open_spool_file() {
  std::string path = spool_directory() + "/kv-export-XXXXXX";
  const int descriptor = ::mkostemp(path.data(), O_CLOEXEC);
  if (descriptor < 0) throw spool_error(errno);
  ::unlink(path.c_str());
  if (std::FILE* file = ::fdopen(descriptor, "w+b"); file != nullptr) return file;
  const int error = errno;
  ::close(descriptor);
  throw spool_error(error);
}

}  // namespace

void Spool::write(const void* bytes, std::size_t size) {
  if (size == 0) return;
  size_ += size;
  if (size_ <= memory_bytes_) {
    memory_.append(static_cast<const char*>(bytes), size);
    return;
  }
  if (file_ == nullptr) file_ = open_spool_file();
  if (std::fwrite(bytes, 1, size, file_) != size) throw spool_error(errno);
}

// Each read matches one write, so its bytes are either all in memory or all in the file.
void Spool::read(void* bytes, std::size_t size) {
  if (size == 0) return;
  const std::uint64_t from = std::exchange(taken_, taken_ + size);
  if (from < memory_.size()) {
    memory_.copy(static_cast<char*>(bytes), size, from);
    return;
  }
  if (from == memory_.size() && std::fseek(file_, 0, SEEK_SET) != 0) throw spool_error(errno);
  if (std::fread(bytes, 1, size, file_) != size) throw spool_error(errno);
}

void Spool::add_number(std::uint64_t number) { write(&number, sizeof number); }

void Spool::add_text(std::string_view text) {
  add_number(text.size());
  write(text.data(), text.size());
}

std::uint64_t Spool::take_number() {
  std::uint64_t number = 0;
  read(&number, sizeof number);
  return number;
}

std::string Spool::take_text() {
  std::string text(take_number(), '\0');
  read(text.data(), text.size());
  return text;
}

void Spool::clear() {
  if (file_ != nullptr) std::fclose(std::exchange(file_, nullptr));
  memory_.clear();
  size_ = 0;
  taken_ = 0;
}

}  // namespace kv::cli
