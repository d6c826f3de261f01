// Shows encoded protobuf messages as text, for traces.
//
// The peer protocol is compiled without descriptors, so this class takes the names of fields from the
// .proto files. It understands only their usual layout, with one declaration on a line.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace kv::sim {

class WireText {
 public:
  // Learns the messages of a .proto file. Fields that no file declares are shown by their numbers.
  void read_schema(const std::string& file);

  // Returns the fields of a message of that type on one line. Long strings are cut short.
  std::string to_text(const std::string& type, std::string_view bytes) const;

 private:
  struct Field {
    std::string type;
    std::string name;
  };

  std::string nested_text(const std::string& type, const std::string& bytes) const;

  std::map<std::string, std::map<std::uint32_t, Field>> messages_;  // By name, then by number.
};

// Returns the start of `bytes`, with a dot in place of each byte that cannot be printed.
std::string printable(std::string_view bytes);

}  // namespace kv::sim
