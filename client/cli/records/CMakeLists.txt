kv_library(kv_cli_records
  SRCS batcher.cc byte_source.cc columns.cc csv.cc gunzip.cc json_document.cc json_lines.cc line_reader.cc record_reader.cc redis_keys.cc
       sheet.cc suspicions.cc table_shape.cc text_source.cc tsv.cc utf16.cc
  DEPS absl::status absl::statusor absl::strings kv_client
  PRIVATE_DEPS absl::str_format kv_cli_text kv_fixed_point nlohmann_json::nlohmann_json ZLIB::ZLIB)

kv_test(cli_records_test SRCS file_kinds_test.cc format_test.cc reader_test.cc redis_keys_test.cc tables_test.cc DEPS kv_cli_records PRIVATE_DEPS ZLIB::ZLIB)

kv_fuzz(jsonl_fuzz SRCS jsonl_fuzz.cc DEPS kv_cli_records)
kv_fuzz(tsv_fuzz SRCS tsv_fuzz.cc DEPS kv_cli_records)
