// The debugger answers the same, however often it went back to a copy of
// itself.
#include "tools/debugger/debugger.h"

#include <unistd.h>

#include <array>
#include <cstdio>
#include <fstream>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tools/debugger/recording.h"

namespace raregistry::tools {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;

Recording All() {
  std::vector<MemberTrace> lives;
  for (const int member : {1, 2, 3}) {
    const std::string path =
        absl::StrCat("testdata/traces/v2/n", member, ".trace");
    std::ifstream file(path, std::ios::binary);
    lives.push_back(
        {.path = path, .bytes = {std::istreambuf_iterator<char>(file), {}}});
  }
  return Recording(std::move(lives));
}

std::string Said(const std::string& commands, uint64_t steps_between_copies) {
  std::array<int, 2> ends{};
  EXPECT_EQ(pipe(ends.data()), 0);
  EXPECT_EQ(write(ends[1], commands.data(), commands.size()),
            static_cast<ssize_t>(commands.size()));
  close(ends[1]);
  const int before = dup(STDIN_FILENO);
  dup2(ends[0], STDIN_FILENO);
  close(ends[0]);
  testing::internal::CaptureStdout();
  ShowOptions options;
  options.steps_between_copies = steps_between_copies;
  Debug(All(), options);
  dup2(before, STDIN_FILENO);
  close(before);
  return testing::internal::GetCapturedStdout();
}

TEST(Debugger, GoesBackToACopyOrToTheBeginning) {
  const std::string commands =
      "where\nbreak role=leader\nbreak key=services/db gone\nn 3\nrn\nrn\nrn\n"
      "c\nc\nwhy\nlist\nstate\nrc\nrc\nwhy n3:374\nwhere\ngoto end\nrn\nn\nn\n"
      "goto n1:20\ngoto 99s\nonly n2\nrn\ngoto 0s\ngoto nowhere\nn 0\ndelete\n"
      "rc\ngoto begin\nrn\n\nstate names\n";
  const std::string from_the_beginning = Said(commands, 1'000'000'000);
  EXPECT_THAT(from_the_beginning, HasSubstr("n3 leads term 1"));
  EXPECT_THAT(from_the_beginning, HasSubstr("services/db loses its owner"));
  EXPECT_THAT(from_the_beginning, HasSubstr("this is the first turn"));
  EXPECT_THAT(from_the_beginning, HasSubstr("the run is over"));
  EXPECT_THAT(from_the_beginning, ContainsRegex("99s is behind the end"));
  for (const uint64_t steps : {20, 100, 1000}) {
    EXPECT_EQ(Said(commands, steps), from_the_beginning) << steps;
  }
}

}  // namespace
}  // namespace raregistry::tools
