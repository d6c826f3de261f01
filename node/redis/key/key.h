// One key of a database, as one replica holds it, while a command works on it.
//
// Reads see what was there before the command. Changes are noted, and apply() makes them in one batch: a command changes all that it
// means to, or nothing; but very many changes are made in parts. What the key is made of is in node/storage/database.h.
//
// Once a read of the disk has failed, everything seems absent, and apply() says why and changes nothing. The same goes for a name, a
// field or a value whose size is out of range, and for a large collection whose elements are still being read. Not thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "node/messages/redis_reply.h"
#include "node/redis/key/leaves.h"
#include "node/redis/key/order.h"
#include "node/replica/replica.h"
#include "node/storage/database.h"

namespace kv::redis {

enum class Type { kNone, kString, kHash, kList, kSet, kSortedSet, kStream };

const char* to_string(Type type);  // as the command TYPE has it

// By their leaves. If a partition has left a key with leaves of several types, the first counts.
inline constexpr std::array<std::pair<char, Type>, 5> kCollections = {
    {{storage::kHashField, Type::kHash},
     {storage::kListField, Type::kList},
     {storage::kSetField, Type::kSet},
     {storage::kStreamField, Type::kStream},
     {storage::kSortedField, Type::kSortedSet}}};

// The error of a string that would be refused for its size, or that of its key; or null.
RedisReply check_string(const std::string& key, const std::string& value);

class Key {
 public:
  // Of those fields in a list that have a TTL: their places in it, and when they expire.
  using Expiries = std::vector<std::pair<std::size_t, std::int64_t>>;
  // All outlive it. `orders` may be null if neither scores() nor positions() is called.
  // What a command has read of a large key, if it does so over several turns.
  struct Gathered {
    std::vector<std::pair<std::string, std::string>> fields;  // or positions and elements of a list
    std::string last;                                         // of the fields, as stored
    Hidden ended;                                             // by a delete before that
    Expiries expiries{};
  };
  // `at_once`: nothing is put off because it takes long.
  Key(const Replica& replica, const storage::View& view, WallMs now,
      const storage::Bucket& database, const std::string& name, Orders* orders,
      bool at_once = true);

  // What is read is kept there for the next turn, if it is too much for one.
  void gather_in(Gathered& gathered) { gathered_ = &gathered; }
  // A command that reads several large parts of a key reads each at once.
  void gather_nothing() { gathered_ = nullptr; }

  // Where the command runs: region_number() of streams/stream_id.h. 0: the cluster has no regions.
  void set_region(std::uint64_t number) { region_ = number; }
  std::uint64_t region() const { return region_; }

  WallMs now() const { return now_; }
  // Whether a time, since 1970, has certainly come.
  bool is_past(std::int64_t ms) const { return ms <= now_.ms - replica_.doubt_ms(); }
  bool is_over(std::int64_t expires_ms) const { return expires_ms != 0 && is_past(expires_ms); }
  const absl::Status& status() const { return status_; }  // of the reads so far
  bool is_being_read() const { return is_being_read_; }   // the command is to be run again later

  // Of a key that has expired: none.
  Type type();
  std::size_t size();  // elements; of a string 0
  bool is_other_than(Type wanted) { return type() != Type::kNone && type() != wanted; }
  // The storage key of its time, if that is over, and clients have not been told yet (ReplicaNews); or "".
  std::string newly_expired();
  std::int64_t expires_ms();  // since 1970; 0: never, or there is no key
  // The same, whether or not that time has come and anything is left of the key.
  std::int64_t stored_expiry_ms() {
    load_expiry();
    return *expiry_;
  }
  // It exists at least until then, unless it is written: a hash also ends with its last field. 0: for ever.
  std::int64_t may_end_ms();
  // Whether to remove its last element takes clear(), so that its time goes too. Otherwise the next write deletes that.
  bool is_cleared_when_empty() { return expires_ms() > 0 && !may_return(); }

  // ---- Reads: of the type that the key has ---------------------------------------------------------------------------

  std::optional<std::string> value(const Place& place);  // also of a field that has expired
  struct Field {
    std::string value;
    std::int64_t expires_ms = 0;  // since 1970; 0: never
  };
  std::optional<Field> field(const Place& place);  // of a hash; none if it has expired
  // Of a hash, or the parts of a stream: ascending, with their values.
  std::vector<std::pair<std::string, std::string>> fields(char kind = storage::kHashField,
                                                          Expiries* expiries = nullptr);
  bool has_member(const std::string& member);
  std::vector<std::string> members();  // ascending
  // Some of a hash, set or sorted set, by the kind of their leaves: those that come after a stored name, in the order of these.
  struct ElementPage {
    std::vector<std::pair<std::string, std::string>> elements;  // with their values
    std::string last;                                           // as stored
    bool has_more = false;  // it may be empty all the same: expired fields count, and are left out
    Expiries expiries{};
  };
  ElementPage elements_after(char kind, const std::string& after, std::size_t count);
  // By stored names (names.h): the fields of a hash, the members of a set or sorted set, the positions of a list.
  const Order& order(char kind);
  // The fields that have not expired. In their order, the score of a field is when it expires.
  struct FieldNames {
    const Order& all;
    Order::Span expired;
    std::size_t size() const { return all.size() - expired.size(); }
    const std::string& at(std::size_t i) const {
      return all.at(i < expired.first ? i : i + expired.size()).name;
    }
  };
  FieldNames field_names();
  const Order& member_names() { return order(storage::kSetField); }
  const Order& scores() { return order(storage::kSortedField); }
  const Order& positions() { return order(storage::kListField); }
  std::string whole_name(std::string stored);  // as clients know it
  std::vector<Order::Element> named(std::vector<Order::Element> members);
  std::string element(const std::string& position);
  // Of a list, by their positions; or of what belongs to the groups of a stream.
  std::vector<std::pair<std::string, std::string>> elements_in(Order::Span span,
                                                               char kind = storage::kListField);
  std::vector<RedisReply> values_in(Order::Span span);  // of a list, as a reply has them
  bool is_reserved(const std::string& position) const;

  // Parts of a stream (stream.h). Several values: concurrent ones.
  std::vector<std::string> values_of_part(const std::string& name);
  std::optional<std::string> part(const std::string& name);
  // Those with names in [from, end), ascending: `count` of them. Very many are read over several turns, once in a command.
  struct Parts {
    std::vector<std::pair<std::string, std::string>> found;
    bool has_more = false;
  };
  Parts parts(const std::string& from, const std::string& end, std::size_t count = kAll,
              bool with_values = true);
  // Whether this replica lacks writes that came before the latest ones of the part, and may still get them. `matters`: those of a writer.
  bool lacks_some(const std::string& part, const std::function<bool(std::uint64_t)>& matters);
  // Whether it lacks something that the part's writer had written before.
  bool follows_gap(const std::string& part);
  bool is_in_memory(char kind) const;
  std::uint64_t writer() const { return replica_.actor().id; }
  std::size_t others_with(const Clock& dots) const;  // replicas, as far as they have said so
  static constexpr std::size_t kAll = std::numeric_limits<std::size_t>::max();

  // Parts of a string (strings/text.h). The base of its segments; none: it is to be read as a whole.
  std::optional<Dot> segment_base();
  std::size_t string_size(Dot base);
  std::string string_part(Dot base, std::size_t from, std::size_t count);  // count > 0
  bool may_write_segments() const { return replica_.voted_format() >= 2; }

  // Of the writes that the key consists of: it changes with any of them, even to the same value.
  std::uint64_t digest();

  // ---- Changes -------------------------------------------------------------------------------------------------------

  void clear();  // everything there is; what is changed later in the command stays
  void set(const Place& place, std::string value);  // in place of what was set and added
  void add(const Place& place, std::int64_t number);
  void remove(const Place& place);
  // Of a hash. 0: never.
  void set_field(const Place& place, std::string value, std::int64_t expires_ms = 0);
  void set_field_expiry(const Place& place, std::int64_t ms);
  void remove_fields(const std::vector<Place>& places);  // that exist, each once
  void begin_field(const Place& place);  // before add() to an absent one: removes what has expired
  void put_element(const std::string& position, std::string value);
  void remove_element(const std::string& position);
  void reserve(const std::string& position, std::int64_t ms);  // see Orders
  void add_member(const std::string& member);
  void remove_member(const std::string& member);
  void put_part(const std::string& name, std::string value);
  void remove_part(const std::string& name);
  // Without a base: of the string that this command sets.
  void put_segment(std::optional<Dot> base, std::size_t index, std::string bytes);
  void set_expiry(std::int64_t ms);  // 0: never
  void write_at_once() { may_take_parts_ = false; }

  struct Change {
    std::string leaf;  // its storage key
    std::optional<std::string> value;
    WallMs until{};  // as in KeyWrite, like the next
    Hlc after{};
  };
  // `deltas`: gets what the other replicas are to be sent. `parts`: of very many changes some are left over, to be made by resume() in later
  // turns; until then nobody is to see the key.
  absl::Status apply(Replica& replica, Transaction& tx, HlcClock& hlc, std::vector<Delta>& deltas,
                     bool parts = false);
  std::vector<Change> take_rest() { return std::exchange(changes_, {}); }
  absl::Status resume(std::vector<Change> rest, Replica& replica, Transaction& tx, HlcClock& hlc,
                      std::vector<Delta>& deltas);

 private:
  std::string element_key(const std::string& position) const;
  static constexpr std::size_t kItemsAtOnce = 256;
  static constexpr std::size_t kFew = 10'000;  // elements that are looked for one by one
  static constexpr std::size_t kBytesAtOnce = 1 << 20;

  void put_off();                                                             // until the next turn
  void visit_elements(const std::string& first, ResidentKey::Visitor visit);  // of a list
  void add_name(const Place& place);
  Type first_type(char from);
  // `first_leaf`: of the hash, that is shown; empty: not known.
  bool has_live_field(const std::string& first_leaf);
  LeafName field_time_leaf(const Place& field);  // valid as that of leaf_at()
  std::int64_t field_expiry(std::string_view time_leaf);
  void remove_field(const Place& place);
  std::string prefix_of(char kind) const;
  bool has_any(char kind);
  bool has_summary();  // of a stream
  bool is_expired();
  void load_expiry();
  Object strings();  // the leaf v; its values may be left out
  // Valid until the next call.
  LeafName leaf_at(const storage::Path& path, PolicyKind policy, std::string_view element = {});
  LeafName leaf_at(const storage::Leaf& leaf) {
    return leaf_at(leaf.path, leaf.policy, leaf.element);
  }
  std::string storage_key(const LeafName& leaf) const;
  std::string_view record(const LeafName& leaf);  // valid until the next read; empty: there is none
  Object decode(PolicyKind policy, std::string_view record);  // without what is hidden
  Object read(const LeafName& leaf) { return decode(leaf.policy, record(leaf)); }
  Object read(const storage::Leaf& leaf) { return read(leaf_at(leaf)); }
  // Notes the key's new time, and what it is for (node/storage/database.h).
  void change_expiry();
  void remove_times(bool first);
  void check_size(const char* what, std::size_t bytes, std::size_t limit);
  // What a record shows: a part of it, or of `made`.
  std::optional<std::string_view> shown_in(PolicyKind policy, std::string_view record,
                                           std::string& made);
  std::optional<std::string> shown(const LeafName& leaf);
  std::optional<std::string> shown(const storage::Leaf& leaf) { return shown(leaf_at(leaf)); }
  bool is_shown(const LeafName& leaf);
  std::optional<std::string> shown_string();  // that was set
  // None: the record has another form, or is hidden.
  std::optional<storage::PlainRecord> shown_plain(std::string_view record);
  std::string_view base_bytes();  // valid until the next read
  void choose_base();             // among several versions of the string
  absl::Status drop_other_bases(Replica& replica, Transaction& tx, HlcClock& hlc,
                                std::vector<Delta>& deltas);
  std::string with_segments(Dot base, std::string set);
  std::string shown_segments();  // what their storage keys begin with
  // What the segments of other strings than the one shown add to Replica::digest.
  std::uint64_t digest_of_other_segments();
  using VisitSegment = absl::FunctionRef<bool(std::size_t index, std::string_view bytes)>;
  void visit_segments(const std::string& from, const std::string& end, VisitSegment visit);
  absl::Status write_new_segments(Replica& replica, Transaction& tx, HlcClock& hlc,
                                  std::vector<Delta>& deltas);
  // What an end of the whole key had seen: it is not shown.
  const Hidden& ended();
  bool may_return() { return !ended().empty() && ended_->is_provisional; }  // some of that
  bool may_hide_many();                  // before the first leaf that is shown, or between two
  bool is_stored(const LeafName& leaf);  // shown, or it may be again
  storage::KeyRange leaves_of(char kind, const std::string& name) const;
  storage::KeyRange range_of_parts(const std::string& from, const std::string& end) const;
  void add_dots(const storage::KeyRange& range, std::uint64_t& digest);
  absl::Status delete_all(Replica& replica, Transaction& tx, HlcClock& hlc,
                          std::vector<Delta>& deltas);
  absl::Status put_aside(Replica& replica, Transaction& tx, HlcClock& hlc,
                         std::vector<Delta>& deltas);
  absl::Status write_some(Replica& replica, Transaction& tx, HlcClock& hlc,
                          std::vector<Delta>& deltas, std::size_t most);
  std::size_t writes_at_once() const;
  absl::Status delete_ended(Replica& replica, Transaction& tx, HlcClock& hlc,
                            const std::string& leaf, std::vector<Delta>& deltas);
  using VisitField =
      absl::FunctionRef<bool(std::string name, std::string value, std::int64_t expires_ms)>;
  // Of a hash or sorted set, with what was added, until `visit` returns false.
  void visit_fields(const storage::KeyRange& range, VisitField visit);
  std::optional<std::string> read_some(char kind, Order& order, const std::string& from,
                                       std::size_t& left);
  void read_again(char kind, Order& order, std::string_view changed);
  // The records of the leaves in a range, and what those show that show something; by the names of the
  // leaves, until `visit` returns false.
  void visit_records(const storage::KeyRange& range, ResidentKey::Visitor visit);
  void visit_records(std::string_view from, std::string_view end, ResidentKey::Visitor visit);
  void visit(const storage::KeyRange& range, ResidentKey::Visitor visit);
  void change(const LeafName& leaf, std::optional<std::string> value);
  void change(const storage::Leaf& leaf, std::optional<std::string> value) {
    change(leaf_at(leaf), std::move(value));
  }

  const Replica& replica_;
  const storage::View& view_;
  const WallMs now_;
  const storage::Bucket& database_;
  const std::string name_;    // as stored (names.h)
  const std::string prefix_;  // of the storage keys of all its leaves
  std::string leaf_name_;     // see leaf_at()
  Orders* const orders_;
  std::shared_ptr<KeyIndexes> indexes_;  // held, once an order was asked for
  const bool at_once_;
  std::uint64_t region_ = 0;
  bool is_being_read_ = false;
  Gathered* gathered_ = nullptr;
  absl::Status status_;
  std::optional<Replica::KeyEnd> ended_;    // none: not looked up yet
  std::optional<std::int64_t> expiry_;      // that counts; none: not read yet
  Dot time_{};                              // the version that says so
  bool is_time_of_string_ = false;          // that is one of v
  bool has_times_ = false;                  // counting or not
  bool has_time_leaf_ = false;              // some of them in e
  std::optional<std::int64_t> new_expiry_;  // set by the command
  std::optional<Type> type_;
  std::int64_t live_field_ms_ = 0;       // when the field expires that has shown it to be a hash
  bool has_expired_fields_ = false;      // known only if it has no others
  std::optional<bool> has_many_leaves_;  // stored ones; none: not counted yet
  bool is_cleared_ = false;
  bool may_take_parts_ = true;
  std::vector<Change> changes_;
  std::optional<Version> chosen_base_;
  Clock other_bases_;                                              // that it has won against
  std::vector<std::pair<std::size_t, std::string>> new_segments_;  // whose base has no dot yet
};

}  // namespace kv::redis
