#include "client/cli/commands/migrate/copier.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>
#include "client/cli/text/human.h"
#include "client/cli/text/progress.h"
#include "proto/shared/rdb/snapshot.h"

namespace kv::cli::migrate {
namespace {

// Other clients of the database wait for a transaction.
constexpr std::size_t kBatchWeight = 128 << 10;
constexpr std::size_t kRestoreWeight = 4 << 20;
// The list is part of the checkpoint, which is one value.
constexpr std::size_t kMostListed = 400;
constexpr std::size_t kLongestListed = 8 << 10;

constexpr char kLibraryPrefix[] = "function library ";

std::string library_title(const std::string& code) {
  return absl::StrCat(kLibraryPrefix, "\"", absl::CHexEscape(code.substr(0, code.find('\n'))),
                      "\"");
}

bool has_oversized_element(const rdb::Value& value) {
  constexpr std::size_t kLargestElement = 4 << 20;
  for (const std::string& item : value.items)
    if (item.size() > kLargestElement) return true;
  for (const rdb::StreamEntry& entry : value.stream.entries) {
    std::size_t bytes = 0;
    for (const std::string& item : entry.fields) bytes += item.size();
    if (bytes > kLargestElement) return true;
  }
  return false;
}

}  // namespace

std::string Copier::bucket_of(std::uint64_t database) const {
  return bucket_of_database(*target_.databases().target_of(database));
}

void Copier::conclude(const KeyId& key, const std::string& error) {
  if (error.empty()) {
    ++stored_;
    rejections_.keys.erase(key);
    return;
  }
  if (error.starts_with("OOM")) return guard_.note_full(bucket_of(key.database));
  if (claim_ != nullptr && target_.can_store(key.database))
    target_.ask({"DEL", key.name}, key.database);
  if (rejections_.keys.contains(key)) return;
  dialogue_.say(absl::StrCat("not stored: ", describe(key), ": ", error));
  if (rejections_.keys.size() < kMostListed && key.name.size() + error.size() <= kLongestListed)
    rejections_.keys[key] = error;
  else
    ++rejections_.unlisted;
}

void Copier::reject_other(const std::string& what, const std::string& why) {
  if (rejections_.others.emplace(what, why).second)
    dialogue_.say(absl::StrCat("not stored: ", what, ": ", why));
}

void Copier::count(const KeyCopy& copy) {
  if (copy.value.has_value() && target_.can_store(copy.key.database))
    guard_.count(bucket_of(copy.key.database), copy.key.name,
                 limited_size(copy.key.name, *copy.value));
}

void Copier::add(const KeyCopy& copy) {
  if (!target_.is_chosen(copy.key.database)) return;
  const bool exists = copy.value.has_value() || !copy.error.empty();
  if (!target_.can_store(copy.key.database))
    return conclude(
        copy.key,
        exists ? "Dunlin has the databases 0 to 15; --databases gives this one another number"
               : "");
  if (claim_ != nullptr) claim_(copy.key.database);
  guard_.watch(bucket_of(copy.key.database));
  if (guard_.has_failed()) return;
  if (!copy.error.empty()) return conclude(copy.key, copy.error);
  if (exists && copy.value->type == rdb::Type::kUnsupported)
    return conclude(copy.key, "Dunlin does not store " + copy.value->unsupported);
  const std::size_t weight = weight_of(copy);
  if (copy.key.database != database_ || weight_ + weight > kBatchWeight) flush();
  database_ = copy.key.database;
  if (exists && weight > kRestoreWeight) {
    if (copy.value->type != rdb::Type::kString) return store_in_pieces(copy);
    // A node would close the connection of a much larger command.
    if (weight > 2 * kRestoreWeight) return conclude(copy.key, "a value has at most 4 MiB");
  }
  batch_.push_back(as_one_command(copy));
  weight_ += weight;
}

void Copier::flush() {
  const std::vector<Words> batch = std::exchange(batch_, {});
  weight_ = 0;
  const std::vector<Reply> replies = target_.run(database_, batch);
  for (std::size_t i = 0; i < batch.size(); ++i) {
    // Dunlin cannot have a key whose name it rejects.
    const bool is_absent = batch[i][0] == "DEL" && replies[i].text.starts_with("ERR");
    conclude({database_, batch[i][1]}, replies[i].is_error() && !is_absent ? replies[i].text : "");
  }
}

void Copier::store_in_pieces(const KeyCopy& copy) {
  // The first piece deletes the old value.
  if (has_oversized_element(*copy.value)) return conclude(copy.key, "an element has at most 4 MiB");
  std::string error;
  target_.retry([&] {
    error.clear();
    std::vector<Words> commands;
    std::size_t weight = 0;
    const auto send = [&] {
      if (weight > 4 * kRestoreWeight) error = "an element has at most 4 MiB";
      if (error.empty())
        for (const Reply& reply : target_.run_once(database_, commands))
          if (reply.is_error() && error.empty()) error = reply.text;
      commands.clear();
      weight = 0;
    };
    as_many_commands(copy, [&](Words words) {
      for (const std::string& word : words) weight += sizeof word + word.size();
      commands.push_back(std::move(words));
      if (weight > kBatchWeight / 2) send();
    });
    send();
  });
  if (!error.empty()) target_.ask({"DEL", copy.key.name}, database_);
  conclude(copy.key, error);
}

void Copier::load_library(const std::string& code) {
  const Reply reply = target_.ask({"FUNCTION", "LOAD", "REPLACE", code});
  if (reply.is_error()) return reject_other(library_title(code), reply.text);
  loaded_libraries_.insert(reply.text);
}

void Copier::mirror_libraries(const std::optional<std::map<std::string, std::string>>& wanted,
                              std::set<std::string>& copied) {
  if (!wanted.has_value())
    return reject_other(absl::StrCat(kLibraryPrefix, "changes"),
                        "the source must allow FUNCTION LIST");
  std::erase_if(rejections_.others,
                [](const auto& each) { return each.first.starts_with(kLibraryPrefix); });
  auto present = target_.libraries().value_or(std::map<std::string, std::string>{});
  for (const std::string& name : std::exchange(copied, {}))
    if (!wanted->contains(name) && present.contains(name))
      target_.require({"FUNCTION", "DELETE", name});
  for (const auto& [name, code] : *wanted) {
    copied.insert(name);
    if (present[name] != code) load_library(code);
  }
}

std::uint64_t Copier::load_snapshot(std::streambuf& bytes, std::uint64_t expected_keys,
                                    const KeyFilter& is_wanted) {
  const Clock::time_point began = Clock::now();
  rdb::Snapshot snapshot(bytes, kMostKeyMemory);
  std::uint64_t keys = 0;
  while (std::optional<rdb::Record> record = snapshot.next()) {
    dialogue_.stop_if_interrupted();
    if (record->kind == rdb::Record::Kind::kLibrary) load_library(record->text);
    // Modules write some even if nobody uses them, so this is no failure.
    if (record->kind == rdb::Record::Kind::kModuleData)
      dialogue_.say("left out: settings and indexes of the module type " + record->text);
    if (record->kind != rdb::Record::Kind::kKey) continue;
    if (!target_.is_chosen(record->database)) continue;
    if (is_wanted != nullptr && !is_wanted(record->text)) continue;
    ++keys;
    if (record->expires_ms != 0 && record->expires_ms < wall_ms()) continue;
    const KeyCopy copy{
        {record->database, std::move(record->text)}, std::move(record->value), record->expires_ms};
    count(copy);
    add(copy);
    if (batch_.size() > 1) continue;
    const auto elapsed =
        std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - began);
    dialogue_.progress(
        absl::StrCat("snapshot: ", with_commas(keys),
                     expected_keys >= keys ? " of " + with_commas(expected_keys) : "", " keys, ",
                     with_commas(rate(keys, elapsed)), " per second"));
  }
  flush();
  if (!snapshot.error().empty())
    throw Fatal(kUsage, absl::StrCat("cannot read the snapshot beyond ", with_commas(keys),
                                     " keys: ", snapshot.error()));
  return snapshot.stream_database();
}

}  // namespace kv::cli::migrate
