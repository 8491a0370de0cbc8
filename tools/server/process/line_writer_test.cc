#include "tools/server/process/line_writer.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <future>
#include <sstream>
#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace raregistry::tools {
namespace {

using std::chrono::milliseconds;
using testing::HasSubstr;
using testing::StartsWith;

constexpr milliseconds kLong(60'000);

class LineWriterTest : public testing::Test {
 protected:
  LineWriterTest() { EXPECT_EQ(pipe2(pipe_.data(), O_CLOEXEC), 0); }
  ~LineWriterTest() override {
    close(pipe_[0]);
    close(pipe_[1]);
  }

  // Reads until `end` has come.
  std::string ReadTo(const std::string& end) {
    std::string text;
    std::array<char, 4096> buffer;
    while (!text.ends_with(end)) {
      const ssize_t size = read(pipe_[0], buffer.data(), buffer.size());
      if (size <= 0) break;
      text.append(buffer.data(), static_cast<size_t>(size));
    }
    return text;
  }

  std::array<int, 2> pipe_{};
};

TEST_F(LineWriterTest, WritesInOrder) {
  LineWriter writer(pipe_[1]);
  writer.Write("one\n");
  writer.Write("two\n");
  EXPECT_TRUE(writer.Drain(kLong));
  EXPECT_EQ(ReadTo("two\n"), "one\ntwo\n");
}

// The pipe holds 64 KiB, and the queue holds a thousand lines. Further lines
// are dropped, and the writer never blocks.
TEST_F(LineWriterTest, CountsWhatNobodyReads) {
  LineWriter writer(pipe_[1]);
  const std::string line = std::string(1023, 'x') + "\n";
  constexpr size_t kLines = 2 * LineWriter::kLinesMax;
  for (size_t i = 0; i < kLines; ++i) writer.Write(line);
  EXPECT_FALSE(writer.Drain(milliseconds(1)));
  // If the writer's thread begins after the queue is full, there are more gaps.
  size_t written = 0;
  size_t lost = 0;
  while (written + lost < kLines) {
    std::istringstream text(ReadTo("\n"));
    for (std::string one; std::getline(text, one);) {
      if (one + "\n" == line) {
        ++written;
      } else {
        ASSERT_THAT(one, HasSubstr(" log lines were dropped here"));
        lost += std::stoul(one);
      }
    }
  }
  EXPECT_EQ(written + lost, kLines);
  EXPECT_GT(lost, 0u);
  writer.Write("and on\n");
  EXPECT_EQ(ReadTo("and on\n"), "and on\n");
}

TEST_F(LineWriterTest, EndsWhileItsWriteHangs) {
  const std::string more(1 << 20, 'x');
  {
    LineWriter writer(pipe_[1]);
    writer.Write(more + "\n");
    EXPECT_FALSE(writer.Drain(milliseconds(1)));
  }
  // The writer's thread keeps running until the pipe is read.
  EXPECT_THAT(ReadTo("\n"), StartsWith("xxx"));
}

TEST(LineWriter, TellsOnceThatNothingIsTaken) {
  const int full = open("/dev/full", O_WRONLY | O_CLOEXEC);
  std::promise<int> told;
  {
    LineWriter writer(full, [&told](int error) { told.set_value(error); });
    writer.Write("one\n");
    writer.Write("two\n");
    EXPECT_TRUE(writer.Drain(kLong));
  }
  EXPECT_EQ(told.get_future().get(), ENOSPC);
  close(full);
}

}  // namespace
}  // namespace raregistry::tools
