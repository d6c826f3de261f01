#include "client/cli/records/gunzip.h"

#include <zlib.h>

#include <new>

namespace kv::cli {
namespace {

constexpr std::size_t kPiece = 64 * 1024;

class Gunzip : public PieceBuffer {
 public:
  explicit Gunzip(std::streambuf& source) : source_(source) {
    constexpr int kGzipOnly = 16 + MAX_WBITS;
    if (inflateInit2(&zip_, kGzipOnly) != Z_OK) throw std::bad_alloc();
  }
  ~Gunzip() override { inflateEnd(&zip_); }

 private:
  std::string next_piece() override {
    std::string piece(kPiece, '\0');
    zip_.next_out = reinterpret_cast<Bytef*>(piece.data());
    zip_.avail_out = static_cast<uInt>(piece.size());
    while (zip_.avail_out == piece.size()) {
      if (zip_.avail_in == 0 && !has_more_output_ && !refill()) break;
      const int result = inflate(&zip_, Z_NO_FLUSH);
      if (result != Z_OK && result != Z_STREAM_END && result != Z_BUF_ERROR)
        throw BadInput("the gzip data are corrupt");
      between_members_ = result == Z_STREAM_END;
      has_more_output_ = zip_.avail_out == 0 && !between_members_;
      if (between_members_) inflateReset(&zip_);
    }
    piece.erase(piece.size() - zip_.avail_out);
    return piece;
  }

  // False at the end, which must be that of a whole member.
  bool refill() {
    packed_ = read_ready(source_);
    zip_.next_in = reinterpret_cast<Bytef*>(packed_.data());
    zip_.avail_in = static_cast<uInt>(packed_.size());
    if (packed_.empty() && !between_members_) throw BadInput("the gzip data break off");
    return !packed_.empty();
  }

  std::streambuf& source_;
  z_stream zip_{};
  std::string packed_;
  bool between_members_ = false;
  bool has_more_output_ = false;  // without more input
};

}  // namespace

bool is_gzip(absl::string_view head) { return head.substr(0, 2) == "\x1f\x8b"; }

std::unique_ptr<std::streambuf> gunzip(std::streambuf& source) {
  return std::make_unique<Gunzip>(source);
}

}  // namespace kv::cli
