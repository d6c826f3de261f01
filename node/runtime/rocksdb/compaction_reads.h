// Makes RocksDB read the input of a compaction in large pieces.
//
// By default it asks the kernel to read ahead, and then still makes a system call for each block of
// 4 KiB. It fills a buffer of its own only if the file system cannot read ahead, so this wraps the file
// system and reports that it cannot.
#pragma once

#include <rocksdb/options.h>

namespace kv::storage {

// Sets the environment and the size of the pieces. Reads outside compactions stay as they are.
void buffer_compaction_reads(rocksdb::DBOptions& options);

}  // namespace kv::storage
