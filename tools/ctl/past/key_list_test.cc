#include "tools/ctl/past/key_list.h"

#include "absl/strings/str_join.h"
#include "gtest/gtest.h"

namespace raregistry::tools::registryctl {
namespace {

std::string KeysIn(std::string text) {
  std::FILE* file = fmemopen(text.data(), text.size(), "r");
  const auto keys = ReadKeyList(file);
  std::fclose(file);
  return keys.ok() ? absl::StrJoin(*keys, "|")
                   : std::string{keys.status().message()};
}

TEST(KeyListTest, AcceptsWhatEditorsSave) {
  EXPECT_EQ(KeysIn("\ufeffb c \r\n\r\n\t\"a\"\r\n\ufeffa\rd\\n"), "a|b c|d\\n");
  EXPECT_EQ(KeysIn(std::string("\xff\xfex\0\r\0\n\0y\0", 10)), "x|y");
}

TEST(KeyListTest, QuotesAllowAnyKey) {
  EXPECT_EQ(KeysIn(R"(" x\n\377\"\"")"), " x\n\xff\"\"");
  EXPECT_EQ(KeysIn(R"("x ""y""")"), "x \"y\"");
}

TEST(KeyListTest, NamesTheInvalidLine) {
  for (const std::string& line : {std::string(1025, 'x'), {"\"x"}, {"x\xe9"}}) {
    EXPECT_EQ(KeysIn("a\n" + line).substr(0, 3), "2: ");
  }
}

}  // namespace
}  // namespace raregistry::tools::registryctl
