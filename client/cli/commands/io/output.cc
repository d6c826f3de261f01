#include "client/cli/commands/io/output.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>

#include "client/cli/records/tsv.h"
#include "client/cli/text/utf8.h"
#include "kv/codec.h"

namespace kv::cli {
namespace {

// "reads.hedges" becomes {"reads": {"hedges": ...}}.
void add_numbers(Json& json, const std::vector<client::NodeReport::Number>& numbers) {
  for (const client::NodeReport::Number& number : numbers) {
    const std::size_t dot = number.name.find('.');
    if (dot == std::string::npos)
      json[number.name] = number.value;
    else
      json[number.name.substr(0, dot)][number.name.substr(dot + 1)] = number.value;
  }
}

Json node_json(const client::NodeStatus& node) {
  Json json = {{"id", node.id}, {"address", node.address}};
  if (!node.report.has_value()) {
    json["state"] = "unreachable";
    json["error"] = node.failure;
    return json;
  }
  const client::NodeReport& report = *node.report;
  json["state"] = report.skewed ? "skewed" : "alive";
  json["cluster"] = report.cluster;
  json["version"] = report.version;
  json["commit"] = report.commit;
  add_numbers(json, report.numbers);
  json["login_required"] = report.login_required;
  json["users_unknown"] = report.users_unknown;
  json["tls"] = !report.tls_required.empty();
  json["tls_required"] = report.tls_required;
  for (const client::NodeReport::Connections& open : report.connections)
    json["connections"][open.port] = {{"plain", open.plain}, {"tls", open.tls}};
  json["peers"] = Json::array();
  for (const client::NodeReport::Peer& peer : report.peers) {
    Json& added =
        json["peers"].emplace_back(Json{{"id", peer.id}, {"alive", peer.alive}, {"tls", peer.tls}});
    add_numbers(added, peer.numbers);
  }
  return json;
}

}  // namespace

std::string to_line(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

std::string remark_line(const std::string& what, OutputFormat output) {
  return output == OutputFormat::kJson ? to_line({{"warning", what}})
                                       : absl::StrCat("kv: ", what, "\n");
}

void add_bytes(Json& json, const std::string& name, const std::string& bytes, bool base64) {
  if (base64 || !is_utf8(bytes)) {
    json[name + "_base64"] = client::encode_base64(bytes);
  } else {
    json[name] = bytes;
  }
}

void add_bytes_list(Json& json, const std::string& name, const std::vector<std::string>& list,
                    bool base64) {
  const bool text = !base64 && std::all_of(list.begin(), list.end(),
                                           [](const std::string& s) { return is_utf8(s); });
  Json& added = json[text ? name : name + "_base64"] = Json::array();
  for (const std::string& bytes : list)
    added.push_back(text ? bytes : client::encode_base64(bytes));
}

Json write_json(const std::string& key, const client::WriteResult& result, bool base64) {
  Json json;
  add_bytes(json, "key", key, base64);
  json["dot"] = client::format_dot(result.dot);
  json["token"] = client::encode_token(result.token);
  json["acks"] = result.acks;
  json["coordinator"] = result.coordinator;
  // As text: many readers of JSON would round it.
  if (result.fence != 0) json["fence"] = absl::StrCat(result.fence);
  return json;
}

std::string write_line(const client::WriteResult& result) {
  return absl::StrCat("ok dot=", client::format_dot(result.dot), " acks=", result.acks,
                      result.fence == 0 ? "" : absl::StrCat(" fence=", result.fence), "\n");
}

Table write_table() { return Table({"KEY", "DOT", "ACKS", "COORDINATOR"}); }

std::vector<std::string> write_row(const std::string& key, const client::WriteResult& result,
                                   bool base64) {
  return {shown(key, base64), client::format_dot(result.dot), absl::StrCat(result.acks),
          result.coordinator};
}

Json get_json(const std::string& key, const client::GetResult& result, bool base64) {
  Json json;
  add_bytes(json, "key", key, base64);
  add_bytes_list(json, "values", result.values, base64);
  json["token"] = client::encode_token(result.token);
  json["replicas"] = result.replicas;
  json["agreed"] = result.agreed;
  if (result.fence != 0) json["fence"] = absl::StrCat(result.fence);
  return json;
}

Json scan_json(const client::ScanEntry& entry, bool base64) {
  Json json;
  add_bytes(json, "key", entry.key, base64);
  if (entry.leaf.has_value()) json.update(leaf_json(*entry.leaf, base64));
  if (entry.leaf.has_value() && !entry.leaf->element.empty()) return json;
  if (entry.values.size() == 1) {
    add_bytes(json, "value", entry.values.front(), base64);
  } else {
    add_bytes_list(json, "values", entry.values, base64);
  }
  return json;
}

Json leaf_json(const client::Leaf& leaf, bool base64) {
  Json json;
  if (!leaf.path.empty()) add_bytes_list(json, "path", leaf.path, base64);
  if (!leaf.policy.empty()) json["policy"] = leaf.policy;
  if (!leaf.element.empty()) add_bytes(json, "element", leaf.element, base64);
  return json;
}

std::string leaf_line(const client::Leaf& leaf, bool base64) {
  std::string line;
  const auto add = [&](const std::string& part) {
    absl::StrAppend(&line, line.empty() ? "" : "\t", shown(part, base64));
  };
  for (const std::string& field : leaf.path) add(field);
  if (!leaf.element.empty()) add(leaf.element);
  return line;
}

Json watch_json(const client::WatchUpdate& update, bool base64) {
  Json json = Json::object();
  if (update.event.has_value()) {
    const client::WatchEvent& event = *update.event;
    add_bytes(json, "key", event.key, base64);
    if (event.leaf.has_value()) json.update(leaf_json(*event.leaf, base64));
    json["dots"] = Json::array();
    for (const client::Dot& dot : event.dots) json["dots"].push_back(client::format_dot(dot));
    std::vector<std::string> values;
    values.reserve(event.shown.size());
    for (const auto& version : event.shown) values.push_back(version.value);
    add_bytes_list(json, "values", values, base64);
    json["deleted"] = event.shown.empty();
    Json expires = Json::array();
    for (const auto& version : event.shown)
      if (version.expires_ms > 0) expires.push_back(version.expires_ms);
    if (!expires.empty()) json["expires_ms"] = std::move(expires);
  }
  json["token"] = client::encode_token(update.token);
  return json;
}

Json status_json(const std::vector<client::NodeStatus>& nodes) {
  Json list = Json::array();
  for (const client::NodeStatus& node : nodes) list.push_back(node_json(node));
  return {{"nodes", list}};
}

Json failure_json(const client::Failure& failure, bool is_write) {
  Json json = {{"error", failure.message}, {"code", absl::StatusCodeToString(failure.code)}};
  if (is_write)
    json["outcome"] = failure.outcome == client::Outcome::kUnknown ? "unknown" : "not_applied";
  if (failure.retry_after.count() > 0) json["retry_after_ms"] = failure.retry_after.count();
  if (failure.dot.has_value()) {
    json["dot"] = client::format_dot(*failure.dot);
    json["token"] = client::encode_token(failure.token);
  }
  return json;
}

std::string joined(const std::vector<std::string>& list) { return absl::StrJoin(list, ", "); }

std::string shown(const std::string& bytes, bool base64) {
  return base64 ? client::encode_base64(bytes) : escape(bytes);
}

void print_exactly(const std::string& bytes, Console& console) {
  console.out << bytes;
  if (console.out_is_terminal) console.out << "\n";
}

std::string failure_text(const client::Failure& failure) {
  const bool unknown = failure.outcome == client::Outcome::kUnknown;
  const std::string dot =
      failure.dot.has_value() ? absl::StrCat(" (dot ", client::format_dot(*failure.dot), ")") : "";
  return absl::StrCat(unknown ? "outcome unknown" : "rejected", dot, ": ", failure.message);
}

ExitCode print_write(const Options& options, const std::string& key,
                     const client::Result<client::WriteResult>& result, Console& console) {
  if (!result.ok()) return report(result.failure(), true, options.output, console);
  switch (options.output) {
    case OutputFormat::kRaw:
      console.err << write_line(*result);
      break;
    case OutputFormat::kJson:
      console.out << to_line(write_json(key, *result, options.base64));
      break;
    case OutputFormat::kTable: {
      Table table = result->fence == 0 ? write_table()
                                       : Table({"KEY", "DOT", "ACKS", "COORDINATOR", "FENCE"});
      std::vector<std::string> row = write_row(key, *result, options.base64);
      if (result->fence != 0) row.push_back(absl::StrCat(result->fence));
      table.add(std::move(row));
      console.out << table.take();
      break;
    }
  }
  return finish_output(kOk, options.output, console);
}

ExitCode print_absent(const Options& options, const std::string& key, ExitCode code,
                      Console& console) {
  if (options.output == OutputFormat::kJson) {
    Json json;
    add_bytes(json, "key", key, options.base64);
    json["absent"] = true;
    console.out << to_line(json);
  } else {
    console.err << "kv: " << shown(key, options.base64) << " has no value; nothing was changed\n";
  }
  return finish_output(code, options.output, console);
}

ExitCode report(const client::Failure& failure, bool is_write, OutputFormat output,
                Console& console) {
  if (output == OutputFormat::kJson) {
    console.err << to_line(failure_json(failure, is_write));
  } else {
    const bool unknown = failure.outcome == client::Outcome::kUnknown;
    console.err << "kv: " << (unknown ? "outcome unknown: " : "") << failure.message << "\n";
    if (failure.dot.has_value()) console.err << "dot " << client::format_dot(*failure.dot) << "\n";
  }
  return exit_code_of(failure);
}

ExitCode report_usage(const absl::Status& status, OutputFormat output, Console& console) {
  const client::Failure failure{.code = status.code(), .message = std::string(status.message())};
  report(failure, false, output, console);
  return kUsage;
}

ExitCode finish_output(ExitCode code, OutputFormat output, Console& console) {
  console.out.flush();
  if (console.out.good()) return code;
  return report_usage(absl::DataLossError("standard output could not be written"), output, console);
}

}  // namespace kv::cli
