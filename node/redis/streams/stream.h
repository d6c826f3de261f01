// A stream as a key holds it. It is made of parts, each a register with a name (node/keyspace/layout/key_layout.h):
//
//   #                       what is known of all of it: StreamSummary
//   i, id, line             an entry: its fields and values
//   g, group                how far a group has come, its consumers, and what they have yet to acknowledge (stream_group.h)
//
// The replica that adds an entry names itself in it: that is the entry's *line*. One replica of a region adds at a time as long as all can
// be reached. Two may add entries of one id: they have different names, and both stay. In one line ids ascend in the order in
// which they were added. So an id for each line says what somebody has seen, whatever arrives later.
//
// Whatever changes the entries writes the summary, too. If it has several versions, or its first entry is gone, then others have changed the
// stream at the same time: then the entries are counted anew.
//
// After a partition the summary may arrive before entries that it names. As long as some may be missing, nothing is concluded from their
// absence.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/redis/key/key.h"
#include "node/redis/streams/stream_id.h"

namespace kv::redis {

using Lines = std::map<std::string, StreamId, std::less<>>;  // by their names
void join(Lines& mine, const Lines& theirs);                 // the later id of each
std::string to_text(const Lines& lines);
Lines to_lines(std::string_view text);

struct StreamSummary {
  std::optional<std::int64_t> length = 0;  // none: has to be counted
  std::string first{};                     // the name of the first entry; empty: there is none
  StreamId last{};                         // that an entry was ever given
  StreamId deleted{};                      // the last one that XDEL has deleted
  std::int64_t added = 0;                  // entries, ever
  Lines lines{};                           // the last id that was added to each
  Lines begins{};                          // the first one
  // Regions have added entries up to this one concurrently. A DEL may have seen some of them but not
  // the first, so `length` is not trusted until all have gone.
  StreamId merged{};

  std::string to_text() const;
  static std::optional<StreamSummary> of(std::string_view text);
  void join(const StreamSummary& other);
};

struct StreamEntry {
  StreamId id;
  std::string line;
  std::string content;  // fields and values

  std::string name() const;  // of its part
  static std::optional<StreamEntry> of(std::string_view name, std::string content);
};

std::string to_content(const std::string* begin, const std::string* end);
std::vector<std::string> to_fields(std::string_view content);
RedisReply reply_of(const StreamEntry& entry);  // its id, and a list of fields and values
RedisReply reply_of(const std::vector<StreamEntry>& entries);

// Short, and another for each replica that a stream will ever have.
std::string line_of(std::uint64_t writer);

// A part of a stream from a backup. Others that are there stay.
bool is_stream_part(const std::string& name, const std::string& value);
void restore_part(Key& key, const std::string& name, const std::string& value);

// What the storage key of the summary begins with. `key`: what those of all leaves of the key begin with.
std::string summary_prefix(std::string_view key);

class Stream {
 public:
  // Precondition: the key is a stream, or there is none. It outlives this.
  explicit Stream(Key& key);

  std::int64_t length();
  // How many were ever added up to this one; none: that cannot be told.
  std::optional<std::int64_t> place_of(const StreamId& id);
  bool has_gap_from(const StreamId& id);  // XDEL has deleted something there
  StreamId first();                       // 0-0: it is empty
  bool is_counted() const { return summary_.length.has_value() && !lacks_some_; }
  const StreamSummary& summary() const { return summary_; }

  // With ids in [from, to], ascending or from the end; `count` of them, and whatever has the last one's id.
  std::vector<StreamEntry> in(const StreamId& from, const StreamId& to,
                              std::size_t count = kNoLimit, bool from_end = false);
  // The next ones whose id is `from` or more, also what has just been added (without content).
  std::vector<StreamEntry> next(const StreamId& from, std::size_t count, bool with_content = true);
  std::vector<StreamEntry> before(const StreamId& end, std::size_t count);  // without content
  std::optional<StreamEntry> find(const StreamId& id, const std::string& line);
  bool lacks_some() const { return lacks_some_; }    // entries that may still arrive
  bool lacks_some_before(const StreamEntry& entry);  // in its line
  std::vector<StreamEntry> with_id(const StreamId& id) { return in(id, id, 16); }

  void add(const StreamId& id, std::string content);
  void put_back(StreamEntry entry);  // from a backup, perhaps in place of itself
  void remove(const std::vector<StreamEntry>& entries);
  void remove_first(const std::vector<StreamEntry>& entries);  // no other comes before any of them
  StreamSummary& change() { return summary_; }
  void save();  // once, after all changes

 private:
  void count_anew();
  void look_for_first();
  std::vector<StreamEntry> last_in(StreamId from, StreamId to, std::size_t count);

  Key& key_;
  StreamSummary summary_;
  bool lacks_some_ = false;
  std::string first_before_;  // this command
  bool has_first_ = false;    // its first entry is known to be there
  bool removes_first_ = false;
  std::optional<StreamEntry> added_;  // by this command; without its content
  std::vector<std::string> removed_;  // likewise
};

}  // namespace kv::redis
