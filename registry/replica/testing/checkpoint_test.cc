// Tests that flight recordings stay readable; see ../FORMAT.md.
#include <cstdlib>
#include <fstream>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "registry/replica/replay.h"
#include "registry/replica/testing/layout_describer.h"
#include "registry/replica/traced_limits.h"

namespace raregistry::registry {
namespace {

std::string Contents(const std::string& path) {
  std::ostringstream bytes;
  bytes << std::ifstream(path).rdbuf();
  return bytes.str();
}

std::string LayoutFile(uint32_t layout) {
  return absl::StrCat("testdata/checkpoints/layout", layout, ".txt");
}

std::set<std::string> DescribeLayout(uint32_t layout) {
  // Any replica will do. This trace has no checkpoint, so it always starts.
  const std::string trace = Contents("testdata/traces/v1/n1.trace");
  const std::unique_ptr<TraceRun> run = TraceRun::Begin(trace).value();
  // A checkpoint has other fields for a long history.
  History history(kHistoryChanges);
  history.AddEnded(
      {SessionId(1), Revision(1), {std::string(kHistoryOfCheckpoint, 'x')}});
  LayoutDescriber describer(layout);
  describer(run->replica(), history);
  return describer.lines();
}

TEST(CheckpointTest, EveryLayoutIsFrozen) {
  for (uint32_t layout = 1; layout <= kCheckpointLayout; ++layout) {
    SCOPED_TRACE(LayoutFile(layout) + "; see registry/replica/FORMAT.md");
    std::set<std::string> described = DescribeLayout(layout);
    std::ifstream file(LayoutFile(layout));
    ASSERT_TRUE(file.is_open());
    bool changed = false;
    for (std::string line; std::getline(file, line);) {
      if (described.erase(line) > 0) continue;
      changed = true;
      ADD_FAILURE() << "The code no longer has: " << line;
    }
    // Later layouts may have appended enumerators and alternatives.
    if (layout < kCheckpointLayout && !changed) continue;
    for (const std::string& line : described) {
      ADD_FAILURE() << "The code now has: " << line;
    }
  }
}

struct Growing {
  uint32_t first = 0;
  uint32_t added = 0;
  template <typename F>
  void EachField(F& f) {
    f(first);
    if (f.layout() >= 2) f(added);
  }
};

TEST(CheckpointTest, AGuardedFieldIsOnlyInLaterLayouts) {
  for (const uint32_t layout : {1, 2}) {
    const Growing written{.first = 7, .added = 8};
    std::string bytes;
    FieldWriter writer(&bytes, layout);
    writer(written);
    Growing read;
    FieldReader reader(bytes, layout);
    reader(read);
    EXPECT_TRUE(reader.fits());
    EXPECT_EQ(read.added, layout == 1 ? 0U : 8U);
    LayoutDescriber describer(layout);
    describer(read);
    EXPECT_EQ(*describer.lines().begin(),
              layout == 1 ? "Growing = first: u32"
                          : "Growing = first: u32; added: u32");
  }
}

void ExpectExactReplays(const std::string& release) {
  for (const std::string name : {"leader", "successor", "follower"}) {
    SCOPED_TRACE(name);
    const std::string trace = Contents(
        absl::StrCat("testdata/recordings/", release, "/", name, ".trace"));
    const absl::StatusOr<std::unique_ptr<TraceRun>> begun =
        TraceRun::Begin(trace);
    ASSERT_TRUE(begun.ok()) << begun.status();
    TraceRun& run = **begun;
    const Node& node = run.replica().node();
    // The checkpoint was taken in mid-run.
    EXPECT_GT(node.watchers(), 0U);
    EXPECT_GT(node.state().queued_count(), 0U);
    EXPECT_GT(node.state().records().record_count(), 0U);
    EXPECT_GT(node.state().messages().bytes(), 0U);
    EXPECT_EQ(node.raft().role() == raft::Role::kLeader, name == "leader");
    const ReplayReport first = run.Report();
    while (run.Turn()) {
    }
    const ReplayReport last = run.Report();
    EXPECT_TRUE(run.problem().ok()) << run.problem();
    EXPECT_FALSE(last.mismatch.has_value()) << last.mismatch->what;
    EXPECT_EQ(last.release, release + ".0");
    EXPECT_EQ(last.watches_skipped, 0U);
    EXPECT_GT(last.applied, first.applied + 10);
    EXPECT_EQ(last.term > first.term, name != "leader");
    EXPECT_EQ(node.raft().role() == raft::Role::kLeader, name != "follower");
  }
}

TEST(CheckpointTest, RecordingsOfReleasesReplayExactly) {
  for (const std::string release : {"1.5", "1.6", "1.7", "1.8"}) {
    SCOPED_TRACE(release);
    ExpectExactReplays(release);
  }
}

TEST(CheckpointTest, WithoutALayoutTheReleaseDecides) {
  wire::TraceCheckpoint checkpoint;
  EXPECT_EQ(LayoutOf(checkpoint, "1.2.0"), 0U);
  EXPECT_EQ(LayoutOf(checkpoint, "1.4.1"), 0U);
  EXPECT_EQ(LayoutOf(checkpoint, "1.5.0"), 1U);
  checkpoint.set_layout(7);
  EXPECT_EQ(LayoutOf(checkpoint, "1.20.0"), 7U);
}

// Replays a recording whose checkpoint is changed, but has a valid checksum.
template <typename Change>
absl::Status ReplayChanged(Change change) {
  const std::string trace = Contents("testdata/recordings/1.5/leader.trace");
  std::string changed;
  TraceReader reader(trace);
  wire::TraceRecord record;
  while (!record.has_checkpoint() && reader.Next(&record).value()) {
    if (record.has_checkpoint()) change(*record.mutable_checkpoint());
    AppendTraceRecord(record.SerializeAsString(), &changed);
  }
  return ReplayTrace(changed).status();
}

TEST(CheckpointTest, ANewerLayoutIsRefused) {
  const absl::Status status = ReplayChanged(
      [](auto& checkpoint) { checkpoint.set_layout(kCheckpointLayout + 1); });
  EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
  EXPECT_NE(status.message().find("1.5.0 or later"), std::string::npos);
}

absl::StatusOr<raft::Behavior> BehaviorFor(const char* name, uint32_t number) {
  wire::TraceHeader header;
  header.set_release(name);
  header.set_behavior(number);
  return BehaviorOf(header);
}

TEST(TracedBehaviorTest, FollowsFromTheReleaseUnlessItIsRecorded) {
  using enum raft::Release;
  EXPECT_EQ(BehaviorFor("", 0).value().release(), k1_0);
  EXPECT_EQ(BehaviorFor("1.1.0", 0).value().release(), k1_1);
  EXPECT_EQ(BehaviorFor("1.5.2", 0).value().release(), k1_5);
  EXPECT_EQ(BehaviorFor("1.6.0", 0).value().release(), k1_6);
  EXPECT_EQ(BehaviorFor("", 107).value().release(), k1_7);
}

TEST(TracedBehaviorTest, ANewerBehaviorIsRefused) {
  const absl::Status status = BehaviorFor("9.0.0", 900).status();
  EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
  EXPECT_NE(status.message().find("9.0.0 or later"), std::string::npos);
}

TEST(CheckpointTest, ShiftedFieldsAreRefused) {
  for (size_t bytes = 1; bytes <= 16; ++bytes) {
    const absl::Status status = ReplayChanged([&](auto& checkpoint) {
      checkpoint.mutable_fields()->insert(0, bytes, '\0');
    });
    EXPECT_TRUE(absl::IsDataLoss(status)) << status;
  }
}

TEST(CheckpointTest, AnAppliedIndexBeyondTheLogIsRefused) {
  EXPECT_TRUE(absl::IsDataLoss(ReplayChanged([](auto& checkpoint) {
    checkpoint.set_applied(checkpoint.commit() + 1);
  })));
}

TEST(CheckpointTest, ABoolIsZeroOrOne) {
  bool value = false;
  FieldReader reader("\2", kCheckpointLayout);
  reader(value);
  EXPECT_FALSE(reader.fits());
}

bool RewriteNewestLayout(const std::string& root) {
  const std::set<std::string> lines = DescribeLayout(kCheckpointLayout);
  std::ofstream file(root + "/" + LayoutFile(kCheckpointLayout));
  for (const std::string& line : lines) file << line << '\n';
  return file.flush().good();
}

}  // namespace
}  // namespace raregistry::registry

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  if (argc == 2 && std::string_view(argv[1]) == "--rewrite") {
    const char* root = std::getenv("BUILD_WORKSPACE_DIRECTORY");
    return raregistry::registry::RewriteNewestLayout(root ? root : ".") ? 0 : 1;
  }
  return RUN_ALL_TESTS();
}
