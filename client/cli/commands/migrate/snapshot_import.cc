#include "client/cli/commands/migrate/snapshot_import.h"

#include <absl/strings/str_cat.h>
#include <unistd.h>
#include <map>
#include <sstream>
#include <utility>
#include "client/cli/commands/import/append_only.h"
#include "client/cli/commands/migrate/copier.h"
#include "client/cli/text/human.h"
#include "proto/shared/rdb/snapshot.h"

namespace kv::cli {
namespace {

constexpr char kNothingChosen[] = "--databases names no database that has keys";
constexpr char kAfterSnapshot[] =
    "more data follows the snapshot, as in an append-only file. Load that into Redis, and SAVE";

// `redis-cli --rdb -` cannot take back the 40 digits that end a transfer.
bool is_end_of_transfer(std::streambuf& bytes) {
  std::string rest(41, '\0');
  rest.resize(static_cast<std::size_t>(bytes.sgetn(rest.data(), std::ssize(rest))));
  return rest.empty() ||
         (rest.size() == 40 && rest.find_first_not_of("0123456789abcdef") == std::string::npos);
}

// Reads the properties at the beginning of a snapshot ahead, and then passes on all its bytes.
class SnapshotBytes : public PieceBuffer {
 public:
  SnapshotBytes(std::streambuf& source, bool accepts_base) : source_(source), head_(1024, '\0') {
    head_.resize(static_cast<std::size_t>(source.sgetn(head_.data(), std::ssize(head_))));
    std::stringbuf bytes(head_);
    constexpr std::size_t kMemoryOfProperty = 64 << 10;
    rdb::Snapshot beginning(bytes, kMemoryOfProperty);
    beginning.next();
    if (beginning.is_append_only_base() && !accepts_base)
      throw migrate::Fatal(
          kUsage, absl::StrCat("nothing is imported: this is only the base file of an append-only "
                               "directory, whose other files have the later writes. ",
                               kAppendOnlyAdvice, ". --base-only imports it without them"));
  }

 private:
  std::string next_piece() override {
    return head_.empty() ? read_ready(source_) : std::exchange(head_, {});
  }

  std::streambuf& source_;
  std::string head_;
};

// Counts the size of the chosen databases, and returns the number of their keys.
std::uint64_t check_snapshot(std::streambuf& bytes, const migrate::DatabaseMap& databases,
                             migrate::Copier& copier, const migrate::Dialogue& dialogue) {
  rdb::Snapshot snapshot(bytes, migrate::kMostKeyMemory);
  std::uint64_t keys = 0;
  std::map<std::uint64_t, std::uint64_t> left_out;  // the number of keys by database
  while (std::optional<rdb::Record> record = snapshot.next()) {
    dialogue.stop_if_interrupted();
    if (record->kind != rdb::Record::Kind::kKey) continue;
    ++(databases.target_of(record->database).has_value() ? keys : left_out[record->database]);
    if (record->expires_ms == 0 || record->expires_ms >= migrate::wall_ms())
      copier.count({{record->database, std::move(record->text)}, std::move(record->value)});
  }
  if (!snapshot.error().empty()) throw BadInput("cannot read the snapshot: " + snapshot.error());
  if (!is_end_of_transfer(bytes)) throw BadInput(kAfterSnapshot);
  for (const auto& [database, count] : left_out)
    dialogue.say(
        absl::StrCat("left out: database ", database, " with ", with_commas(count), " keys"));
  if (keys == 0 && !left_out.empty()) throw BadInput(kNothingChosen);
  return keys;
}

void stop_at_size_limit(const char* outcome, const std::optional<migrate::Fatal>& error) {
  if (error.has_value())
    throw migrate::Fatal(error->code, absl::StrCat(outcome, error->what(), ", and import again"));
}

}  // namespace

ExitCode import_snapshot(Input& input, TextSource& source, bool accepts_base,
                         const migrate::TargetSettings& settings, migrate::SizeGuard& guard,
                         const migrate::Dialogue& dialogue) {
  migrate::Server target = connect_target(
      settings, absl::StrCat("kv-import-", ::getpid(), "-", migrate::wall_ms()), dialogue);
  migrate::Rejections rejections;
  migrate::Copier copier(target, rejections, dialogue, guard);
  const char* outcome = "nothing is imported: ";
  try {
    std::uint64_t keys = 0;
    if (input.file != nullptr && input.size.has_value()) {
      SnapshotBytes unchecked(*source.text().rdbuf(), accepts_base);
      keys = check_snapshot(unchecked, settings.databases, copier, dialogue);
      stop_at_size_limit(outcome, guard.check_fit());
      guard.reset();  // The copier counts the keys again.
      auto again = TextSource::open(input.stream->seekg(0), std::nullopt, std::nullopt);
      if (!again.ok()) throw BadInput("the file has changed");
      source = *std::move(again);
    }
    SnapshotBytes bytes(*source.text().rdbuf(), accepts_base);
    outcome = "the import is incomplete: ";
    copier.load_snapshot(bytes, keys);
    if (!is_end_of_transfer(bytes)) throw BadInput(kAfterSnapshot);
    stop_at_size_limit(outcome, guard.verify());
    if (keys + copier.stored() + rejections.count() == 0 && !settings.databases.named().empty())
      throw BadInput(kNothingChosen);
  } catch (const BadInput& error) {
    throw migrate::Fatal(kUsage, absl::StrCat(outcome, error.what()));
  } catch (const std::ios::failure& error) {
    throw migrate::Fatal(kUsage, absl::StrCat(outcome, error.what()));
  }
  dialogue.say(absl::StrCat(
      "imported ", with_commas(copier.stored()), " keys",
      rejections.count() > 0 ? "; " + with_commas(rejections.count()) + " not stored" : ""));
  return rejections.count() > 0 ? kRefused : kOk;
}

}  // namespace kv::cli
