// The Backups service. Thread-safe.
#pragma once

#include "kv/v1/backup.grpc.pb.h"
#include "node/service/admission/admission.h"
#include "node/service/cluster/last_backup.h"

namespace kv {

class BackupService final : public v1::Backups::CallbackService {
 public:
  // Both outlive it.
  BackupService(const Admission& admission, const LastBackup& last_backup)
      : admission_(admission), last_backup_(last_backup) {}

  grpc::ServerUnaryReactor* RecordBackup(grpc::CallbackServerContext* context,
                                         const v1::RecordBackupRequest* request,
                                         v1::RecordBackupResponse* response) override;

 private:
  const Admission& admission_;
  const LastBackup& last_backup_;
};

}  // namespace kv
