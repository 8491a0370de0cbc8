#include "tools/ctl/import/plain_entry.h"

#include <random>
#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace raregistry::tools::registryctl {
namespace {

// Edits valid entries at random. Whatever is accepted must mean the same to the
// JSON library.
TEST(PlainEntryTest, AgreesWithTheJsonLibrary) {
  const std::vector<std::string> entries = {
      R"({"registry":"r","key":"ssh/tcp","value":"a\"b\\c\n"})",
      R"({"registry":"r","key":"longer than two words","value":"12345678é"})",
      R"({"value": -120, "key": "é", "registry": "" })",
      R"({"key":"k","registry":"r","value":900719925474099})",
      R"({"key":"k","value":0,"registry":"r"})"};
  const std::vector<std::string> pieces = {"",        " ",
                                           "\"",      "\\",
                                           ",",       ":",
                                           "{",       "}",
                                           "0",       "9",
                                           "-",       ".",
                                           "e",       "u",
                                           "t",       "/",
                                           "\n",      "\t",
                                           "\xff",    "\xc3",
                                           "\x7f",    std::string(1, '\0'),
                                           "\"key\":"};
  std::mt19937 random(1);
  ImportLine entry;  // reused, as in an import
  int accepted_edits = 0;
  for (int round = 0; round < 100'000; ++round) {
    std::string text = entries[random() % entries.size()];
    const int edits = round % 4;
    for (int i = 0; i < edits; ++i) {
      const size_t at = random() % text.size();
      const size_t removed = random() % 2;
      text.replace(at, removed, pieces[random() % pieces.size()]);
    }
    entry.kind = registry::RegistryKind::kUnique;
    const size_t size = ParsePlainEntry(text, &entry);
    ASSERT_TRUE(edits > 0 || size == text.size()) << text;
    if (size == 0) continue;
    accepted_edits += edits > 0 ? 1 : 0;
    text.resize(size);
    ASSERT_EQ(text.find('\n'), std::string::npos);
    const auto expected = ParseImportLine(text);
    ASSERT_TRUE(expected.ok() && *expected == entry) << text;
    ASSERT_EQ(ParsePlainEntry(text.substr(0, random() % size), &entry), 0u);
  }
  EXPECT_GT(accepted_edits, 1000);
}

}  // namespace

}  // namespace raregistry::tools::registryctl
