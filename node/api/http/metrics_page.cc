#include "node/api/http/metrics_page.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "node/api/http/help_texts.h"

namespace kv {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using Labels = std::vector<std::pair<std::string, std::string>>;

enum class MetricType : std::uint8_t { kCounter, kGauge, kHistogram };

// Without an exponent, and with as few digits as tell it from every other.
std::string shown(double value) {
  std::array<char, 512> digits;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  const auto end = std::to_chars(digits.begin(), digits.end(), value, std::chars_format::fixed).ptr;
  return {digits.begin(), end};
}

// Prometheus' text format.
class Page {
 public:
  // A metric is a family of values, which stand together.
  void begin(const std::string& name, const std::string& help, MetricType type) {
    if (name == family_) return;
    family_ = name;
    const std::array types{"counter", "gauge", "histogram"};
    absl::StrAppend(&text_, "# HELP ", name, " ", help, "\n# TYPE ", name, " ",
                    types.at(static_cast<std::size_t>(type)), "\n");
  }
  // `part`: of a histogram.
  void value(const char* part, const Labels& labels, double value) {
    absl::StrAppend(&text_, family_, part);
    char before = '{';
    for (const auto& [name, label] : labels) {
      absl::StrAppend(&text_, std::string(1, before), name, "=\"",
                      absl::StrReplaceAll(label, {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}}),
                      "\"");
      before = ',';
    }
    absl::StrAppend(&text_, labels.empty() ? " " : "} ", shown(value), "\n");
  }
  void add(const std::string& name, const std::string& help, MetricType type, const Labels& labels,
           double value) {
    begin(name, help, type);
    this->value("", labels, value);
  }
  std::string text() && { return std::move(text_); }

 private:
  std::string family_;
  std::string text_;
};

// Of a field that is a number: an incarnation counts nothing.
std::optional<double> number(const Message& message, const FieldDescriptor& field) {
  const auto& reflection = *message.GetReflection();
  if (field.is_repeated() || field.name() == "incarnation") return std::nullopt;
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_UINT64:
      return static_cast<double>(reflection.GetUInt64(message, &field));
    case FieldDescriptor::CPPTYPE_INT64:
      return static_cast<double>(reflection.GetInt64(message, &field));
    case FieldDescriptor::CPPTYPE_BOOL:
      return reflection.GetBool(message, &field) ? 1 : 0;
    default:
      return std::nullopt;
  }
}

// A message, and the labels of its metrics.
struct Source {
  Labels labels;
  const Message* message;
};

// `prefix`: of the metric's name. Times are in seconds, as everywhere in Prometheus.
void add_field(Page& page, const std::string& prefix, MetricType type, const FieldDescriptor& field,
               const std::vector<Source>& sources) {
  std::string name(field.name());
  double unit = 1;
  if (absl::EndsWith(name, "_ms")) {
    name.replace(name.size() - 2, 2, "seconds");
    unit = 1000;
  }
  if (type == MetricType::kCounter)
    name += "_total";
  else if (absl::EndsWith(name, "_total"))  // only counters end so
    name = "all_" + name.substr(0, name.size() - 6);
  for (const Source& source : sources) {
    const auto value = number(*source.message, field);
    if (!value.has_value()) continue;
    page.begin(prefix + name, help_of(field), type);
    // What is absent is not 0, which might raise an alert.
    if (!field.has_presence() || source.message->GetReflection()->HasField(*source.message, &field))
      page.value("", source.labels, *value / unit);
  }
}

void add_fields(Page& page, const std::string& prefix, MetricType type,
                const google::protobuf::Descriptor& fields, const std::vector<Source>& sources) {
  for (int i = 0; i < fields.field_count(); ++i)
    add_field(page, prefix, type, *fields.field(i), sources);
}

void add_status(Page& page, const v1::StatusResponse& status) {
  Labels info = {
      {"cluster", status.cluster()}, {"node", status.id()}, {"version", status.version()}};
  if (!status.region().empty()) info.emplace_back("local", status.region());
  page.add("dunlin_node_info", "which node this is, and the version of its program",
           MetricType::kGauge, info, 1);
  const auto& fields = *v1::StatusResponse::descriptor();
  for (int i = 0; i < fields.field_count(); ++i) {
    const FieldDescriptor& field = *fields.field(i);
    if (field.cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE) {
      const bool is_total = field.number() == v1::StatusResponse::kCpuMsFieldNumber ||
                            field.number() == v1::StatusResponse::kWriteStallMsFieldNumber ||
                            field.number() == v1::StatusResponse::kReplicasDiscardedFieldNumber ||
                            field.number() == v1::StatusResponse::kStoredIndexResetsFieldNumber ||
                            field.number() == v1::StatusResponse::kRolledBackWritesFieldNumber;
      add_field(page, "dunlin_", is_total ? MetricType::kCounter : MetricType::kGauge, field,
                {{{}, &status}});
    } else if (!field.is_repeated()) {
      add_fields(page, absl::StrCat("dunlin_", field.name(), "_"), MetricType::kCounter,
                 *field.message_type(),
                 {{{}, &status.GetReflection()->GetMessage(status, &field)}});
    }
  }
}

// Those in another region have the label "remote", so that alerts can judge their region instead.
void add_peers(Page& page, const v1::StatusResponse& status) {
  std::map<std::string, std::string> far;
  for (const auto& member : status.members())
    if (!status.region().empty() && member.region() != status.region())
      far[member.id()] = member.region();
  std::vector<Source> peers;
  for (const auto& peer : status.peers()) {
    peers.push_back({{{"peer", peer.id()}}, &peer});
    if (far.contains(peer.id())) peers.back().labels.emplace_back("remote", far[peer.id()]);
  }
  add_fields(page, "dunlin_peer_", MetricType::kGauge, *v1::StatusResponse::Peer::descriptor(),
             peers);
}

// No label is called "region": Prometheus often gives its targets that one.
void add_regions(Page& page, const v1::StatusResponse& status) {
  std::vector<Source> regions;
  for (const auto& region : status.regions())
    regions.push_back({{{"local", status.region()}, {"remote", region.name()}}, &region});
  const auto& fields = *v1::StatusResponse::Region::descriptor();
  for (int i = 0; i < fields.field_count(); ++i) {
    const bool is_total = absl::StartsWith(fields.field(i)->name(), "bytes_");
    add_field(page, "dunlin_region_", is_total ? MetricType::kCounter : MetricType::kGauge,
              *fields.field(i), regions);
  }
}

void add_databases(Page& page, const v1::StatusResponse& status) {
  std::vector<Source> databases;
  for (const auto& database : status.databases())
    databases.push_back({{{"database", database.name()}}, &database});
  const auto& fields = *v1::StatusResponse::Database::descriptor();
  for (int i = 0; i < fields.field_count(); ++i) {
    const bool is_size = absl::EndsWith(fields.field(i)->name(), "_bytes");
    add_field(page, "dunlin_database_", is_size ? MetricType::kGauge : MetricType::kCounter,
              *fields.field(i), databases);
  }
}

// Without their names, the keys of one bucket have the same labels, and the largest stands for all.
void add_full_keys(Page& page, const v1::StatusResponse& status) {
  std::map<Labels, std::uint64_t> siblings;
  for (const auto& full : status.full_keys()) {
    std::uint64_t& most =
        siblings[{{"bucket", full.bucket()}, {"key", absl::CHexEscape(full.key())}}];
    most = std::max(most, full.siblings());
  }
  page.begin("dunlin_full_key_siblings", "siblings of a key that has reached the limit of siblings",
             MetricType::kGauge);
  for (const auto& [labels, count] : siblings) page.value("", labels, static_cast<double>(count));
}

void add_connections(Page& page, const v1::StatusResponse& status) {
  for (const auto& port : status.connections())
    for (const bool is_tls : {false, true})
      page.add("dunlin_connections",
               "connections that are open; between nodes those of both directions",
               MetricType::kGauge, {{"port", port.port()}, {"tls", is_tls ? "true" : "false"}},
               static_cast<double>(is_tls ? port.tls() : port.plain()));
}

// Also of what has not happened yet: a rate needs the number before the first error.
void add_ends(Page& page, const RequestMeter& requests) {
  for (std::size_t kind = 0; kind < kRequestKinds.size(); ++kind)
    for (std::int32_t code = 0; code < RequestMeter::kCodes; ++code)
      page.add("dunlin_requests_total",
               "requests of clients, by how they ended; a scan counts once for each page",
               MetricType::kCounter,
               {{"operation", kRequestKinds[kind]},
                {"code", absl::StatusCodeToString(static_cast<absl::StatusCode>(code))}},
               static_cast<double>(requests.ended(static_cast<RequestKind>(kind), code)));
}

void add_streams(Page& page, const RequestMeter::Streams& streams) {
  page.add("dunlin_shared_streams", "shared streams that gRPC clients have open",
           MetricType::kGauge, Labels(), static_cast<double>(streams.open));
  page.add("dunlin_shared_stream_messages_total",
           "messages with operations that arrived on shared streams", MetricType::kCounter,
           Labels(), static_cast<double>(streams.messages));
  page.add("dunlin_shared_stream_operations_total", "operations that arrived on shared streams",
           MetricType::kCounter, Labels(), static_cast<double>(streams.operations));
}

void add_histogram(Page& page, Labels labels, const RequestMeter::Latencies& latencies) {
  std::uint64_t requests = 0;
  labels.emplace_back("le", "");
  for (std::size_t i = 0; i < latencies.requests.size(); ++i) {
    requests += latencies.requests[i];
    const bool is_last = i == RequestMeter::kBoundsUs.size();
    labels.back().second =
        is_last ? "+Inf" : shown(static_cast<double>(RequestMeter::kBoundsUs.at(i)) / 1e6);
    page.value("_bucket", labels, static_cast<double>(requests));
  }
  labels.pop_back();
  page.value("_sum", labels, static_cast<double>(latencies.sum_us) / 1e6);
  page.value("_count", labels, static_cast<double>(requests));
}

// Of what has been asked for: the others would be most of the page.
void add_latencies(Page& page, const RequestMeter& requests) {
  const std::pair<Level, const char*> levels[] = {{Level::kOne, "one"},
                                                  {Level::kQuorum, "quorum"},
                                                  {Level::kAll, "all"},
                                                  {Level::kLocal, "local"}};
  for (std::size_t kind = 0; kind < kRequestKinds.size(); ++kind) {
    for (const auto& [level, name] : levels) {
      const auto latencies = requests.latencies(static_cast<RequestKind>(kind), level);
      if (std::ranges::all_of(latencies.requests, [](auto count) { return count == 0; })) continue;
      page.begin("dunlin_request_duration_seconds",
                 "from the arrival of a request until its answer is ready", MetricType::kHistogram);
      add_histogram(page, {{"operation", kRequestKinds[kind]}, {"level", name}}, latencies);
    }
  }
}

void add_redis(Page& page, const RedisMetrics& redis) {
  for (const RedisMetrics::Command& command : redis.commands)
    page.add("dunlin_redis_commands_total", "commands of this node's Redis clients",
             MetricType::kCounter, {{"command", command.name}}, static_cast<double>(command.calls));
  for (const RedisMetrics::Command& command : redis.commands)
    page.add("dunlin_redis_command_errors_total", "Redis commands that ended with an error",
             MetricType::kCounter, {{"command", command.name}},
             static_cast<double>(command.errors));
  for (const auto& [code, count] : redis.errors)
    page.add("dunlin_redis_errors_total", "errors of Redis commands, by their first word",
             MetricType::kCounter, {{"code", code}}, static_cast<double>(count));
  for (const RedisMetrics::Command& command : redis.commands) {
    page.begin("dunlin_redis_command_duration_seconds",
               "from the start of a Redis command until its reply is ready; 0 if it may block",
               MetricType::kHistogram);
    add_histogram(page, {{"command", command.name}}, command.latencies);
  }
}

}  // namespace

std::string metrics_page(const v1::StatusResponse& status, const RequestMeter& requests,
                         std::uint64_t memory_limit_bytes, const RedisMetrics& redis,
                         std::int64_t last_backup_ms) {
  Page page;
  add_status(page, status);
  add_peers(page, status);
  add_regions(page, status);
  add_databases(page, status);
  add_full_keys(page, status);
  add_connections(page, status);
  for (const auto& use : status.memory_uses())
    page.add("dunlin_memory_charged_bytes",
             "what is charged to the memory budget; a cache counts with its full size",
             MetricType::kGauge, {{"kind", use.kind()}}, static_cast<double>(use.bytes()));
  for (const auto& task : status.maintenance_tasks())
    page.add("dunlin_maintenance_backlog", "items that a background task has yet to process",
             MetricType::kGauge, {{"task", task.name()}}, static_cast<double>(task.backlog()));
  if (memory_limit_bytes > 0)
    page.add("dunlin_memory_limit_bytes",
             "memory that the process may use: the machine's, or less if a container or a systemd "
             "unit limits it",
             MetricType::kGauge, Labels(), static_cast<double>(memory_limit_bytes));
  page.add("dunlin_last_backup_timestamp_seconds",
           "when kv backup last completed a backup of the cluster, since 1970; 0 if it never has",
           MetricType::kGauge, Labels(), static_cast<double>(last_backup_ms) / 1000);
  add_ends(page, requests);
  add_latencies(page, requests);
  add_streams(page, requests.streams());
  add_redis(page, redis);
  return std::move(page).text();
}

}  // namespace kv
