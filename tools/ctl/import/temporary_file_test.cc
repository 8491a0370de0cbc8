#include "tools/ctl/import/temporary_file.h"

#include <cstdlib>
#include <filesystem>
#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tools/ctl/import/import_repeats.h"

namespace raregistry::tools::registryctl {
namespace {

using testing::AllOf;
using testing::HasSubstr;

TEST(TemporaryFileTest, IsWhereTmpdirSaysAndLeavesNothing) {
  const std::filesystem::path directory =
      std::filesystem::path(testing::TempDir()) / "named";
  std::filesystem::create_directory(directory);
  setenv("TMPDIR", directory.c_str(), 1);
  const auto file = MakeTemporaryFile();
  ASSERT_TRUE(file.ok()) << file.status();
  EXPECT_EQ(std::fputs("text", file->get()), 1);
  std::rewind(file->get());
  EXPECT_EQ(std::fgetc(file->get()), 't');
  EXPECT_TRUE(std::filesystem::is_empty(directory));
  std::filesystem::remove(directory);
  EXPECT_THAT(MakeTemporaryFile().status().ToString(),
              AllOf(HasSubstr(directory.string() + ": No such file"),
                    HasSubstr("TMPDIR")));
  Repeats repeats(/*in_memory=*/1);
  EXPECT_THAT(repeats.Add(0, {}, 0).ToString(), HasSubstr("TMPDIR"));
  unsetenv("TMPDIR");
}

}  // namespace
}  // namespace raregistry::tools::registryctl
