// A seeded property test of paging through the history.
#include <algorithm>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "registry/text/history_text.h"
#include "registry/watch/history.h"

namespace raregistry::registry {
namespace {

TEST(HistoryPagesTest, PagesAreTheChangesOfAWatchInReverse) {
  for (uint64_t seed = 0; seed < 200; ++seed) {
    uint64_t draws = 0;
    const auto below = [&](uint64_t n) { return raft::Mix(seed, ++draws) % n; };
    History history(1 + below(2'000));
    for (Revision revision(3); revision < Revision(60); ++revision) {
      ChangeLog log;
      for (uint64_t left = below(10) == 0 ? below(600) : below(3); left > 0;
           --left) {
        const std::string key = std::to_string(below(30));
        log.Add({.registry = Revision(1 + below(2)),
                 .revision = revision,
                 .key = key,
                 .registration = {.pid = {SessionId(1), left}, .value = "v"},
                 .gone = Reason::kSessionEnded});
      }
      if (revision.value() % 3 == 0) {
        history.AddCause(revision, RemovalCause::kEvicted);
      }
      history.Follow(log, revision);
    }
    Changes asked{
        .range = seed % 2 == 0 ? KeyRange::OfKey("7") : KeyRange::OfPrefix("1"),
        .after = history.begin(Revision(1))};
    std::vector<RegistrationChange> expected =
        history.Read(asked, Revision(1), SIZE_MAX).changes;
    for (bool more = true; more;) {
      asked.newest = 1 + below(50);
      const ReadReply page =
          history.ReadNewest(asked, Revision(1), below(5'000), nullptr);
      ASSERT_LE(page.changes.size(),
                std::min<size_t>(asked.newest, expected.size()));
      for (size_t i = 0; i < page.changes.size(); ++i, expected.pop_back()) {
        ASSERT_TRUE(page.changes[i] == expected.back()) << seed;
        const bool evicted = expected.back().revision.value() % 3 == 0;
        ASSERT_EQ(page.history->notes[i].cause,
                  evicted ? RemovalCause::kEvicted : RemovalCause::kExited);
      }
      more = page.more;
      ASSERT_EQ(more, !expected.empty()) << seed;
      if (more) asked = OlderHistory(asked, page);
    }
  }
}

}  // namespace

}  // namespace raregistry::registry
