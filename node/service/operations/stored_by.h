// What a put or an update stores in a bucket: its value and when that expires, or why the bucket's
// policy rejects it. The caller adds the key and the rest. Thread-safe.
#pragma once

#include "kv/v1/kv.pb.h"
#include "node/messages/message.h"
#include "node/storage/keys.h"

namespace kv {

// Takes the value out of the request.
absl::StatusOr<KeyWrite> stored_by(v1::PutRequest& request, const storage::Bucket& bucket);
absl::StatusOr<KeyWrite> stored_by(const v1::UpdateRequest& request, const storage::Bucket& bucket);

}  // namespace kv
