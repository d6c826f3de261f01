#include <algorithm>
#include <memory>
#include <set>
#include "absl/strings/str_cat.h"
#include "node/api/http/rest/handlers.h"
#include "node/base/limits.h"
#include "node/causality/session_codec.h"
#include "node/coordinator/validate.h"
#include "node/service/operations/stored_by.h"

namespace kv::rest {
namespace {

template <typename Request>
Request request_for_path(Call& call) {
  auto request = call.request_for_key<Request>();
  for (const std::string& field : call.in.key_parts("path")) request.add_path(field);
  return request;
}

void get_page(const CallPtr& call, const char* policy_name, const char* list,
              Json (*entry_json)(const v1::LeavesResponse::Entry&)) {
  auto leaves = request_for_path<v1::LeavesRequest>(*call);
  leaves.set_after(call->in.opaque("cursor", call->in.text("cursor")));
  leaves.set_limit(call->in.limit());
  const auto start = [](const v1::LeavesRequest& request, const auto& admitted) {
    admitted.operations.leaves(request, admitted.deadline, admitted.done, admitted.bill);
  };
  const auto answer = [=](const v1::LeavesResponse& page) {
    Json json = {{list, Json::array()}};
    for (const auto& entry : page.entries()) json[list].push_back(entry_json(entry));
    if (!page.next().empty()) json["cursor"] = base64url(page.next());
    call->respond(json_answer(json), page.session());
  };
  ask<v1::LeavesResponse>(call, std::move(leaves), in_bucket_of({policy_name}, start), answer);
}

void get_element(const CallPtr& call) {
  if (call->in.has("limit") || call->in.has("cursor"))
    call->in.reject("a read of one element has no pages: leave out limit and cursor");
  const std::string element = call->in.key_part("element");
  auto get = call->request_for_key<v1::GetRequest>();
  get.mutable_leaf()->set_element(element);
  const auto start = [](const v1::GetRequest& request, const auto& admitted) {
    admitted.operations.get(request, admitted.deadline, admitted.done, admitted.bill);
  };
  const auto answer = [call, element](const v1::GetResponse& read) {
    Json json = {{"elements", Json::array()}};
    if (!read.values().empty()) json["elements"].push_back(bytes_json(element));
    call->respond(json_answer(json), read.session());
  };
  ask<v1::GetResponse>(call, std::move(get), in_bucket_of({"set"}, start), answer);
}

// Updates of one set or map; at least one.
struct LeafUpdates {
  std::string policy;
  v1::BatchRequest batch{};

  const v1::UpdateRequest& first() const { return batch.operations(0).update(); }
};

// For Admission::run().
AdmissionRule rule_for(const LeafUpdates& updates) {
  AdmissionRule rule = kv::rule_for(updates.first());
  rule.metered_as = RequestKind::kBatch;
  rule.permission.requests = static_cast<std::uint32_t>(updates.batch.operations_size());
  return rule;
}

v1::Failure check_bucket(const storage::Bucket& bucket, const LeafUpdates& updates) {
  if (v1::Failure other = check_policy(bucket, {updates.policy}); other.code() != 0) return other;
  int number = 0;
  for (const auto& operation : updates.batch.operations()) {
    ++number;
    if (bucket.rejects_counters && operation.update().has_add())
      return not_applied(absl::InvalidArgumentError(
          absl::StrCat("bucket ", shown(bucket.name),
                       " has a TTL, and a counter field would never expire: use a bucket without a "
                       "TTL, or with lasting_counters")));
    if (const absl::Status valid = stored_by(operation.update(), bucket).status(); !valid.ok())
      return not_applied(
          absl::Status(valid.code(), absl::StrCat("change ", number, ": ", valid.message())));
  }
  return {};
}

void start_updates(LeafUpdates& updates, const Admitted<v1::BatchResponse>& admitted) {
  admitted.operations.buckets().find(
      updates.first().bucket(), admitted.deadline,
      [&updates, admitted](const storage::Bucket& bucket, const v1::Failure& unknown) {
        const v1::Failure failure = unknown.code() != 0 ? unknown : check_bucket(bucket, updates);
        if (failure.code() != 0) return admitted.done({}, failure);
        admitted.operations.batch(updates.batch, admitted.deadline, admitted.done);
      });
}

// Each write of a batch extends its own copy of the client's session. The result covers all of
// them, and is empty if no write returned a session.
std::string joined_session(const v1::BatchResponse& response) {
  Session all;
  for (const auto& result : response.results()) {
    const auto one = decode_session(result.has_failure() ? result.failure().session()
                                                         : result.write().session());
    if (!one.ok()) continue;
    all.hlc = std::max(all.hlc, one->hlc);
    for (const auto& [partition, dots] : one->needs) all.needs[partition].join(dots);
  }
  return all == Session{} ? "" : encode_session(all);
}

void write_all(const CallPtr& call, LeafUpdates updates) {
  if (!call->is_valid()) return;
  const auto conclude = [call](const v1::BatchResponse& response) {
    v1::WriteResponse all;
    v1::Failure failure;
    for (const auto& result : response.results()) {
      call->has_written |=
          response.results_size() > 1 && result.failure().outcome() != v1::Failure::NOT_APPLIED;
      if (result.has_failure()) failure = result.failure();
      if (all.acks() == 0 || result.write().acks() < all.acks()) all = result.write();
    }
    // No request takes the token of a leaf.
    all.clear_token();
    failure.clear_token();
    all.set_session(joined_session(response));
    failure.set_session(all.session());
    failure.code() == 0 ? call->respond(write_answer(all), all.session()) : call->fail(failure);
  };
  ask<v1::BatchResponse>(call, std::move(updates), &start_updates, conclude);
}

// The changes of one POST. They are not atomic, so all are checked before the first is applied.
class Changes {
 public:
  Changes(CallPtr call, PolicyKind kind)
      : call_(std::move(call)),
        bucket_{kind, call_->in.bucket()},
        common_(call_->request_for_key<v1::UpdateRequest>()) {}

  void add(v1::UpdateRequest change) {
    if (!call_->in.status().ok()) return;
    change.MergeFrom(common_);
    bytes_ += change.ByteSizeLong();
    if (const absl::Status valid = check(change); !valid.ok())
      return call_->in.reject(
          absl::StrCat("change ", batch_.operations_size() + 1, ": ", valid.message()));
    *batch_.add_operations()->mutable_update() = std::move(change);
  }

  void write() {
    if (batch_.operations().empty()) call_->in.reject("the body must name at least one change");
    write_all(call_, {std::string(policy(bucket_.policy).name()), std::move(batch_)});
  }

 private:
  absl::Status check(const v1::UpdateRequest& change) {
    const auto leaf = to_leaf(change.leaf());
    const auto key = leaf.ok() ? checked_leaf(bucket_, change.key(), *leaf) : leaf.status();
    if (!key.ok()) return key.status();
    if (!leaves_.insert(*key).second)
      return absl::InvalidArgumentError("a request may change each field or element only once");
    if (leaves_.size() > 1 && bytes_ > kMaxBatchBytes)
      return absl::InvalidArgumentError(absl::StrCat("the changes have more than ", kMaxBatchBytes,
                                                     " bytes together: send fewer"));
    return absl::OkStatus();
  }

  const CallPtr call_;
  const storage::Bucket bucket_;
  const v1::UpdateRequest common_;
  v1::BatchRequest batch_;
  std::set<std::string> leaves_;
  std::size_t bytes_ = 0;
};

v1::UpdateRequest map_change(Input& in, const Json& json) {
  v1::UpdateRequest change;
  if (!in.is_object("a change", json,
                    {"path", "put", "add", "flag", "add_element", "remove_element", "remove"}))
    return change;
  if (json.size() != 2 || !json.contains("path"))
    in.reject(
        "a change must have a path, and one of put, add, flag, add_element, remove_element and "
        "remove");
  v1::Leaf& leaf = *change.mutable_leaf();
  for (auto each = json.begin(); each != json.end(); ++each) {
    const std::string& name = each.key();
    if (name == "path") {
      for (const Json& field : in.array(name, *each))
        leaf.add_path(in.bytes("a field of path", field));
    } else if (name == "put") {
      leaf.set_policy("register");
      change.set_put(in.bytes(name, *each));
    } else if (name == "add") {
      leaf.set_policy("counter");
      change.set_add(in.integer(name, *each));
    } else if (name == "flag") {
      leaf.set_policy("flag");
      change.set_present(in.boolean(name, *each));
    } else if (name == "remove") {
      if (!each->is_string() ||
          !is_among({"register", "counter", "flag"}, each->get<std::string>()))
        in.reject("remove must be the type of the field: register, counter or flag");
      leaf.set_policy(in.string(name, *each));
      change.set_remove(true);
    } else {
      leaf.set_policy("set");
      leaf.set_element(in.bytes(name, *each));
      change.set_present(name == "add_element");
    }
  }
  return change;
}

// Counts or deletes the leaves of a set or map: follows the operation's cursor until the end or the
// deadline. Each step is admitted by itself.
template <typename Request, typename Response>
class LeafSteps : public std::enable_shared_from_this<LeafSteps<Request, Response>> {
 public:
  LeafSteps(CallPtr call, Names policies)
      : call_(std::move(call)), policies_(std::move(policies)) {}

  void take_step() {
    if (!cursor_.empty() && call_->time_left_us() == 0)
      return call_->fail(not_applied(absl::DeadlineExceededError(
          kDeletes ? "the time ended before all was removed: send the request again"
                   : "the time ended before all was counted: raise timeout_ms")));
    auto step = request_for_path<Request>(*call_);
    step.set_cursor(cursor_);
    ask<Response>(call_, std::move(step), in_bucket_of(policies_, &LeafSteps::start),
                  std::bind_front(&LeafSteps::finish_step, this->shared_from_this()),
                  std::bind_front(&LeafSteps::retry_or_fail, this->shared_from_this()));
  }

 private:
  static constexpr bool kDeletes = std::is_same_v<Request, v1::DeleteLeavesRequest>;
  static constexpr std::int64_t kMaxPauseMs = 1000;  // A node that stops waits for its timers.

  static void start(const Request& request, const Admitted<Response>& admitted) {
    if constexpr (kDeletes)
      admitted.operations.delete_leaves(request, admitted.deadline, admitted.done, admitted.bill);
    else
      admitted.operations.count_leaves(request, admitted.deadline, admitted.done, admitted.bill);
  }

  void finish_step(const Response& response) {
    if constexpr (kDeletes) call_->has_written |= response.has_last();
    call_->advance_session(response.session());
    count_ += response.count();
    cursor_ = response.cursor();
    if (cursor_.empty())
      return call_->respond(kDeletes ? json_answer({{"outcome", "applied"}, {"removed", count_}})
                                     : json_answer({{"size", count_}}));
    take_step();
  }

  // Later steps wait for the user's rate limit, because a new request would begin again.
  void retry_or_fail(const v1::Failure& failure) {
    const auto pause_ms = static_cast<std::int64_t>(failure.retry_after_ms());
    if (cursor_.empty() || pause_ms == 0 || failure.outcome() != v1::Failure::NOT_APPLIED ||
        pause_ms * 1000 >= call_->time_left_us() || call_->exchange->is_client_gone())
      return call_->fail(failure);
    call_->exchange->after(std::min(pause_ms, kMaxPauseMs),
                           [me = this->shared_from_this()] { me->take_step(); });
  }

  const CallPtr call_;
  const Names policies_;
  std::string cursor_;
  std::uint64_t count_ = 0;
};

using LeafCount = LeafSteps<v1::CountLeavesRequest, v1::CountLeavesResponse>;
using LeafRemoval = LeafSteps<v1::DeleteLeavesRequest, v1::DeleteLeavesResponse>;

}  // namespace

void get_set(const CallPtr& call) {
  if (call->in.has("element")) return get_element(call);
  get_page(call, "set", "elements", [](const v1::LeavesResponse::Entry& entry) {
    return bytes_json(entry.leaf().element());
  });
}

void get_map(const CallPtr& call) {
  get_page(call, "map", "fields", [](const v1::LeavesResponse::Entry& entry) {
    Json field;
    add_leaf(entry.leaf(), field);
    if (entry.leaf().element().empty()) field["value"] = bytes_json(entry.value());
    return field;
  });
}

void post_set(const CallPtr& call) {
  Changes changes(call, PolicyKind::kSet);
  Json body = call->in.body({"add", "remove"});
  for (const std::string list : {"add", "remove"})
    for (const Json& element : call->in.array(list, body[list])) {
      v1::UpdateRequest change;
      change.mutable_leaf()->set_element(call->in.bytes("an element", element));
      change.set_present(list == "add");
      changes.add(std::move(change));
    }
  changes.write();
}

void post_map(const CallPtr& call) {
  Changes changes(call, PolicyKind::kMap);
  Json body = call->in.body({"changes"});
  for (const Json& change : call->in.array("changes", body["changes"]))
    changes.add(map_change(call->in, change));
  changes.write();
}

void delete_set(const CallPtr& call) {
  std::make_shared<LeafRemoval>(call, Names{"set"})->take_step();
}

void delete_map(const CallPtr& call) {
  std::make_shared<LeafRemoval>(call, Names{"map"})->take_step();
}

void get_size(const CallPtr& call) {
  std::make_shared<LeafCount>(call, Names{"set", "map"})->take_step();
}

}  // namespace kv::rest
