#include "tools/ctl/import/json_entry.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "registry/text/json.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::JsonWriter;
using testing::HasSubstr;

std::string RefusedEntry(const std::string& object) {
  const auto parsed = ParseImportLine(object, 7);
  return parsed.ok() ? "it was read" : parsed.status().ToString();
}

// Whatever is written is read again.
TEST(JsonEntryTest, WhatExportWritesComesBack) {
  const std::vector<ImportLine> lines = {
      {"services", "ssh/tcp", int64_t{22}},
      {"services", "\"quoted\"\n\xff", std::string("\x00\x01", 2)},
      {"r\xc3\xa9", "k", int64_t{INT64_MIN}},
      {"r", "k", int64_t{1} << 53},
      {"r", "k", std::string()}};
  for (const ImportLine& line : lines) {
    JsonWriter json;
    json.BeginObject();
    json.Key("registry").Text(line.registry);
    json.Key("key").Text(line.key);
    json.Key("value").Value(line.value);
    json.EndObject();
    const std::string text = json.Take();
    const auto parsed = ParseImportLine(text);
    ASSERT_TRUE(parsed.ok()) << text << ": " << parsed.status();
    EXPECT_EQ(*parsed, line) << text;
  }
}

TEST(JsonEntryTest, WholeNumbersInAnyForm) {
  for (const char* number : {"22", "22.0", "2.2e1"}) {
    const auto parsed = ParseImportLine(
        R"({"registry":"r","key":"k","value":)" + std::string(number) + "}");
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_EQ(parsed->value, registry::Value(int64_t{22}));
  }
}

TEST(JsonEntryTest, RefusesWhatIsNoEntry) {
  for (const char* bad :
       {"", "[]", "3", "{", "null", "{}", R"({"registry":"r","key":"k"})",
        R"({"registry":"r","key":"k","value":1.5})",
        R"({"registry":"r","key":"k","value":true})",
        R"({"registry":"r","key":"k","value":null})",
        R"({"registry":"r","key":"k","value":[1]})",
        R"({"registry":"r","key":5,"value":1})",
        R"({"registry":"r","key":"k","value":9007199254740993})",
        R"({"registry":"r","key":"k","value":1e999})",
        R"({"registry":"r","key":"k","value":{"integer":"x"}})",
        R"({"registry":"r","key":"k","value":{"base64":"!"}})",
        R"({"registry":"r","key":"k","value":1,"more":2})",
        R"({"registry":"r","kind":"both"})"}) {
    EXPECT_THAT(RefusedEntry(bad), HasSubstr("INVALID_ARGUMENT: 7: ")) << bad;
  }
}

// People and programs write this invalid JSON, and some parsers accept it.
TEST(JsonEntryTest, NamesTheCauseAndTheLine) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {R"({'registry':'r','key':'k','value':'CORP\dora'})", "7: not a JSON "},
      {R"({'registry':'r'})", "double quotes, not single quotes"},
      {R"({"registry":'r'})", "double quotes, not single quotes"},
      {R"({registry:"r","key":"k","value":1})",
       "field names must be in double quotes"},
      {R"({"registry":"r","key":"k","value":1,})",
       "remove the comma after the last field"},
      {"{\"registry\":\"r\",\n\"key\":\"k\",\n\"value\":1,\n}", "10: not a "},
      {"{\u201cregistry\u201d:\"r\"}", "typographic quotation marks"},
      {R"({"registry":"r" "key":"k"})", "unexpected string literal"},
      {R"({"registry":"r","key":"k","value":01})", "7: not a JSON object: "},
      {R"({"registry":"r","key":"k","value":"a",/**/})", "7: not a JSON "},
      {R"({"registry":"r","key":"k","key":"j","value":1})",
       "has a duplicate field"},
      {R"({"registry":"r","key":{"base64":"YQ==","base64":"Yg=="},"value":1})",
       "has a duplicate field"},
      {"{\"registry\":\"r\",\n\"key\":\"M\xfcller\",\"value\":1}",
       "8: \"\"key\":\"M\xfcller"},
  };
  for (const auto& [object, cause] : cases) {
    EXPECT_THAT(RefusedEntry(object), HasSubstr(cause)) << object;
  }
}

}  // namespace
}  // namespace raregistry::tools::registryctl
