// Tables as people and their spreadsheets save them: each is read as what it is, or refused in words that say what to do.
#include <absl/strings/str_replace.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "client/cli/records/sheet.h"
#include "client/cli/records/testing/import.h"

namespace kv::cli::tables_test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

const ReaderOptions kHeader{.header = true};

TEST(Tables, CsvIsReadWithItsQuotesAndSeparators) {
  EXPECT_THAT(
      import("key,value\nuser:1,Ada\nuser:2,\"Hopper, \"\"Grace\"\"\"\n", {}, "u.csv").records,
      ElementsAre("2: user:1=Ada", "3: user:2=Hopper, \"Grace\""));
  EXPECT_THAT(import("a;1,5\nb;2\n", {.format = RecordFormat::kCsv}).records,
              ElementsAre("1: a=1,5", "2: b=2"))
      << "as where a comma is in numbers";
  EXPECT_THAT(import("1,2\n3,4,5\n", {.format = RecordFormat::kCsv}).records,
              ElementsAre("1: 1=2", "2! 3 columns; the first row has 2"));
  EXPECT_THAT(import("a;1\nb;\"2,5\"\n", {.format = RecordFormat::kCsv}).records,
              ElementsAre("1: a=1", "2: b=2,5"));
}

TEST(Tables, LinesMayEndWithACarriageReturnAlone) {
  EXPECT_THAT(import("key,value\ra:1,x\ra:2,y\r", {.header = true}, "mac.csv").records,
              ElementsAre("2: a:1=x", "3: a:2=y"));
  EXPECT_THAT(import("a,1\rb,\"two\rlines\"", {}, "mac.csv").records,
              ElementsAre("1: a=1", "2: b=two\nlines"));
  EXPECT_THAT(import("a\t1\r\rb\t2").records, ElementsAre("1: a=1", "3: b=2"));
  EXPECT_THAT(import("{\"key\":\"a\",\"value\":1}\r{\"key\":\"b\",\"value\":2}\r").records,
              ElementsAre("1: a=1", "2: b=2"));
  // In a file that has newlines, it belongs to a cell.
  EXPECT_THAT(import("a,\"1\r2\"\nb,3\n", {}, "a.csv").records, ElementsAre("1: a=1\r2", "2: b=3"));
}

TEST(Tables, TheFirstLineMayNameTheSeparator) {
  EXPECT_THAT(import("sep=;\r\nkey;value\r\n1;a,b\r\n", {}, "s.csv").records,
              ElementsAre("3: 1=a,b"));
}

TEST(Tables, WhatStandsBeforeATableIsPassedOver) {
  const ReaderOptions options{.header = true, .key = "id", .skip = 2};
  EXPECT_THAT(import("Report 2024\n\nid,name\n1,Ada\n", options, "r.csv").records,
              ElementsAre(HasSubstr("4: 1=Ada")));
}

TEST(Tables, ACellOfCsvMayHaveSeveralLines) {
  EXPECT_THAT(import("a,\"one\ntwo\"\nb,2\n", {}, "a.csv").records,
              ElementsAre("1: a=one\ntwo", "3: b=2"));
  EXPECT_THAT(import("a,1\nb,\"open\nc,3\n", {}, "a.csv").records,
              ElementsAre("1: a=1", HasSubstr("2! a quote is opened here and never closed")));
  EXPECT_THAT(import("a,1\nb,\"x\"y\nc,3\n", {}, "a.csv").records,
              ElementsAre("1: a=1", HasSubstr("2! text after a closing quote"), "3: c=3"));
}

TEST(Tables, SeveralColumnsBecomeAnObject) {
  const std::string table = "name,mail,age\nAda,ada@example.org,36\n\"B\"\"o\",,7\n";
  EXPECT_THAT(
      import(table, {.header = true, .key = "mail"}, "t.csv").records,
      ElementsAre(R"(2: ada@example.org={"name":"Ada","age":"36"})", HasSubstr("3! key is empty")));
  EXPECT_THAT(import(table, {.header = true, .key = "3"}, "t.csv").records,
              ElementsAre(R"(2: 36={"name":"Ada","mail":"ada@example.org"})",
                          R"(3: 7={"name":"B\"o","mail":""})"));
  EXPECT_THAT(import(table, {}, "t.csv").refusal,
              HasSubstr("If name, mail, age are the names: --header"));
  EXPECT_THAT(import(table, {.header = true, .key = "id"}, "t.csv").refusal,
              HasSubstr("there is no column \"id\"; there are name, mail, age"));
}

TEST(Tables, HeadersAndCommentsArePassedOver) {
  EXPECT_THAT(import("key\tvalue\na\t1\n", {.header = true}).records, ElementsAre("2: a=1"));
  EXPECT_THAT(import("# countries\n#\n#code\tname\nAD\tAndorra\n", {.skip = 3}).records,
              ElementsAre("4: AD=Andorra"));
  EXPECT_THAT(import("# countries\n#code\tname\nAD\tAndorra\n").refusal,
              HasSubstr("line 1: it has no tab"));
}

// Where an import was interrupted, --skip goes on with the same names.
TEST(Tables, TheHeaderIsReadThoughItIsSkipped) {
  EXPECT_THAT(import("value,key\n1,a\n2,b\n", {.skip = 2}, "a.csv").records, ElementsAre("3: b=2"));
  EXPECT_THAT(
      import("x,y,z\n1,a,!\n2,b,?\n", {.header = true, .key = "y", .skip = 2}, "a.csv").records,
      ElementsAre(R"(3: b={"x":"2","z":"?"})"));
}

TEST(Tables, AllOfTheFirstLinesShowTheSeparator) {
  EXPECT_THAT(import("7;See you, Ada\n8;Well, well\n9;Bye, Bo\n", {}, "a.csv").records,
              ElementsAre("1: 7=See you, Ada", "2: 8=Well, well", "3: 9=Bye, Bo"));
  EXPECT_THAT(import("7;a,b,c\n8;d\n9;e,f\n", {}, "a.csv").records,
              ElementsAre("1: 7=a,b,c", "2: 8=d", "3: 9=e,f"));
  EXPECT_THAT(import("u:1,red;blue;green\nu:2,red\n", {}, "a.csv").records,
              ElementsAre("1: u:1=red;blue;green", "2: u:2=red"));
  EXPECT_THAT(import("7;1,5\n8;2,5\n", {}, "a.csv").records, ElementsAre("1: 7=1,5", "2: 8=2,5"));
  EXPECT_THAT(import("7|a,b\n8|c\n", {}, "a.csv").records, ElementsAre("1: 7=a,b", "2: 8=c"));
}

TEST(Tables, ASeparatorInDoubtIsNamed) {
  const std::string table = "u:1,red;blue\nu:2,red;green\n";
  const Imported guessed = import(table, {}, "a.csv");
  EXPECT_THAT(guessed.records, ElementsAre("1: u:1=red;blue", "2: u:2=red;green"));
  EXPECT_THAT(guessed.warnings, ElementsAre(HasSubstr("--separator semicolon")));
  const Imported named = import(table, {.separator = ';'}, "a.csv");
  EXPECT_THAT(named.records, ElementsAre("1: u:1,red=blue", "2: u:2,red=green"));
  EXPECT_THAT(named.warnings, IsEmpty());
}

// As spreadsheets write them: quotes only where a cell needs them.
TEST(Tables, AnyCellsComeBack) {
  const std::vector<std::string> values = {"x",  "a,b", "a;b", "1,5",     "two\nlines", "a \"b\"",
                                           "a|", "\t",  "a ",  "Well, b", "\"",         "12"};
  std::mt19937 random(1);
  for (int table = 0; table < 300; ++table) {
    const char separator = ",;\t|"[table % 4];
    std::string text;
    std::vector<std::string> wanted;
    for (std::size_t row = 0, line = 1, rows = 1 + random() % 9; row < rows; ++row) {
      const std::string key = "k" + std::to_string(row);
      const std::string& value = values[random() % values.size()];
      const bool is_plain =
          value.find_first_of(std::string("\"\n") + separator) == std::string::npos;
      const std::string cell = absl::StrReplaceAll(value, {{"\"", "\"\""}});
      text += key + separator + (is_plain ? value : "\"" + cell + "\"") + "\r\n";
      wanted.push_back(std::to_string(line) + ": " + key + "=" + value);
      line += value == "two\nlines" ? 2 : 1;
    }
    const ReaderOptions options{.no_header = true, .separator = separator};
    EXPECT_EQ(import(text, options, "a.csv").records, wanted) << text;
  }
}

TEST(Tables, ATitleIsNoRowOfTheTable) {
  const std::string table = "sku,price\nA-1,10\nA-2,12\n";
  for (const std::string above : {"Prices 2031\n\n", "Prices, 2031\n\n", "Prices 2031,\n,\n",
                                  "# from: shop\n# on: 2031-02-03\n"}) {
    EXPECT_THAT(import(above + table, {}, "a.csv").refusal,
                AllOf(HasSubstr("line 1: "), HasSubstr("begins on line 3 with sku, price"),
                      HasSubstr("--skip 2 --header")))
        << above;
    EXPECT_THAT(import(above + table, {.header = true, .skip = 2}, "a.csv").records,
                ElementsAre("4: A-1=10", "5: A-2=12"))
        << above;
    // As an import that was interrupted goes on.
    EXPECT_THAT(import(above + table, {.header = true, .skip = 4}, "a.csv").records,
                ElementsAre("5: A-2=12"))
        << above;
  }
  EXPECT_THAT(import("Prices\n\nu:1\tAda\n").refusal, HasSubstr("To begin there: --skip 2"));
  const ReaderOptions tsv{.format = RecordFormat::kTsv, .header = true, .skip = 1};
  EXPECT_THAT(import("Prices\nsku\tprice\nA-1\t10\n", tsv).records, ElementsAre("3: A-1=10"));
}

TEST(Tables, NamesAreNoTitleThoughMostRowsHaveACommaTooMany) {
  EXPECT_THAT(
      import("name,street\nAda,High St, York\nBo,Low St, Oslo\n", kHeader, "a.csv").records,
      ElementsAre("2! 3 columns; the first row has 2", "3! 3 columns; the first row has 2"));
}

TEST(Tables, NamesAreAskedAbout) {
  for (const std::string table : {"sku,price\nA-1,10\nA-2,12\n", "mail,name\na@b.c,Ada\n",
                                  "fruit,price\napple,10\npear,12\n"}) {
    EXPECT_THAT(import(table, {}, "a.csv").refusal,
                AllOf(HasSubstr("--header"), HasSubstr("--no-header")))
        << table;
    EXPECT_THAT(import(table, {.no_header = true}, "a.csv").records.size(),
                import(table, kHeader, "a.csv").records.size() + 1);
  }
  for (const std::string records : {"u:1,Ada\nu:2,Bo\n", "total,3\nuser1,1\nuser2,2\n"}) {
    EXPECT_EQ(import(records, {}, "a.csv").refusal, "") << records;
    EXPECT_THAT(import(records, {}, "a.csv").warnings, IsEmpty()) << records;
  }
}

TEST(Tables, WordsInTheFirstRowMayBeNamesOrARecord) {
  const std::string table = "country,capital\nNorway,Oslo\n";
  const Imported record = import(table, {}, "a.csv");
  EXPECT_EQ(record.records.size(), 2U);
  EXPECT_THAT(record.warnings, ElementsAre("1: it is stored as a record. If country, capital are "
                                           "the names of the columns: --header"));
  EXPECT_THAT(import(table, {.no_header = true}, "a.csv").warnings, IsEmpty());
  EXPECT_THAT(import("host,box\nport,80\n", {}, "a.csv").records.size(), 2U);
}

TEST(Tables, TsvIsJudgedAsCsvIs) {
  const std::vector<ReaderOptions> ways = {{},
                                           kHeader,
                                           {.no_header = true},
                                           {.header = true, .key = "2"},
                                           {.skip = 2},
                                           {.header = true, .skip = 2}};
  for (const std::string csv :
       {"sku,price\nA-1,10\nA-2,12\n", "part,size,weight,\nM4,4,1,\nM5,5,2,\n",
        "part,size\nM4,4\nM5,5\n,\n,\n", "Stock in May,\n,\nbin:1,nuts\nbin:2,bolts\n",
        "Stock,\n,\npart,size\nM4,4\nM5,5\n", "bin:1,nuts\n bin:2 ,bolts\nbin:3,pins\n",
        " bin:1,nuts\nbin:2,bolts\n", "value,key\n1,a\n2,b\n", "b:1,x\na:1,y\nb:1,z\n",
        "river,sea\nElbe,North\n", "a,1,\nb,2,\n"})
    for (std::size_t way = 0; way < ways.size(); ++way) {
      SCOPED_TRACE(csv + "way " + std::to_string(way));
      const Imported wanted = import(csv, ways[way], "a.csv");
      const Imported tsv = import(absl::StrReplaceAll(csv, {{",", "\t"}}), ways[way], "a.tsv");
      EXPECT_EQ(tsv.records, wanted.records);
      EXPECT_EQ(tsv.warnings, wanted.warnings);
      EXPECT_EQ(tsv.refusal, wanted.refusal);
    }
  EXPECT_THAT(import("sku\tprice\nA-1\t10\nA-2\t12\n").refusal, HasSubstr("--no-header"));
  EXPECT_THAT(import(" a\t1\nb\t2\n").warnings, ElementsAre(HasSubstr("1: its key begins")));
}

// Export writes no names, so that its files need no flag.
TEST(Tables, WhatExportMayHaveWrittenIsTakenAsItIs) {
  const Imported exported = import("admin\troot\nuser:1 \t\"Ada\"\nuser:2\t\n");
  EXPECT_THAT(exported.records, ElementsAre("1: admin=root", "2: user:1 =\"Ada\"", "3: user:2="));
  EXPECT_THAT(exported.warnings, IsEmpty());
  const Imported in_doubt = import("key\tvalue\nuser:1\tAda\n");
  EXPECT_EQ(in_doubt.records.size(), 2U);
  EXPECT_THAT(in_doubt.warnings, ElementsAre(HasSubstr("--header")));
}

TEST(Tables, QuotesOfASheetSavedAsTextAreWarnedOf) {
  EXPECT_THAT(import("no\ttown\r\n1\t\"Hull, East\"\r\n", kHeader, "sheet.txt").warnings,
              ElementsAre(AllOf(HasSubstr("2: its quotes"), HasSubstr("--format plain-tsv"))));
}

TEST(Tables, ASheetGetsTextAsText) {
  const auto cell = [](const std::string& value) {
    return format_sheet_row({"k", value}, false).substr(2);
  };
  for (const std::string text :
       {"00742", "=1+1", "+4411", "-x", "@a", "1e5", "MAR1", "True", " 7", "'a", "$5", "\u20ac5"})
    EXPECT_EQ(cell(text), "\"=\"\"" + text + "\"\"\"");
  for (const std::string text : {"Ada", "user:1", "March", "[1]", ""}) EXPECT_EQ(cell(text), text);
  EXPECT_EQ(cell("=\"&A1"), R"("=""=""&CHAR(34)&""&A1""")") << "no text breaks out";
  EXPECT_EQ(cell(std::string("a\xff\0", 3)), "a\\xff\\x00");
}

TEST(Tables, ASheetGetsShortIntegersAsNumbers) {
  for (const std::string text : {"0", "1", "-42", "99999999999"})
    EXPECT_EQ(format_sheet_row({"k", text}, false), "k," + text);
  for (const std::string text : {"-", "-0", "01", "--1", "1-1", "1.0", "1 ", "100000000000"})
    EXPECT_EQ(format_sheet_row({"k", text}, false), "k,\"=\"\"" + text + "\"\"\"");
}

TEST(Tables, WhatIsWrittenForASheetComesBack) {
  const std::vector<std::string> pieces = {"0",  "=",      "\"",       "\\", "\n",
                                           "\r", "\t",     ",",        ";",  " ",
                                           "a",  "\u00e9", "CHAR(34)", "&",  std::string(249, '7')};
  std::mt19937 random(1);
  for (int table = 0; table < 300; ++table) {
    std::string text = std::string(kSheetHeader) + "\r\n";
    std::vector<testing::Matcher<std::string>> wanted;
    for (int row = 0; row < 3; ++row) {
      Record record{std::to_string(row)};
      for (auto left = random() % 6; left > 0; --left)
        record.value += pieces[random() % pieces.size()];
      text += format_sheet_row(record, false) + "\r\n";
      wanted.push_back(testing::EndsWith(": " + record.key + "=" + record.value));
    }
    EXPECT_THAT(import(text, {}, "a.csv").records, testing::ElementsAreArray(wanted)) << text;
  }
}

TEST(Tables, KeysThatAreLostAreWarnedOf) {
  const std::string table = "kind,sku,price\ntea,1,2\nsoap,2,3\ntea,3,4\ntea,4,4\n";
  EXPECT_THAT(import(table, kHeader, "a.csv").warnings,
              ElementsAre(HasSubstr("4: it has the same key as line 2")));
  EXPECT_THAT(import(table, {.header = true, .key = "sku"}, "a.csv").warnings, IsEmpty());
  EXPECT_THAT(import("ean,name\n4.00638E+12,Pen\n4.00639E+12,Ink\n", kHeader, "a.csv").warnings,
              ElementsAre(HasSubstr("2: its key is a number that a spreadsheet has shortened")));
  EXPECT_THAT(import("name,age\nAda ,36\nBo ,40\n", kHeader, "a.csv").warnings,
              ElementsAre(HasSubstr("2: its key begins or ends with a space")));
}

TEST(Tables, SpacesBehindSeparatorsAreNoPartOfTheCells) {
  const Imported spaced =
      import("mail, name , city\na@b.c, Ada, London\nb@b.c, \"Bo, B\", Oslo\n", kHeader, "a.csv");
  EXPECT_THAT(spaced.records, ElementsAre(R"(2: a@b.c={"name":"Ada","city":"London"})",
                                          R"(3: b@b.c={"name":"Bo, B","city":"Oslo"})"));
  EXPECT_THAT(import("key ,value\na, 1\nb,2\n", {}, "a.csv").records,
              ElementsAre("2: a= 1", "3: b=2"));
}

TEST(Tables, EmptyRowsAndColumnsAtTheEndDoNotCount) {
  EXPECT_THAT(import("mail,name,\na@b.c,Ada,\n,,\n,,\n", kHeader, "a.csv").records,
              ElementsAre("2: a@b.c=Ada"));
  EXPECT_THAT(import("a,1,\nb,2,\n", {}, "a.csv").records, ElementsAre("1: a=1", "2: b=2"));
  EXPECT_THAT(import("key,value\na,\nb,\n", {}, "a.csv").records, ElementsAre("2: a=", "3: b="));
}

TEST(Tables, OldMacsBreakLinesInCellsByNewlines) {
  EXPECT_THAT(import("key,value\ra,\"one\ntwo\"\rb,2\r", {}, "a.csv").records,
              ElementsAre("2: a=one\ntwo", "3: b=2"));
}

}  // namespace
}  // namespace kv::cli::tables_test
