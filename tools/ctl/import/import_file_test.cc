#include "tools/ctl/import/import_file.h"

#include <algorithm>
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "rapidcheck.h"
#include "rapidcheck/gtest.h"

namespace raregistry::tools::registryctl {
namespace {

using testing::HasSubstr;

const std::vector<ImportLine>& Expected() {
  static const auto* const lines = new std::vector<ImportLine>{
      {.registry = "services", .key = "web", .value = "10.0.0.7:8080"},
      {.registry = "services", .key = "caf\xc3\xa9 \"a\"", .value = "x,y"}};
  return *lines;
}

// Every entry, or what is wrong.
absl::StatusOr<std::vector<ImportLine>> ReadAll(std::string bytes,
                                                bool integers) {
  std::FILE* file = std::tmpfile();
  std::fwrite(bytes.data(), 1, bytes.size(), file);
  std::rewind(file);
  ImportReader reader(file, integers);
  std::vector<ImportLine> lines;
  while (true) {
    auto next = reader.Next();
    if (next.ok() && next->has_value()) {
      lines.push_back((*next)->entry);
      continue;
    }
    std::fclose(file);
    if (!next.ok()) return next.status();
    return lines;
  }
}
std::vector<ImportLine> Read(const std::string& bytes, bool integers = false) {
  const auto read = ReadAll(bytes, integers);
  EXPECT_TRUE(read.ok()) << read.status();
  return read.value_or(std::vector<ImportLine>());
}
std::string Refused(const std::string& bytes, bool integers = false) {
  const auto read = ReadAll(bytes, integers);
  return read.ok() ? "it was read" : read.status().ToString();
}

std::string Utf16(const std::string& text, bool little) {
  std::string bytes;
  for (const char c : text) {
    const bool accent = c == '\xc3' || c == '\xa9';
    if (c == '\xc3') continue;
    const char low = accent ? '\xe9' : c;
    bytes += little ? std::string{low, '\0'} : std::string{'\0', low};
  }
  return bytes;
}

constexpr char kLines[] =
    R"({"registry":"services","key":"web","value":"10.0.0.7:8080"}
{"registry":"services","key":"café \"a\"","value":"x,y"}
)";
constexpr char kTable[] =
    "Registry;Key;Value\r\n"
    "services;web;10.0.0.7:8080\r\n"
    ";;\r\n"
    "services;\"café \"\"a\"\"\";x,y";

TEST(ImportFileTest, TheSameNamesInOtherFiles) {
  const std::string lines = kLines;
  EXPECT_EQ(Read(lines), Expected());
  EXPECT_EQ(Read("\xef\xbb\xbf" + lines), Expected());
  EXPECT_EQ(Read("\xff\xfe" + Utf16(lines, true)), Expected());
  EXPECT_EQ(Read("\xfe\xff" + Utf16(lines, false)), Expected());
  EXPECT_EQ(Read(Utf16(lines, true)), Expected());
  EXPECT_EQ(Read(kTable), Expected());
  EXPECT_EQ(Read(R"([
  {
    "registry": "services",
    "key": "web",
    "value": "10.0.0.7:8080"
  },
  {"registry": "services", "key": "café \"a\"", "value": "x,y"}
])"),
            Expected());
  EXPECT_TRUE(Read(" \r\n").empty());
}

TEST(ImportFileTest, ValuesOfATableAreTextsUnlessAsked) {
  const std::string table = "registry,key,value\nr,k,22\n";
  EXPECT_EQ(Read(table)[0].value, registry::Value("22"));
  EXPECT_EQ(Read(table, true)[0].value, registry::Value(int64_t{22}));
  EXPECT_THAT(Refused("registry,key,value\nr,k,x\n", true), HasSubstr("2: "));
}

TEST(ImportFileTest, SaysWhatIsWrongWhere) {
  const std::string good = "{\"registry\":\"r\",\"key\":\"k\",\"value\":1}\n";
  EXPECT_THAT(
      Refused(good + R"({"registry":"r","key":"k","value":"CORP\dora"})"),
      HasSubstr("2: invalid JSON escape \\d"));
  EXPECT_THAT(Refused(good + "{\"registry\":\"r\""), HasSubstr("2: "));
  EXPECT_THAT(Refused(good + "web 10.0.0.7"),
              HasSubstr("2: not a JSON object"));
  EXPECT_THAT(Refused("services,web,1\n"),
              HasSubstr("1: expected JSON, or a CSV header"));
  EXPECT_THAT(Refused("registry,key,value\nr,k\n"),
              HasSubstr("2: the row has 2"));
  EXPECT_THAT(Refused("registry,key,value\nr,k,\"v\n\n"),
              HasSubstr("2: a quoted field has no closing quote"));
  EXPECT_THAT(Refused("\xff\xfe" + Utf16(good, true) + "x"),
              HasSubstr("UTF-16"));
  EXPECT_THAT(Refused("{\"registry\":" + std::string(2 << 20, ' ')),
              HasSubstr("1: the JSON object exceeds the maximum entry size"));
}

TEST(ImportFileTest, JsonIsWholeOrRefused) {
  const std::string one = R"({"registry":"r","key":"k","value":1})";
  EXPECT_EQ(Read("[]").size(), 0u);
  EXPECT_EQ(Read("[" + one + "]\n" + one + one + "[\n" + one + "," + one + "]")
                .size(),
            5u);
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"[" + one + ",\n" + one + ",", "2: the JSON array has no closing ]"},
      {"[" + one, "1: the JSON array has no closing ]"},
      {"[\n", "2: the JSON array has no closing ]"},
      {"[" + one + ",\n]", "2: remove the comma after the last object"},
      {"[" + one + one + "]", "1: missing comma between the objects"},
      {"[[" + one + "]]", "1: not a JSON object"},
      {one + ",\n" + one, "1: unexpected comma between objects"},
      {one + "\n]", "2: not a JSON object"},
      {one + "\n{'registry':'r'}", "2: not a JSON object: JSON strings need"},
      {R"({"registry":"r","key":"k","value":"a\)",
       "1: a string has no closing quote"},
  };
  for (const auto& [text, cause] : cases) {
    EXPECT_THAT(Refused(text), HasSubstr(cause)) << text;
  }
}

// ------------------------------------------------------------------------ CSV

constexpr char kHeading[] = "registry,key,value\n";

std::vector<ImportLine> Entries(
    const std::vector<std::pair<std::string, std::string>>& names) {
  std::vector<ImportLine> entries;
  for (const auto& [key, value] : names) {
    entries.push_back({.registry = "s", .key = key, .value = value});
  }
  return entries;
}

TEST(TableFileTest, TheSameNamesAsPeopleWriteThem) {
  const std::vector<ImportLine> names = Entries({{"a", "1"}, {"b", "2"}});
  for (const std::string table : {
           "registry,key,value\ns,a,1\ns,b,2\n",
           "registry,key,value\rs,a,1\rs,b,2",  // an old Mac
           "registry,key,value\r\ns,a,1\n\r\ns,b,2\r\r\n",
           "registry,key,value\n  \ns,a,1\n,,,,\ns,b,2\n\n",
           "registry;key;value;;\ns;a;1;;\ns;b;2\n",
           "registry\tkey\tvalue\ns\ta\t1\ns\tb\t2\n",
           "sep=;\nregistry;key;value\ns;a;1\ns;b;2\n",
           "Names, as of today;;\n\nregistry;key;value\ns;a;1\ns;b;2\n",
           "\"registry\",\"key\",\"value\"\n\"s\",\"a\",\"1\"\ns,b,2\n",
           "registry,key,value\ns, \"a\",\"1\" \ns,b,2\n",
           "registry, key, value\ns, a, 1\ns, b, 2\n",
           "value,comment,key,registry\n1,M\xfcller,a,s\n2,,b,s\n",
       }) {
    EXPECT_EQ(Read(table), names) << table;
    EXPECT_EQ(Read("\xef\xbb\xbf" + table), names) << table;
  }
}

TEST(TableFileTest, KeepsWhatIsWritten) {
  const std::string table =
      "s,a,\"two\r\nlines, and\ra \"\"third\"\"\"\ns,\" b \", x \n"
      "s,inch,24\"\ns,json,{\"port\":80}\n";
  EXPECT_EQ(Read(kHeading + table),
            Entries({{"a", "two\r\nlines, and\ra \"third\""},
                     {" b ", " x "},
                     {"inch", "24\""},
                     {"json", "{\"port\":80}"}}));
}

TEST(TableFileTest, NamesTheCauseAndTheLine) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"s,a,\"1\ns,b,\"2\"\n", "2: unexpected text after the closing quote"},
      {"s,a,\"1\ns,b,2\"\n",
       "2: a quoted field contains what looks like another row"},
      {"s,a,1\ns,b,\"2\ns,c,3\n", "3: a quoted field has no closing quote"},
      {"s,\"we\"b\",1\n", "2: unexpected text after the closing quote"},
      {"\"s\",\"a\",1\"\n", "2: 1\" contains a quote"},
      {"s,a\rb,1\n", "2: the row has 2 fields, but the header has 3"},
      {"s,a,1\n\ns,b\n", "4: the row has 2 fields, but the header has 3"},
      {"s,a,1,2\n", "2: the row has 4 fields, but the header has 3"},
      {"s,M\xfcller,1\n", "2: \"M\xfcller\" is not valid UTF-8"},
      {"s,a,M\xfcller\n", "CSV UTF-8"},
      {"s,\u201cweb\u201d,1\n", "typographic quotation marks"},
      {"s, a,1\n", "2: the key \" a\" starts or ends with a space"},
      {"s,a,1\n\xef\xbb\xbfRegistry,key,value\n",
       "3: the CSV header is repeated"},
      {",a,1\n", "2: the registry name is empty"},
      {"s,,1\n", "2: the key is empty"},
      {"s," + std::string(1025, 'k') + ",1\n", "2: the key has 1025 bytes"},
      {"s,a," + std::string(65537, 'v'), "2: the value has 65537 bytes"},
  };
  for (const auto& [rows, cause] : cases) {
    EXPECT_THAT(Refused(kHeading + rows), HasSubstr(cause)) << rows;
  }
}

TEST(TableFileTest, AHeadingIsFoundOrRefused) {
  EXPECT_THAT(
      Refused("s,a,1\nregistry,key,value\n"),
      HasSubstr("1: this row comes before the CSV header, which is on line 2"));
  EXPECT_THAT(Refused("registry,key,key,value\n"), HasSubstr("two columns"));
  EXPECT_THAT(Refused("\n\nname,wert\n"),
              HasSubstr("3: expected JSON, or a CSV header"));
  EXPECT_THAT(Refused("PK\x03\x04..."),
              HasSubstr("spreadsheet files cannot be imported"));
}

// Fields as a careful program writes them.
std::string Quoted(const std::string& text) {
  std::string quoted = "\"";
  for (const char c : text) quoted += c == '"' ? "\"\"" : std::string(1, c);
  return quoted + "\"";
}

rc::Gen<std::string> AnyText(const std::string& of) {
  return rc::gen::container<std::string>(rc::gen::elementOf(of));
}

RC_GTEST_PROP(TableFileProperty, ReadsWhatIsWritten, ()) {
  const char between = *rc::gen::element(',', ';', '\t');
  const std::string end = *rc::gen::element("\n", "\r\n");
  std::string table =
      std::string("registry") + between + "key" + between + "value" + end;
  std::vector<std::pair<std::string, std::string>> names;
  for (const auto& value :
       *rc::gen::container<std::vector<std::string>>(AnyText("a\",;\t\r\n "))) {
    names.emplace_back("k" + std::to_string(names.size()), value);
    table += std::string("s") + between + names.back().first + between +
             Quoted(value) + end;
  }
  RC_ASSERT(Read(table) == Entries(names));
}

// One mark that is missing must never make other names than the whole file,
// unless a value has lines that could be rows.
RC_GTEST_PROP(TableFileProperty, ALostQuotationMarkIsSeen, ()) {
  std::string table = kHeading;
  const auto values = *rc::gen::nonEmpty(
      rc::gen::container<std::vector<std::string>>(AnyText("a\" \n")));
  for (size_t i = 0; i < values.size(); ++i) {
    table += "\"s\"," + Quoted("k" + std::to_string(i)) + "," +
             Quoted(values[i]) + "\n";
  }
  std::vector<size_t> marks;
  for (size_t i = 0; i < table.size(); ++i) {
    if (table[i] == '"') marks.push_back(i);
  }
  std::string damaged = table;
  damaged.erase(*rc::gen::elementOf(marks), 1);
  const auto read = ReadAll(damaged, false);
  const bool seen = !read.ok() || *read == Read(table);
  RC_ASSERT(seen);
}

// Any input yields either entries, or an error with a line and a cause.
RC_GTEST_PROP(ImportFileProperty, AnyBytesAreReadOrRefused, ()) {
  const std::string begin = *rc::gen::element("", "[", kHeading, "\xff\xfe");
  const auto read =
      ReadAll(begin + *AnyText("\",;\n\r {}[]:'\\a1\xfc\xef\xbb\xbf"),
              *rc::gen::arbitrary<bool>());
  if (!read.ok()) {
    const std::string why(read.status().message());
    RC_ASSERT(std::min(why.find(": "), why.size()) ==
              why.find_first_not_of("0123456789"));
  }
}

// --------------------------------------------------------------------- blocks

// Blocks end anywhere: within a character, a quoted field, an escape.
TEST(ImportFileTest, AnEndlessLineIsRefusedWithoutReadingItAll) {
  const std::string cell(1'000, 'a');
  for (const std::string start : {"", "registry,key,value\n", "{\"key\":\""}) {
    for (const std::string& piece : {cell, cell + ","}) {
      std::FILE* file = std::tmpfile();
      std::fputs(start.c_str(), file);
      for (int i = 0; i < 4'000; ++i) std::fputs(piece.c_str(), file);
      std::rewind(file);
      EXPECT_FALSE(ImportReader(file, /*integers=*/false).Next().ok());
      EXPECT_LT(std::ftell(file), 2 << 20) << start << piece.back();
      std::fclose(file);
    }
  }
}

TEST(ImportFileTest, EntriesAcrossBlocks) {
  std::string text;
  std::vector<ImportLine> expected;
  for (int i = 0; i < 20'000; ++i) {
    const std::string key = "caf\xc3\xa9 " + std::to_string(i);
    text += R"({"registry":"r","key":")" + key + R"(","value":"a\\b"})" + "\n";
    expected.push_back({.registry = "r", .key = key, .value = "a\\b"});
  }
  EXPECT_EQ(Read(text), expected);
  EXPECT_EQ(Read("\xff\xfe" + Utf16(text, true)), expected);
}

}  // namespace
}  // namespace raregistry::tools::registryctl
