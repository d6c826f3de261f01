#include "node/api/grpc/backup_service.h"

#include "node/api/grpc/calls.h"

namespace kv {

grpc::ServerUnaryReactor* BackupService::RecordBackup(grpc::CallbackServerContext* context,
                                                      const v1::RecordBackupRequest* request,
                                                      v1::RecordBackupResponse* response) {
  return serve(admission_, context, request, response,
               [this](const auth::Caller&, Instant deadline, const auto& done) {
                 last_backup_.record(deadline,
                                     [done](const v1::Failure& failure) { done({}, failure); });
               });
}

}  // namespace kv
