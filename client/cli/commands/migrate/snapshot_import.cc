#include "client/cli/commands/migrate/snapshot_import.h"

#include <absl/strings/str_cat.h>
#include <unistd.h>
#include "client/cli/commands/migrate/copier.h"
#include "client/cli/text/human.h"
#include "proto/shared/rdb/snapshot.h"

namespace kv::cli {
namespace {

constexpr char kAfterSnapshot[] =
    "more data follows the snapshot, as in an append-only file. Load that into Redis, and SAVE";

// `redis-cli --rdb -` cannot take back the 40 digits that end a transfer.
bool is_end_of_transfer(std::streambuf& bytes) {
  std::string rest(41, '\0');
  rest.resize(static_cast<std::size_t>(bytes.sgetn(rest.data(), std::ssize(rest))));
  return rest.empty() ||
         (rest.size() == 40 && rest.find_first_not_of("0123456789abcdef") == std::string::npos);
}

// Returns the number of its keys.
std::uint64_t check_snapshot(std::streambuf& bytes, const migrate::Dialogue& dialogue) {
  rdb::Snapshot snapshot(bytes, migrate::kMostKeyMemory);
  std::uint64_t keys = 0;
  while (const std::optional<rdb::Record> record = snapshot.next()) {
    dialogue.stop_if_interrupted();
    if (record->kind == rdb::Record::Kind::kKey) ++keys;
  }
  if (!snapshot.error().empty()) throw BadInput("cannot read the snapshot: " + snapshot.error());
  if (!is_end_of_transfer(bytes)) throw BadInput(kAfterSnapshot);
  return keys;
}

}  // namespace

ExitCode import_snapshot(Input& input, TextSource& source, const migrate::TargetSettings& settings,
                         const migrate::Dialogue& dialogue) {
  migrate::Server target = connect_target(
      settings, absl::StrCat("kv-import-", ::getpid(), "-", migrate::wall_ms()), dialogue);
  migrate::Rejections rejections;
  migrate::Copier copier(target, rejections, dialogue);
  const char* outcome = "nothing is imported: ";
  try {
    std::uint64_t keys = 0;
    if (input.file != nullptr && input.size.has_value()) {
      keys = check_snapshot(*source.text().rdbuf(), dialogue);
      auto again = TextSource::open(input.stream->seekg(0), std::nullopt, std::nullopt);
      if (!again.ok()) throw BadInput("the file has changed");
      source = *std::move(again);
    }
    outcome = "the import is incomplete: ";
    copier.load_snapshot(*source.text().rdbuf(), keys);
    if (!is_end_of_transfer(*source.text().rdbuf())) throw BadInput(kAfterSnapshot);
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
