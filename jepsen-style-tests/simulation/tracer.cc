#include "jepsen-style-tests/simulation/tracer.h"

#include <cstdio>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "node/core/testing/journal_sections.h"
#include "node/messages/group_codec.h"
#include "node/messages/message_codec.h"
#include "node/storage/record_codec.h"

namespace kv::sim {
namespace {

std::string object_text(std::string_view bytes) {
  const Object object = storage::decode_object(bytes).value_or(Object{});
  std::string text;
  for (const Version& version : object.versions)
    absl::StrAppend(&text, to_string(version.dot), "='", printable(version.value.value_or("")),
                    "' ");
  return object.context.empty() ? text : absl::StrCat(text, "context ", to_string(object.context));
}

std::string meta_text(std::string_view key, std::string_view bytes) {
  if (!key.starts_with('r')) return printable(bytes);
  const auto state = storage::decode_replica(bytes);
  return state.ok() ? "clock " + to_string(state->clock) : printable(bytes);
}

}  // namespace

Tracer::Tracer(const Cluster& cluster, const TraceOptions& options)
    : cluster_(cluster), options_(options) {
  for (const char* file : {"/record.proto", "/peer.proto"})
    wire_.read_schema(options.protos + file);
}

bool Tracer::is_in_window() const {
  const std::int64_t now_ms = cluster_.now().us / 1000;
  return options_.from_ms <= now_ms && now_ms <= options_.to_ms;
}

void Tracer::write(const std::string& line) const {
  if (!is_in_window()) return;
  absl::PrintF("%d.%03d  %s\n", cluster_.now().us / 1000, cluster_.now().us % 1000, line);
  std::fflush(stdout);
}

void Tracer::catch_up() {
  for (std::size_t i = 0; i < simulation::kMarks; ++i)
    if (const std::uint64_t count = simulation::marks_reached[i];
        std::exchange(marks_[i], count) != count)
      write(absl::StrCat("n", last_node_ + 1, " mark ", std::string(simulation::kMarkNames[i])));
  for (; warnings_ < cluster_.effects().warnings().size(); ++warnings_)
    write("warning of " + cluster_.effects().warnings()[warnings_]);
}

void Tracer::print(const std::string& line) {
  catch_up();
  write(line);
}

void Tracer::on_event(std::size_t node, const Event& event) {
  catch_up();
  last_node_ = node;
  if (!is_in_window()) return;
  std::string text;
  if (const auto* heard = std::get_if<FromPeer>(&event)) {
    text = absl::StrCat("<- n", heard->from.value + 1, " ",
                        wire_.to_text("PeerMessage", encode_message(heard->message)));
    if (const auto* group = std::get_if<Group>(&heard->message.body)) {
      Clock dots;
      for (const Delta& delta : deltas_in(*group)) dots.add(delta.version.dot);
      absl::StrAppend(&text, " with ", to_string(dots));
    }
  } else if (const auto* up = std::get_if<PeerUp>(&event)) {
    text = absl::StrCat("is connected to n", up->peer.value + 1);
  } else if (const auto* down = std::get_if<PeerDown>(&event)) {
    text = absl::StrCat("has lost n", down->peer.value + 1);
  } else if (const auto* command = std::get_if<ClientCommand>(&event)) {
    text = absl::StrCat("takes #", command->id);
  } else if (std::holds_alternative<Synced>(event)) {
    text = "has synced";
  }
  if (!text.empty()) write(absl::StrCat("n", node + 1, " ", text));
}

void Tracer::on_commit(std::size_t node, const storage::WriteBatch& batch) {
  if (!is_in_window()) return;
  for (const storage::WriteBatch::Range& range : batch.ranges())
    print(absl::StrCat("n", node + 1, " erases from ", printable(range.from)));
  for (const auto& [key, change] : batch.changes()) {
    const bool is_object = key.first == storage::Family::kObjects;
    if (!is_object && key.first != storage::Family::kMeta) continue;
    print(absl::StrCat("n", node + 1, is_object ? " object " : " meta ", printable(key.second),
                       ": ",
                       !change.value.has_value() ? "erased"
                       : is_object               ? object_text(*change.value)
                                                 : meta_text(key.second, *change.value)));
  }
  for_each_journal_section(batch, [&](const storage::JournalSection& section) {
    Clock dots;
    section.for_each_run([&](const storage::LogRun& run) { dots.add_run(run.dots); });
    print(absl::StrCat("n", node + 1, " journal of partition ", section.partition().value, ": ",
                       to_string(dots)));
  });
}

}  // namespace kv::sim
