#include "client/cli/commands/backup/backup_file.h"

#include <absl/strings/escaping.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <openssl/evp.h>
#include <zlib.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <new>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "client/cli/records/record_reader.h"

namespace kv::cli {
namespace {

// RFC 1952: a header that announces a comment; then the comment's end, an empty block, CRC and size.
constexpr absl::string_view kSealStart("\x1f\x8b\x08\x10\0\0\0\0\0\x03", 10);
constexpr absl::string_view kSealEnd("\0\x03\0\0\0\0\0\0\0\0\0", 11);
constexpr std::size_t kChecksumDigits = 64;
constexpr std::size_t kUnsummedBytes = kChecksumDigits + kSealEnd.size();
constexpr std::uint64_t kMaxSealBytes = 8 * 1024;
constexpr std::size_t kBlockBytes = 256 * 1024;

// Reads the seal's first line, which has `size` bytes and is followed by `after` more in the file.
std::optional<BucketCounts> read_counts(std::istream& in, std::uint64_t size, std::size_t after) {
  constexpr std::uint64_t kMaxCountsBytes = 64 << 20;
  if (size > kMaxCountsBytes) return std::nullopt;
  std::string line(size, '\0');
  in.seekg(-static_cast<std::streamoff>(size + after), std::ios::end);
  if (!in.read(line.data(), std::ssize(line))) return std::nullopt;
  const auto json = nlohmann::json::parse(line, nullptr, false);
  const auto is_count = [](const nlohmann::json& each) { return each.is_number_unsigned(); };
  if (!json.is_object() || !std::all_of(json.begin(), json.end(), is_count)) return std::nullopt;
  return json.get<BucketCounts>();
}

// `tail`: the last bytes of the file `in`.
std::optional<BackupSummary> read_summary(std::istream& in, absl::string_view tail) {
  if (tail.size() <= kUnsummedBytes || !absl::EndsWith(tail, kSealEnd)) return std::nullopt;
  tail.remove_suffix(kUnsummedBytes + 1);
  tail.remove_prefix(tail.rfind('\n') + 1);
  auto json = nlohmann::json::parse(tail.begin(), tail.end(), nullptr, false);
  if (!json.is_object() || !json["cluster"].is_string() || !json["began_s"].is_number_integer() ||
      !json["records"].is_number_unsigned())
    return std::nullopt;
  BackupSummary summary{json["cluster"].get<std::string>(),
                        absl::FromUnixSeconds(json["began_s"].get<std::int64_t>()),
                        json["records"].get<std::uint64_t>()};
  if (const auto& size = json["counts_bytes"]; size.is_number_unsigned())
    summary.buckets = read_counts(in, size.get<std::uint64_t>(), tail.size() + 2 + kUnsummedBytes);
  if (const auto& partitions = json["partitions"]; partitions.is_number_unsigned())
    summary.partitions = partitions.get<std::uint64_t>();
  return summary;
}

}  // namespace

class Sha256 {
 public:
  Sha256() {
    if (context_ == nullptr || EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr) != 1)
      throw std::bad_alloc();
  }

  void add(absl::string_view bytes) {
    EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size());
  }

  std::string finish() {
    std::string digest(kChecksumDigits / 2, '\0');
    EVP_DigestFinal_ex(context_.get(), reinterpret_cast<unsigned char*>(digest.data()), nullptr);
    return absl::BytesToHexString(digest);
  }

 private:
  std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context_{EVP_MD_CTX_new(), EVP_MD_CTX_free};
};

struct BackupWriter::State {
  z_stream zip{};
  Sha256 checksum;
  std::array<char, kBlockBytes> text{};
  std::array<char, kBlockBytes> packed{};
};

BackupWriter::BackupWriter(Sink sink) : sink_(std::move(sink)), state_(std::make_unique<State>()) {
  constexpr int kGzip = 16 + MAX_WBITS;
  if (deflateInit2(&state_->zip, Z_BEST_SPEED, Z_DEFLATED, kGzip, MAX_MEM_LEVEL,
                   Z_DEFAULT_STRATEGY) != Z_OK)
    throw std::bad_alloc();
  setp(state_->text.data(), state_->text.data() + kBlockBytes);
}

BackupWriter::~BackupWriter() { deflateEnd(&state_->zip); }

BackupWriter::int_type BackupWriter::overflow(int_type next) {
  compress_pending(false);
  if (!status_.ok()) return traits_type::eof();
  return next == traits_type::eof() ? 0 : sputc(traits_type::to_char_type(next));
}

void BackupWriter::compress_pending(bool is_last) {
  z_stream& zip = state_->zip;
  zip.next_in = reinterpret_cast<Bytef*>(pbase());
  zip.avail_in = static_cast<uInt>(pptr() - pbase());
  do {
    zip.next_out = reinterpret_cast<Bytef*>(state_->packed.data());
    zip.avail_out = kBlockBytes;
    deflate(&zip, is_last ? Z_FINISH : Z_NO_FLUSH);
    emit({state_->packed.data(), kBlockBytes - zip.avail_out});
  } while (zip.avail_out == 0);
  setp(pbase(), epptr());
}

void BackupWriter::emit(absl::string_view bytes) {
  state_->checksum.add(bytes);
  if (status_.ok()) status_ = sink_(bytes);
}

absl::Status BackupWriter::seal(const BackupSummary& summary) {
  compress_pending(true);
  const std::string counts =
      summary.buckets.has_value() ? nlohmann::json(*summary.buckets).dump() : "";
  const nlohmann::json json = {{"cluster", summary.cluster},
                               {"counts_bytes", counts.size()},
                               {"partitions", summary.partitions},
                               {"began_s", absl::ToUnixSeconds(summary.began)},
                               {"records", summary.records}};
  emit(absl::StrCat(kSealStart, counts, "\n", json.dump(), "\n"));
  if (status_.ok()) status_ = sink_(absl::StrCat(state_->checksum.finish(), kSealEnd));
  return status_;
}

absl::StatusOr<BackupFile> BackupFile::open(const std::string& path) {
  BackupFile file;
  file.path_ = path;
  std::error_code error;
  if (!std::filesystem::is_regular_file(path, error))
    return absl::InvalidArgumentError(absl::StrCat(
        "cannot read ", path, ": ", error ? error.message() : "it is not a regular file"));
  file.in_.open(path, std::ios::binary | std::ios::ate);
  if (!file.in_) return absl::ErrnoToStatus(errno, "cannot read " + path);
  file.bytes_ = static_cast<std::uint64_t>(file.in_.tellg());
  std::string tail(std::min(file.bytes_, kMaxSealBytes), '\0');
  if (!file.in_.seekg(-std::ssize(tail), std::ios::end).read(tail.data(), std::ssize(tail)))
    return file.corrupt("its end cannot be read");
  std::optional<BackupSummary> summary = read_summary(file.in_, tail);
  if (!summary.has_value())
    return absl::DataLossError(
        absl::StrCat(path,
                     " has no checksum at its end: it is truncated, corrupt, or not from kv "
                     "backup. For a file from kv export, use kv import"));
  file.summary_ = *std::move(summary);
  file.checksum_ = tail.substr(tail.size() - kUnsummedBytes, kChecksumDigits);
  return file;
}

absl::Status BackupFile::verify_checksum() {
  in_.clear();
  in_.seekg(0);
  Sha256 checksum;
  std::string block;
  for (std::uint64_t left = bytes_ - kUnsummedBytes; left > 0; left -= block.size()) {
    block.resize(std::min<std::uint64_t>(left, kBlockBytes));
    if (!in_.read(block.data(), std::ssize(block))) return corrupt("a part cannot be read");
    checksum.add(block);
  }
  return checksum.finish() == checksum_ ? absl::OkStatus() : corrupt("its checksum does not match");
}

absl::Status BackupFile::verify() {
  if (absl::Status status = verify_checksum(); !status.ok()) return status;
  const absl::StatusOr<BucketCounts> counts = count_records();
  if (!counts.ok()) return counts.status();
  std::uint64_t records = 0;
  for (const auto& [bucket, count] : *counts) records += count;
  if (records == summary_.records) return absl::OkStatus();
  return corrupt(absl::StrCat("it has ", records, " records instead of ", summary_.records));
}

absl::StatusOr<BucketCounts> BackupFile::count_records() {
  BucketCounts counts;
  const absl::Status status = read([&counts](const JsonLine& line) {
    if (const auto* record = std::get_if<Record>(&line)) ++counts[record->bucket];
    return true;
  });
  if (!status.ok()) return status;
  return counts;
}

absl::Status BackupFile::read(absl::FunctionRef<bool(JsonLine&)> visit) {
  absl::StatusOr<TextSource> source = text();
  if (!source.ok()) return source.status();
  RecordReader reader(source->text(), RecordFormat::kJson, false);
  while (std::optional<NumberedRecord> next = reader.next()) {
    if (!next->content.ok())
      return absl::InvalidArgumentError(
          absl::StrCat(path_, ", line ", next->line, ": ", next->content.status().message()));
    if (!visit(*next->content)) return absl::OkStatus();
  }
  if (!reader.refusal().ok()) return corrupt(reader.refusal().message());
  return reader.failed() ? corrupt("it cannot be decompressed") : absl::OkStatus();
}

absl::StatusOr<TextSource> BackupFile::text() {
  in_.clear();
  in_.seekg(0);
  absl::StatusOr<TextSource> source = TextSource::open(in_, RecordFormat::kJson, {});
  if (!source.ok()) return corrupt("it cannot be decompressed");
  return source;
}

absl::Status BackupFile::corrupt(absl::string_view why) const {
  return absl::DataLossError(absl::StrCat(path_, " is corrupt: ", why));
}

}  // namespace kv::cli
