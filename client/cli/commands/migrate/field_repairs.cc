#include "client/cli/commands/migrate/field_repairs.h"

#include <absl/strings/str_cat.h>
#include <utility>

namespace kv::cli::migrate {
namespace {

constexpr std::size_t kMostRepairBytes = 64 << 20;

Words followed_by(Words words, const std::set<std::string>& fields) {
  words.insert(words.end(), fields.begin(), fields.end());
  return words;
}

}  // namespace

void FieldRepairs::suspect(const KeyId& key, const std::string& field) {
  if (suspects_[key].insert(field).second) ++suspect_count_;
}

void FieldRepairs::add(const KeyId& key, Change::Kind kind, Words command, std::int64_t offset) {
  Change repair{
      .kind = kind, .key = key, .command = std::move(command), .offset = offset, .is_repair = true};
  bytes_ += weight_of(repair);
  repairs_.emplace(offset, std::move(repair));
}

void FieldRepairs::prepare(Shard& shard, const std::string& history, std::set<KeyId>& stale) {
  std::map<std::uint64_t, std::vector<Words>> reads_by_database;
  suspect_count_ = 0;
  for (const auto& [key, fields] : std::exchange(suspects_, {})) {
    if (bytes_ > kMostRepairBytes) stale.insert(key);
    if (stale.contains(key)) continue;
    std::vector<Words>& reads = reads_by_database[key.database];
    reads.push_back(followed_by({"HMGET", key.name}, fields));
    reads.push_back(
        followed_by({"HPEXPIRETIME", key.name, "FIELDS", absl::StrCat(fields.size())}, fields));
  }
  for (const auto& [database, reads] : reads_by_database) {
    const Shard::Observation seen = shard.observe(database, reads, history);
    for (std::size_t i = 0; i < reads.size(); i += 2) {
      const KeyId key{database, reads[i][1]};
      const std::vector<Reply>& values = seen.replies[i].items;
      const std::vector<Reply>& times = seen.replies[i + 1].items;
      if (values.size() + 2 != reads[i].size() || times.size() != values.size()) {
        stale.insert(key);
        continue;
      }
      // A field that has no TTL needs no repair: it is new, or a later write replaces it, or a later
      // HPERSIST has the hash copied.
      Words removal{"HDEL", key.name};
      for (std::size_t j = 0; j < values.size(); ++j) {
        const std::string& field = reads[i][2 + j];
        if (values[j].kind == Reply::Kind::kNull || times[j].number == -2)
          removal.push_back(field);
        else if (times[j].number >= 0)
          add(key, Change::Kind::kModify,
              {"HSETEX", key.name, "PXAT", absl::StrCat(times[j].number), "FIELDS", "1", field,
               values[j].text},
              seen.offsets[i]);
      }
      if (removal.size() > 2) add(key, Change::Kind::kRemove, std::move(removal), seen.offsets[i]);
    }
  }
}

std::optional<Change> FieldRepairs::take_due(std::int64_t offset) {
  if (repairs_.empty() || repairs_.begin()->first > offset) return std::nullopt;
  Change repair = std::move(repairs_.extract(repairs_.begin()).mapped());
  bytes_ -= weight_of(repair);
  return repair;
}

}  // namespace kv::cli::migrate
