#include "net/runtime/event_loop.h"

#include <asio/io_context.hpp>
#include <asio/post.hpp>

#include "gtest/gtest.h"
#include "raft/base/types.h"

namespace raregistry::net {
namespace {

// A caller is paused past its deadline, and its reply arrives meanwhile. Work
// of another thread ends the sleep; the reply counts in this turn only.
TEST(EventLoopTest, ATurnThatOversleptCollectsAllThatIsReady) {
  for (int lone = 0; lone < 64; ++lone) {
    EventLoop loop;
    for (int i = 0; i < lone; ++i) {
      asio::post(loop.io(), [] {});
      loop.Turn(raft::Time::Never());
    }
    const raft::Time deadline = Now() + raft::Millis(1);
    bool collected = false;
    asio::post(loop.io(), [&] {
      while (Now() <= deadline) continue;  // the pause
      asio::post(loop.io(), [&] { collected = true; });
    });
    loop.Turn(deadline);
    EXPECT_TRUE(collected) << "after " << lone << " events one by one";
  }
}

}  // namespace
}  // namespace raregistry::net
