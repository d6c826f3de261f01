// A group of consumers of a stream, as the stream's key holds it. Its parts, each a register:
//
//   g, group                    how far it has come
//   g, group, 1, c, consumer    when that was there last
//   g, group, 1, p, id, line    an entry that was given to a consumer, and has yet to be acknowledged
//
// How far it has come is an id for each line (stream.h). So it gets what another region, or the other side of a partition, has added, although it has been
// given later ids already. While an earlier entry of a line has yet to arrive, the later ones that were given are named by themselves.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/redis/key/key.h"
#include "node/redis/streams/stream.h"

namespace kv::redis {

class StreamGroup {
 public:
  struct Consumer {
    std::string name;
    std::int64_t seen_ms = 0;
  };
  struct Pending {
    StreamId id;
    std::string line;
    std::string consumer;  // as stored
    std::int64_t given_ms = 0;
    std::int64_t count = 0;  // how often it was given
  };
  struct Whole {
    std::string name;
    StreamId last;
    std::optional<std::int64_t> entries_read;
    std::vector<Consumer> consumers;
    std::vector<Pending> pending;  // with the names of their consumers
  };
  using PendingCounts = std::map<std::string, std::int64_t, std::less<>>;  // by consumer, as stored

  // None: there is no such group. The key outlives it.
  static std::optional<StreamGroup> find(Key& key, const std::string& name);
  static std::vector<StreamGroup> all(Key& key);
  static StreamGroup make(Key& key, const std::string& name);
  // One that is not stored: a StreamReader keeps its progress().
  static StreamGroup of_reader(Key& key, std::string_view progress);
  std::string progress() const;

  const std::string& name() const { return name_; }
  const StreamId& last() const { return last_; }  // that it was given
  const std::optional<std::int64_t>& entries_read() const { return entries_read_; }

  void set(const StreamId& id, std::optional<std::int64_t> entries_read,
           const StreamSummary& summary);
  // Of those that it has not been given yet, the first ones.
  std::vector<StreamEntry> next(Stream& stream, std::size_t count);
  // Whether that changes anything. `are_all`: there are no others.
  bool note_given(Stream& stream, const std::vector<StreamEntry>& entries, bool are_all);
  void save();
  void remove();
  // As one replica would write it, if it is a part of several versions of which each counts: of a group, or the summary.
  static std::string joined(Key& key, const std::string& part, std::string shown);
  // A part from a backup. A group that is there stays as far as it has come.
  static void restore(Key& key, const std::string& part, const std::string& value);

  // All groups, of the parts that a stream is made of: ascending, with their values.
  static std::vector<Whole> wholes(Key& key,
                                   const std::vector<std::pair<std::string, std::string>>& parts);
  // Into a stream that is new, with this summary.
  static void put_whole(Key& key, const Whole& whole, const StreamSummary& summary);

  static std::string stored(const std::string& consumer);
  std::string shown(const std::string& stored_consumer);
  std::vector<Consumer> consumers();
  std::size_t consumers_count();
  bool has_consumer(const std::string& name);
  // Makes it if need be, and notes that it is there; false: it was known.
  bool touch(const std::string& consumer);
  void remove_consumer(const std::string& consumer);

  std::size_t pending_count();
  PendingCounts pending_counts();
  // The first ones with ids in [from, to], ascending.
  std::vector<Pending> pending(const StreamId& from = {}, const StreamId& to = kLastId,
                               std::size_t count = kNoLimit);
  // Likewise those of a consumer, as stored.
  std::vector<Pending> pending_of(const std::string& consumer, const StreamId& from,
                                  std::size_t count);
  std::vector<Pending> pending_with_id(const StreamId& id);
  std::optional<std::pair<StreamId, StreamId>> pending_ends();
  void put(const Pending& pending);
  void remove(const Pending& pending);

 private:
  StreamGroup(Key& key, std::string part, std::string name)
      : key_(&key), part_(std::move(part)), name_(std::move(name)) {}
  void read(const std::vector<std::string>& texts);
  std::string to_text() const;
  const StreamId& given(const std::string& line) const;
  bool was_given(const StreamEntry& entry) const;
  std::optional<StreamId> next_id(const StreamSummary& summary, const StreamId& at) const;
  std::string consumer_part(const std::string& stored) const;
  std::string pending_part(const StreamId& id) const;
  Order::Span span(const std::string& from, const std::string& end) const;
  Pending to_pending(std::string_view part, std::string_view value) const;

  Key* key_;
  std::string part_;  // the name of the first
  std::string name_;
  StreamId last_;
  std::optional<std::int64_t> entries_read_;  // ever; none: it is not known
  StreamId later_;                            // of lines that are not named: given up to here
  Lines lines_;                               // of the others
};

}  // namespace kv::redis
