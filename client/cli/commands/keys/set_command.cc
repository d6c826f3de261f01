#include <algorithm>

#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/keys/leaves.h"

namespace kv::cli {
namespace {

class Set : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags
        .choice("ACTION", action_, names({"add", "rm", "ls", "has", "size"}), "What to do",
                "kv set is for sets. To store a value: kv put KEY VALUE")
        .required();
    flags.key(key_);
    flags.list("ELEM", elements_, "1 byte to 4 KiB each; rm without any removes all");
    request_id_given_ = flags.request_id(write_.request_id);
    flags.duration("--ttl", write_.ttl, "Its TTL [the bucket's]");
    flags.durability(write_.durability, "What the write survives: the process, or power loss [os]");
    flags.base64("Key and elements are given and printed as base64");
  }

  absl::Status check(const Options&) override {
    if (request_id_given_.given() && action_ != "add" && action_ != "rm")
      return absl::InvalidArgumentError("--request-id is for writes; a read needs none");
    if (action_ == "add" && elements_.empty())
      return absl::InvalidArgumentError("set add takes at least one ELEM");
    if (std::find(elements_.begin(), elements_.end(), "") != elements_.end())
      return absl::InvalidArgumentError(
          "an element of a set cannot be empty; it has 1 byte to 4 KiB");
    if ((action_ == "ls" || action_ == "size") && !elements_.empty())
      return absl::InvalidArgumentError("set " + action_ + " takes no ELEM");
    if (action_ == "has" && elements_.size() != 1)
      return absl::InvalidArgumentError("set has takes one ELEM");
    if (action_ != "add" && write_.ttl.count() > 0)
      return absl::InvalidArgumentError("--ttl goes with set add only");
    return absl::OkStatus();
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    if (action_ == "has") return has(options, client, console);
    if (action_ == "size") return size(options, client, console);
    Leaves leaves(key_, options, client, console);
    if (action_ == "ls") return list(options, leaves, console);
    if (elements_.empty()) return leaves.remove_all({}, write_);
    std::vector<client::Leaf> changed;
    changed.reserve(elements_.size());
    for (const std::string& element : elements_) changed.push_back({.element = element});
    using Kind = client::LeafChange::Kind;
    return leaves.change(changed, {.kind = action_ == "add" ? Kind::kPresent : Kind::kAbsent},
                         write_);
  }

 private:
  ExitCode has(const Options& options, client::Client& client, Console& console) const {
    const auto present = client.has(key_, {.element = elements_.front()}, read_options(options));
    if (!present.ok()) return report(present.failure(), false, options.output, console);
    if (options.output == OutputFormat::kJson) {
      Json json;
      add_bytes(json, "key", key_, options.base64);
      add_bytes(json, "element", elements_.front(), options.base64);
      json["present"] = *present;
      console.out << to_line(json);
    } else {
      console.out << (*present ? "true\n" : "false\n");
    }
    return finish_output(*present ? kOk : kNotFound, options.output, console);
  }

  ExitCode size(const Options& options, client::Client& client, Console& console) const {
    const auto count = client.size(key_, {}, read_options(options));
    if (!count.ok()) return report(count.failure(), false, options.output, console);
    if (options.output == OutputFormat::kJson) {
      Json json;
      add_bytes(json, "key", key_, options.base64);
      json["size"] = *count;
      console.out << to_line(json);
    } else {
      console.out << *count << "\n";
    }
    return finish_output(kOk, options.output, console);
  }

  ExitCode list(const Options& options, Leaves& leaves, Console& console) const {
    std::vector<client::LeafEntry> found;
    if (const ExitCode code = leaves.read({}, found); code != kOk) return code;
    std::vector<std::string> elements;
    elements.reserve(found.size());
    for (client::LeafEntry& entry : found) elements.push_back(std::move(entry.leaf.element));
    if (options.output == OutputFormat::kJson) {
      Json json;
      add_bytes(json, "key", key_, options.base64);
      add_bytes_list(json, "elements", elements, options.base64);
      console.out << to_line(json);
    } else {
      for (const std::string& element : elements)
        console.out << shown(element, options.base64) << "\n";
    }
    return finish_output(elements.empty() ? kNotFound : kOk, options.output, console);
  }

  std::string action_;
  std::string key_;
  std::vector<std::string> elements_;
  WriteFlags write_;
  Flag request_id_given_;
};

}  // namespace

CommandEntry set_command() {
  constexpr const char* kHelp = R"help(
A set is a key of a bucket of policy set. Elements are added and removed one by
one, and each gets its own result. Adding an element costs the same whatever the
size of the set. If one client removes an element while another adds it, the
element stays, because the one that removed it had not seen the addition.

ls prints an element a line, with \t \n \r \\ and \xNN for bytes that would
break one; with -o json: key, elements. Exit code 1: the set is empty. rm
without ELEM removes all elements that it finds, and names each. For a large set,
kv del KEY is faster.

has prints true, or false with exit code 1; with -o json: key, element, present.
size prints the number of elements, 0 for an empty set; with -o json: key, size.
The node counts them, in time linear in their number.

Examples
  kv bucket create carts --policy set
  kv --bucket carts set add ada apples pears
  kv --bucket carts set rm ada pears
  kv --bucket carts set ls ada
  kv --bucket carts set has ada apples
  kv --bucket carts set size ada
)help";
  return {"set", "Change, look up and count the elements of a set", kHelp, make_command<Set>};
}

}  // namespace kv::cli
