#include "net/runtime/ready_set.h"

#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <set>
#include <vector>

#include "gtest/gtest.h"
#include "net/runtime/socket.h"

namespace raregistry::net {
namespace {

// The struct is packed, so no reference may bind to its field.
uint64_t KeyOf(const epoll_event& event) { return event.data.u64; }

// Two sockets that are connected to each other.
struct Pair {
  Pair() {
    std::array<int, 2> ends;
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
    near = Socket(ends[0]);
    far = Socket(ends[1]);
  }
  void WriteFar() { EXPECT_EQ(write(far.descriptor(), "x", 1), 1); }
  Socket near, far;
};

class ReadySetTest : public testing::Test {
 protected:
  ReadySet set_;
};

TEST_F(ReadySetTest, AChangeIsToldOnce) {
  Pair pair;
  ASSERT_TRUE(set_.Add(pair.near.descriptor(), 7));
  EXPECT_EQ(set_.Take().size(), 1u);  // can be written to
  EXPECT_TRUE(set_.Take().empty());
  for (int i = 0; i < 2; ++i) {
    pair.WriteFar();
    const auto events = set_.Take();
    ASSERT_EQ(events.size(), 1u);
    EXPECT_EQ(KeyOf(events[0]), 7U);
    EXPECT_NE(events[0].events & EPOLLIN, 0u);
    EXPECT_EQ(events[0].events & EPOLLRDHUP, 0u);
    EXPECT_TRUE(set_.Take().empty()) << "told again, though nothing was read";
  }
  pair.far.Close();
  const auto events = set_.Take();
  ASSERT_EQ(events.size(), 1u);
  EXPECT_NE(events[0].events & EPOLLRDHUP, 0u);
}

TEST_F(ReadySetTest, OneCallTellsOfAllSockets) {
  constexpr uint64_t kPairs = 300;
  std::vector<Pair> pairs(kPairs);
  for (uint64_t i = 0; i < kPairs; ++i) {
    ASSERT_TRUE(set_.Add(pairs[i].near.descriptor(), i));
  }
  set_.Take();
  for (Pair& pair : pairs) pair.WriteFar();
  std::set<uint64_t> told;
  for (const epoll_event& event : set_.Take()) told.insert(KeyOf(event));
  EXPECT_EQ(told.size(), kPairs);
}

TEST_F(ReadySetTest, ARemovedSocketIsSilentThoughACopyIsOpen) {
  Pair pair;
  ASSERT_TRUE(set_.Add(pair.near.descriptor(), 1));
  const Socket copy(dup(pair.near.descriptor()));
  set_.Remove(pair.near.descriptor());
  pair.near.Close();
  pair.WriteFar();
  EXPECT_TRUE(set_.Take().empty());
}

}  // namespace
}  // namespace raregistry::net
