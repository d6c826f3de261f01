// Files as other programs write them: each is read as what it is, or refused as a whole in words that say what it is.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <zlib.h>

#include "client/cli/records/testing/import.h"

namespace kv::cli::file_kinds_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

std::string gzip(const std::string& text) {
  std::string packed(compressBound(text.size()) + 32, '\0');
  z_stream zip{};
  deflateInit2(&zip, Z_DEFAULT_COMPRESSION, Z_DEFLATED, 16 + MAX_WBITS, 8, Z_DEFAULT_STRATEGY);
  std::string input = text;
  zip.next_in = reinterpret_cast<Bytef*>(input.data());
  zip.avail_in = static_cast<uInt>(input.size());
  zip.next_out = reinterpret_cast<Bytef*>(packed.data());
  zip.avail_out = static_cast<uInt>(packed.size());
  deflate(&zip, Z_FINISH);
  packed.resize(zip.total_out);
  deflateEnd(&zip);
  return packed;
}

std::string utf16(const std::u16string& text, bool big_endian) {
  std::string bytes;
  for (const char16_t unit : u"\ufeff" + text) {
    const char high = static_cast<char>(unit >> 8);
    const char low = static_cast<char>(unit & 0xff);
    bytes += big_endian ? high : low;
    bytes += big_endian ? low : high;
  }
  return bytes;
}

TEST(FileKinds, GzipIsUnpacked) {
  std::string text;
  for (int i = 0; i < 50'000; ++i) text += "k" + std::to_string(i) + "\tv\n";
  const Imported whole = import(gzip(text), {}, "a.tsv.gz");
  EXPECT_EQ(whole.refusal, "");
  ASSERT_EQ(whole.records.size(), 50'000U);
  EXPECT_EQ(whole.records.back(), "50000: k49999=v");
  // As pigz, bgzip and `cat a.gz b.gz` make them.
  EXPECT_THAT(import(gzip("a\t1\n") + gzip("b\t2\n")).records, ElementsAre("1: a=1", "2: b=2"));
}

TEST(FileKinds, GzipThatIsDamagedOrCutIsSaidToBe) {
  const std::string packed = gzip(std::string(1000, 'x') + "\t1\n");
  EXPECT_THAT(import(packed.substr(0, packed.size() - 9)).refusal,
              HasSubstr("gzip data break off"));
  std::string damaged = packed;
  damaged[damaged.size() - 6] ^= 1;
  EXPECT_THAT(import(damaged).refusal, HasSubstr("gzip data are corrupt"));
}

TEST(FileKinds, Utf16IsReadAsTheTextThatItIs) {
  const std::u16string text = u"user:1\tJ\u00fcrgen \u20ac \U0001f426\r\nuser:2\tC:\\new\r\n";
  for (const bool big_endian : {false, true})
    EXPECT_THAT(
        import(utf16(text, big_endian), {}, "sheet.tsv").records,
        ElementsAre("1: user:1=J\xc3\xbcrgen \xe2\x82\xac \xf0\x9f\x90\xa6", "2: user:2=C:\\new"));
  EXPECT_THAT(import(utf16(u"{\"key\":\"a\",\"value\":\"1\"}\n", false)).records,
              ElementsAre("1: a=1"));
  EXPECT_THAT(import(utf16(text, false) + "x").refusal, HasSubstr("half a character"));
  EXPECT_THAT(import(utf16(u"a\t\xd83d b\n", false)).refusal, HasSubstr("half a character"));
}

TEST(FileKinds, AByteOrderMarkIsNoPartOfTheFirstKey) {
  EXPECT_THAT(import("\xef\xbb\xbfuser:1\tAda\n").records, ElementsAre("1: user:1=Ada"));
  EXPECT_THAT(import("\xef\xbb\xbfuser:1,Ada\n", {}, "a.csv").records,
              ElementsAre("1: user:1=Ada"));
}

TEST(FileKinds, WhatIsNoTextIsNamed) {
  EXPECT_THAT(import("PK\x03\x04 and more\n").refusal, HasSubstr("save the sheet as CSV"));
  EXPECT_THAT(import("\x28\xb5\x2f\xfd____________").refusal, HasSubstr("zstdcat"));
  EXPECT_THAT(import(std::string("u\0s\0\t\0v\0\n\0", 10)).refusal, HasSubstr("iconv"));
  // Whoever names the format has looked.
  EXPECT_EQ(import(std::string("u\0s\tv\n", 6), {.format = RecordFormat::kTsv}).records.size(), 1U);
}

TEST(FileKinds, PathsAndQuotesInTsvAreWarnedOfOnce) {
  const Imported paths = import("a\tC:\\new\\table\nb\tC:\\temp\n");
  EXPECT_THAT(paths.warnings, ElementsAre(HasSubstr("1: it looks like a Windows path")));
  const Imported quoted = import("\"a\"\t\"1\"\n\"b\"\t\"2\"\n");
  EXPECT_THAT(quoted.warnings, ElementsAre(HasSubstr("1: its quotes are stored")));
  EXPECT_THAT(import("a\t\"so-called \"\"b\"\"\"\n").warnings, ElementsAre(HasSubstr("plain-tsv")));
  // What export has written is no cause for it.
  EXPECT_THAT(import("a\tC:\\\\new\nb\t\\x01d\nc\t\"1\"\n").warnings, IsEmpty());
}

TEST(FileKinds, BackslashesThatExportHasNotWrittenAreWarnedOf) {
  EXPECT_THAT(import("a\t{\"text\":\"one\\ntwo\"}\n").warnings,
              ElementsAre(HasSubstr("plain-tsv")));
  EXPECT_THAT(import("a\t{\"text\":\"one\\\\ntwo\"}\n").warnings, IsEmpty());
  EXPECT_THAT(import("a\tD:\\Users\n").records, ElementsAre(HasSubstr("--format plain-tsv")));
  EXPECT_THAT(import("id\tdir\na\tD:\\Users\n", {.header = true}).records,
              ElementsAre(HasSubstr("--format plain-tsv")));
  EXPECT_THAT(import(utf16(u"a\tone\\ntwo\n", false), {}, "a.tsv").warnings,
              ElementsAre(HasSubstr("If kv export has written them: --format tsv")));
}

TEST(FileKinds, PlainTsvIsTakenAsItStands) {
  const ReaderOptions plain{.format = RecordFormat::kPlainTsv};
  EXPECT_THAT(import("path\tC:\\new\\table\n\"user:1\"\t\"Ada \"\"L\"\"\"\r\n", plain).records,
              ElementsAre("1: path=C:\\new\\table", "2: user:1=Ada \"L\""));
}

TEST(FileKinds, OtherEncodingsAreWarnedOfOnce) {
  const Imported latin = import("a\tx\nb\tJ\xfcrgen\nc\t\xfc\n", {.no_header = true});
  EXPECT_THAT(latin.warnings, ElementsAre(HasSubstr("2: it is not UTF-8")));
  EXPECT_EQ(latin.records.size(), 3U);
}

// Each record keeps the number of the line on which it begins.
TEST(FileKinds, AJsonDocumentIsReadAsItsObjects) {
  const std::string list =
      "[\n  {\n    \"key\": \"a\",\n    \"value\": {\"x\": [1,\n 2], \"y\": \"{ \\\"\"}\n  },\n"
      "  {\"key\":\"b\",\"value\":\"2\"}, {\"key\":\"c\",\"value\":\"3\"}\n,\n{\"key\":1}\n]\n";
  for (const char* name : {"pretty.json", "-"}) {
    const Imported pretty = import(list, {}, name);
    EXPECT_THAT(pretty.records, ElementsAre(R"(2: a={"x":[1,2],"y":"{ \""})", "7: b=2", "8: c=3",
                                            HasSubstr("9! ")));
    EXPECT_EQ(pretty.refusal, "");
  }
  EXPECT_THAT(import(R"([{"key":"a","value":1},{"key":"b","value":2}])").records,
              ElementsAre("1: a=1", "2: b=2"));
  EXPECT_THAT(
      import("{\n\"key\": \"a\",\n\"value\": \"1\"}\n{\n\"key\":\"b\",\"value\":2}").records,
      ElementsAre("1: a=1", "4: b=2"));
  EXPECT_THAT(import("[a]\t1\n").records, ElementsAre("1: [a]=1"));
}

TEST(FileKinds, AMemberOfEachJsonRowIsItsKey) {
  const std::string rows = R"({"id":7,"name":"Ada","tags":[1, 2],"big":12345678901234567890}
{"id":"x","value":"Bo"}
{"id":null,"name":"Cem"}
{"name":"Dana"}
{"id":{"$oid":"5f"},"name":"Eve"}
)";
  EXPECT_THAT(import(rows, {.key = "id"}).records,
              ElementsAre(R"(1: 7={"name":"Ada","tags":[1,2],"big":12345678901234567890})",
                          "2: x=Bo", R"(3! "id" is null, and a key is text or a number)",
                          R"(4! no "id"; there are name)", R"(5: 5f={"name":"Eve"})"));
  EXPECT_THAT(import(rows).refusal,
              HasSubstr("line 1: no \"key\". If another member has the keys: --key id"));
  EXPECT_THAT(import("{\"id\":1}\n{\"key\":\"a\",\"value\":\"1\"}\n").records,
              ElementsAre(HasSubstr("1! no \"key\""), "2: a=1"));
}

TEST(FileKinds, NumbersThatAreNoneAreNoJson) {
  EXPECT_THAT(import(R"({"id":1,"x":NaN})", {.key = "id"}).refusal, "");
  EXPECT_THAT(import(R"({"id":1,"x":NaN})", {.key = "id"}).records,
              ElementsAre(HasSubstr("sed 's/: *NaN/:null/g' FILE | kv import -")));
}

TEST(FileKinds, EveryJsonValueIsAValue) {
  EXPECT_THAT(import(R"({"key":"a","value":1.50}
{"key":"b","value":true}
{"key":"c","value":null}
{"key":"d","value":12345678901234567890}
)")
                  .records,
              ElementsAre("1: a=1.50", "2: b=true", "3: c=null", "4: d=12345678901234567890"));
}

}  // namespace
}  // namespace kv::cli::file_kinds_test
