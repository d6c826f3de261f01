#include "node/api/resp/transactions/client_transaction.h"

#include <utility>

#include "node/api/resp/database/selected_database.h"

namespace kv {

int ClientTransaction::follow_select(const redis::Args& args, int selected) {
  database_ = database_after(args, contents_.queued.empty() ? selected : database_);
  return database_;
}

void ClientTransaction::enqueue(const redis::Args& args) {
  contents_.queued.push_back(args);
  queued_bytes_ += sizeof(redis::Args);
  for (const std::string& arg : args) queued_bytes_ += sizeof(std::string) + arg.size();
  charge_memory();
}

void ClientTransaction::watch(WatchedKey watched) {
  watched_bytes_ += sizeof(WatchedKey) + watched.key.size() + watched.digest.size();
  contents_.watched.push_back(std::move(watched));
  charge_memory();
}

void ClientTransaction::unwatch_all() {
  contents_.watched.clear();
  contents_.watched.shrink_to_fit();
  watched_bytes_ = 0;
  charge_memory();
}

ClientTransaction::Contents ClientTransaction::take() {
  is_open_ = false;
  queued_bytes_ = 0;
  watched_bytes_ = 0;
  charge_memory();
  return std::exchange(contents_, {});
}

void ClientTransaction::charge_memory() {
  memory_.set(MemoryKind::kTransactions, queued_bytes_ + watched_bytes_);
}

}  // namespace kv
