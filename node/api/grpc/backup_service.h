// The Backups service. Thread-safe.
#pragma once

#include "kv/v1/backup.grpc.pb.h"
#include "node/api/grpc/queue/grpc_service.h"
#include "node/service/admission/admission.h"
#include "node/service/cluster/last_backup.h"

namespace kv {

class BackupService final : public GrpcService {
 public:
  // Both outlive it.
  BackupService(const Admission& admission, const LastBackup& last_backup)
      : admission_(admission), last_backup_(last_backup) {}

  grpc::Service& generated() override { return generated_; }
  void serve(ServerQueue& queue) override;

 private:
  using Generated = v1::Backups::AsyncService;

  const Admission& admission_;
  const LastBackup& last_backup_;
  Generated generated_;
};

}  // namespace kv
