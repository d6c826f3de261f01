kv_library(kv_rocksdb_engine SRCS rocksdb_engine.cc rocksdb_options.cc rocksdb_status.cc machine_memory.cc log_replay.cc change_log.cc compaction_reads.cc boot_file.cc damaged_directory.cc directory_lock.cc disk_reserve.cc format_mark.cc dead_data.cc stall_log.cc table_samples.cc tombstone_trigger.cc entry_tree.cc tree_memtable.cc
           DEPS kv_storage absl::status absl::statusor PRIVATE_DEPS kv_log kv_rocksdb absl::strings)
kv_test(rocksdb_engine_test SRCS boot_file_test.cc change_log_test.cc damaged_directory_test.cc damaged_tables_test.cc dead_data_test.cc disk_reserve_test.cc entry_tree_test.cc machine_memory_test.cc rocksdb_engine_test.cc rocksdb_options_test.cc stall_log_test.cc tombstone_trigger_test.cc ../../storage/engine_contract.h DEPS kv_rocksdb_engine kv_core kv_rocksdb)

# Before it calls a virtual function, the sanitizer opens a pipe to see whether it may read the object. A test leaves no file
# descriptor for that.
if(KV_SANITIZE MATCHES "undefined")
  target_compile_options(kv_rocksdb_engine PRIVATE -fno-sanitize=vptr)
endif()
