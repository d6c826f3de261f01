#include "node/api/http/help_texts.h"

#include <google/protobuf/descriptor.pb.h>

#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "node/base/check.h"

namespace kv {
namespace {

// A FileDescriptorSet with comments, which generated code leaves out (CMakeLists.txt).
constexpr unsigned char kFiles[] = {
#include "admin_proto_with_comments.inc"
};

std::unique_ptr<google::protobuf::DescriptorPool> pool_with_comments() {
  google::protobuf::FileDescriptorSet files;
  KV_CHECK(files.ParseFromArray(kFiles, sizeof kFiles), "written by protoc");
  auto pool = std::make_unique<google::protobuf::DescriptorPool>();
  for (const auto& file : files.file())
    KV_CHECK(pool->BuildFile(file) != nullptr, "those that it imports come first");
  return pool;
}

}  // namespace

std::string help_of(const google::protobuf::FieldDescriptor& field) {
  static const auto pool = pool_with_comments();
  const auto* commented = pool->FindFieldByName(field.full_name());
  google::protobuf::SourceLocation location;
  if (commented == nullptr || !commented->GetSourceLocation(&location)) return "";
  const std::string& text =
      location.trailing_comments.empty() ? location.leading_comments : location.trailing_comments;
  return absl::StrJoin(absl::StrSplit(text, absl::ByAnyChar(" \n"), absl::SkipWhitespace()), " ");
}

}  // namespace kv
