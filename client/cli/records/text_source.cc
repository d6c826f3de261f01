#include "client/cli/records/text_source.h"

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>

#include <utility>

#include "client/cli/records/gunzip.h"
#include "client/cli/records/json_document.h"
#include "client/cli/records/utf16.h"

namespace kv::cli {
namespace {

struct Kind {
  absl::string_view start;
  const char* what;
  const char* advice;
};

absl::Status check_kind(absl::string_view head, bool trusted) {
  static constexpr Kind kKinds[] = {
      {"PK\x03\x04", "a ZIP archive, or a spreadsheet", "save the sheet as CSV, or unpack it"},
      {"\x28\xb5\x2f\xfd", "compressed with zstd", "zstdcat FILE | kv import -"},
      {"\xfd\x37\x7aXZ", "compressed with xz", "xzcat FILE | kv import -"},
      {"BZh", "compressed with bzip2", "bzcat FILE | kv import -"},
      {"*2\r\n", "an append-only file of Redis",
       "load it into Redis, run SAVE, and import dump.rdb"},
      {"%PDF-", "a PDF document", "export its table as CSV"},
      {"SQLite format 3", "an SQLite database",
       "sqlite3 FILE .tables lists its tables, and docs/import.md shows how to import one"},
  };
  for (const Kind& kind : kKinds)
    if (absl::StartsWith(head, kind.start))
      return absl::InvalidArgumentError(
          absl::StrCat("nothing is imported: the file is ", kind.what, "; ", kind.advice));
  if (trusted || !absl::StrContains(head, '\0')) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "nothing is imported: the file has zero bytes, so it is not UTF-8 text. If it is UTF-16 "
      "without a byte order mark: iconv -f utf-16le -t utf-8 FILE | kv import -");
}

}  // namespace

absl::StatusOr<TextSource> TextSource::open(std::istream& raw, std::optional<RecordFormat> named,
                                            std::optional<RecordFormat> likely) {
  TextSource source;
  const auto add = [&source](auto stage) -> auto& {
    auto& added = *stage;
    source.stages_.push_back(std::move(stage));
    return added;
  };
  try {
    HeadBuffer* last = &add(std::make_unique<HeadBuffer>(*raw.rdbuf()));
    if (is_gzip(last->head())) {
      source.converted_ = true;
      last = &add(std::make_unique<HeadBuffer>(add(gunzip(*last))));
    }
    const absl::string_view head = last->head();
    source.snapshot_ = absl::StartsWith(head, "REDIS0") || absl::StartsWith(head, "VALKEY0");
    if (source.snapshot_) {
      source.text_ = std::make_unique<std::istream>(last);
      return source;
    }
    const bool little = absl::StartsWith(head, "\xff\xfe");
    source.utf16_ = little || absl::StartsWith(head, "\xfe\xff");
    if (source.utf16_) {
      source.converted_ = true;
      last->drop(2);
      last = &add(std::make_unique<HeadBuffer>(add(from_utf16(*last, !little))));
    } else if (absl::StartsWith(head, "\xef\xbb\xbf")) {
      last->drop(3);
    }
    if (absl::Status status = check_kind(last->head(), named.has_value()); !status.ok())
      return status;
    const RecordFormat format = named.value_or(likely.value_or(RecordFormat::kJson));
    if (format == RecordFormat::kJson && is_json_document(last->head())) {
      source.converted_ = true;
      last = &add(std::make_unique<HeadBuffer>(add(lines_of_document(*last))));
    }
    source.text_ = std::make_unique<std::istream>(last);
  } catch (const std::exception& error) {
    return absl::InvalidArgumentError(absl::StrCat("nothing is imported: ", error.what()));
  }
  return source;
}

}  // namespace kv::cli
