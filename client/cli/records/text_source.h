// The text of a file, however it is packed: gzip is unpacked, UTF-16 becomes UTF-8, a byte order mark is taken off, and a JSON
// document becomes JSON lines. What is known to be no text is refused, and the message says what it is.
// Not thread-safe.
#pragma once

#include <absl/status/statusor.h>

#include <istream>
#include <memory>
#include <optional>
#include <streambuf>
#include <vector>

#include "client/cli/records/record.h"

namespace kv::cli {

class TextSource {
 public:
  // Does not own `raw`, and reads its first bytes. `named`: the format that somebody has named, so that zero bytes are taken for data;
  // `likely`: otherwise, if that is known. kInvalidArgument: what the file is, and how to read it.
  static absl::StatusOr<TextSource> open(std::istream& raw, std::optional<RecordFormat> named,
                                         std::optional<RecordFormat> likely);

  std::istream& text() { return *text_; }

  // Whether the text has another size than the file.
  bool is_converted() const { return converted_; }
  bool was_utf16() const { return utf16_; }
  // Of Redis or Valkey. Then text() has its bytes.
  bool is_snapshot() const { return snapshot_; }

 private:
  TextSource() = default;

  std::vector<std::unique_ptr<std::streambuf>> stages_;  // each reads the one before
  std::unique_ptr<std::istream> text_;
  bool converted_ = false;
  bool utf16_ = false;
  bool snapshot_ = false;
};

}  // namespace kv::cli
