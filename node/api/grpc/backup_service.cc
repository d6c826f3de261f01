#include "node/api/grpc/backup_service.h"

#include "node/api/grpc/calls.h"

namespace kv {

void BackupService::serve(ServerQueue& queue) {
  const AdmittedMethods methods(queue, generated_, admission_);
  methods.serve(&Generated::RequestRecordBackup, [this](const auto& call) {
    last_backup_.record(call.deadline,
                        [done = call.done](const v1::Failure& failure) { done({}, failure); });
  });
}

}  // namespace kv
