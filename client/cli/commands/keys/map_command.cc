#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/keys/leaves.h"
#include "proto/shared/policies.h"

namespace kv::cli {
namespace {

class Map : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.choice("ACTION", action_, names({"put", "get", "rm"}), "What to do").required();
    flags.key(key_);
    flags.bytes("FIELD", "", field_, "1 byte to 1 KiB");
    flags.bytes("VALUE", "", value_, "For put; with rm an element of a set");
    flags.repeated("--in", "FIELD", inside_,
                   "A map that holds the field; repeat it for maps in maps, outermost first");
    flags.choice("--type", type_, names(policies_that(&PolicyEntry::in_maps)),
                 "What the field holds [register]");
    request_id_given_ = flags.request_id(write_.request_id);
    flags.duration("--ttl", write_.ttl, "Its TTL [the bucket's]");
    flags.durability(write_.durability, "What the write survives: the process, or power loss [os]");
    flags.base64("Key, fields and values are given and printed as base64");
  }

  absl::Status check(const Options&) override {
    const bool put = action_ == "put";
    if (request_id_given_.given() && action_ == "get")
      return absl::InvalidArgumentError("--request-id is for writes; a read needs none");
    if (field_.empty() && (put || !value_.empty() || !inside_.empty()))
      return absl::InvalidArgumentError(
          "map put takes a FIELD and a VALUE, and --in goes with a FIELD");
    if (!put && !value_.empty() && (action_ == "get" || type_ != "set"))
      return absl::InvalidArgumentError("only map put, and map rm --type set, take a VALUE");
    if (!put && write_.ttl.count() > 0)
      return absl::InvalidArgumentError("--ttl goes with map put only");
    if (put && type_ == "flag") value_ = absl::AsciiStrToLower(value_);
    if (put && type_ == "flag" && value_ != "true" && value_ != "false")
      return absl::InvalidArgumentError("a flag is put to true or false");
    if (put && type_ == "counter" && !absl::SimpleAtoi(value_, &amount_))
      return absl::InvalidArgumentError(
          absl::StrCat("VALUE: \"", value_, "\" is not a 64-bit integer to add"));
    return absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    Leaves leaves(key_, options, client, console);
    std::vector<std::string> path = inside_;
    if (!field_.empty()) path.push_back(field_);
    if (action_ == "get") return print(options, path, leaves, console);
    if (action_ == "rm" && value_.empty()) return leaves.remove_all(path, write_);
    return leaves.change({{.path = path, .policy = type_, .element = type_ == "set" ? value_ : ""}},
                         change(), write_);
  }

 private:
  client::LeafChange change() const {
    using Kind = client::LeafChange::Kind;
    if (type_ == "set") return {.kind = action_ == "put" ? Kind::kPresent : Kind::kAbsent};
    if (type_ == "flag") return {.kind = value_ == "true" ? Kind::kPresent : Kind::kAbsent};
    if (type_ == "counter") return {.kind = Kind::kAdd, .amount = amount_};
    return {.kind = Kind::kPut, .value = value_};
  }

  ExitCode print(const Options& options, const std::vector<std::string>& path, Leaves& leaves,
                 Console& console) const {
    std::vector<client::LeafEntry> found;
    if (const ExitCode code = leaves.read(path, found); code != kOk) return code;
    const bool is_one =
        found.size() == 1 && found[0].leaf.path == path && found[0].leaf.element.empty();
    if (options.output == OutputFormat::kJson) {
      Json json;
      add_bytes(json, "key", key_, options.base64);
      json["leaves"] = Json::array();
      for (const client::LeafEntry& entry : found) {
        Json one = leaf_json(entry.leaf, options.base64);
        if (entry.leaf.element.empty()) add_bytes(one, "value", entry.value, options.base64);
        json["leaves"].push_back(std::move(one));
      }
      console.out << to_line(json);
    } else if (is_one && !field_.empty()) {
      print_exactly(found[0].value, console);
    } else {
      for (const client::LeafEntry& entry : found) {
        console.out << leaf_line(entry.leaf, options.base64);
        if (entry.leaf.element.empty()) console.out << "\t" << shown(entry.value, options.base64);
        console.out << "\n";
      }
    }
    if (found.empty() && options.output != OutputFormat::kJson) console.err << "kv: not found\n";
    return finish_output(found.empty() ? kNotFound : kOk, options.output, console);
  }

  std::string action_;
  std::string key_;
  std::string field_;
  std::string value_;
  std::vector<std::string> inside_;
  std::string type_ = "register";
  std::int64_t amount_ = 0;
  WriteFlags write_;
  Flag request_id_given_;
};

}  // namespace

CommandEntry map_command() {
  constexpr const char* kHelp = R"help(
A map is a key of a bucket of policy map. --type says what a field holds: a
register (the latest value), a counter (put adds VALUE to it), a flag (true or
false) or a set (put adds the element VALUE, rm removes it). --in names the maps
that hold the field, for maps in maps. Changes of different fields never
conflict. If one client puts a field while another removes it, the field stays.
Counters never expire, so a bucket with a TTL rejects them, unless it was
created with --lasting-counters.

get FIELD prints a register's value, a counter's number or "true" as it is. If
there is more, or without FIELD, it prints a line for each: the path, then the
value or element, with tabs between them. With -o json: key, leaves (path,
policy, value or element). Exit code 1: there is nothing. rm removes everything
that it finds at FIELD and below.

Examples
  kv bucket create profiles --policy map
  kv --bucket profiles map put ada email ada@example.org
  kv --bucket profiles map put ada logins 1 --type counter
  kv --bucket profiles map put ada city London --in address
  kv --bucket profiles map get ada -o json
)help";
  return {"map", "Write, read and remove the fields of a map", kHelp, make_command<Map>};
}

}  // namespace kv::cli
