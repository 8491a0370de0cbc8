// Runs RecordUndo against a real state machine.
#include <fstream>
#include <functional>
#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "registry/actors/actor_runtime.h"
#include "registry/state/state_machine.h"
#include "registry/undo/record_undo.h"

namespace raregistry::registry {
namespace {

using enum UndoOutcome;
using raft::Bytes;
using Records = std::map<std::string, std::string>;

class UndoTest : public testing::Test {
 protected:
  // The plan replaces a, whose actor is active, recreates b, and deletes c.
  UndoTest() {
    state_.Apply(raft::Entry{
        .index = Revision(1),
        .kind = raft::EntryKind::kVersion,
        .payload = Bytes(raft::EncodeVersion(ForceRelease::kSince))});
    app_ = Open();
    Do(app_, CreateRegistry{"t"});
    for (const auto& [key, value] : bad_) Put(key, value);
    actor_ = Do(app_, Register{"t", "a", "actor", kFirstActorProcess}).revision;
    plan_ = Plan({{"a", "good"}, {"b", "lost"}, {"c", ""}});
  }

  SessionId Open() {
    const Revision next = state_.applied() + 1;
    const OpenSession open{"session-" + std::to_string(next.value()), kTtlMax};
    return state_.Apply(next, Command{.operation = open}).session;
  }
  CommandReply Do(SessionId session, Operation operation) {
    ++sequence_;
    return state_.Apply(
        state_.applied() + 1,
        Command{session, sequence_, sequence_, std::move(operation)});
  }
  void Put(const std::string& key, const std::string& value) {
    Do(app_, ForceRelease{"t", key, Revision(), value});
  }
  Records Now() const {
    Records all;
    for (const auto& [key, record] : state_.records().records()) {
      all[std::get<1>(key)] = record.value;
    }
    return all;
  }
  std::string Plan(const Records& wanted, const std::string& type = "t") const {
    PlanWriter writer;
    writer.Header(
        {raft::ClusterId(1), raft::FoundingId(2), type, state_.applied()});
    for (const auto& [key, value] : wanted) {
      const StoredRecord* now = state_.FindRecord(type, key);
      writer.Step(key,
                  {Bytes(value), now != nullptr ? now->modified : Revision()});
    }
    writer.End();
    return writer.Take();
  }
  absl::StatusOr<RecordUndo> Start(const std::string& plan,
                                   const std::string& file) const {
    return RecordUndo::Start(DecodePlan(Bytes(plan)).value(), Bytes(file),
                             options_);
  }
  // `dies` runs before each call, and with null in the middle of each append.
  using Hook = std::function<bool(const CallBody*)>;
  RecordUndo Apply(const std::string& plan, std::string* file,
                   const Hook& dies = {}) {
    RecordUndo undo = Start(plan, *file).value();
    file->resize(undo.intact_bytes());
    const SessionId session = tool_ = Open();
    while (const auto round = undo.Next()) {
      *file += round->append.substr(0, round->append.size() / 2);
      if (dies && dies(nullptr)) return undo;
      *file += round->append.substr(round->append.size() / 2);
      std::vector<CallResult> results;
      for (const CallBody& call : round->calls) {
        if (dies && dies(&call)) return undo;
        if (const auto* read = std::get_if<ReadOperation>(&call)) {
          results.emplace_back(state_.Read(*read));
        } else {
          results.emplace_back(Do(session, std::get<Operation>(call)));
        }
      }
      undo.Take(results, session);
    }
    return undo;
  }
  static bool IsSave(const CallBody* call) {
    return std::get_if<SaveRecord>(std::get_if<Operation>(call)) != nullptr;
  }
  void Expect(const std::vector<UndoOutcome>& expected) {
    const RecordUndo undo = Apply(plan_, &undo_);
    std::vector<UndoOutcome> outcomes;
    for (const auto& [key, one] : undo.outcomes()) outcomes.push_back(one);
    EXPECT_EQ(outcomes, expected);
  }
  Records Reverted() {
    std::string redo;
    Apply(undo_, &redo);
    return Now();
  }

  const Records bad_ = {{"a", "bad"}, {"c", "new"}};
  const Records good_ = {{"a", "good"}, {"b", "lost"}};
  UndoOptions options_;
  StateMachine state_;
  Sequence sequence_;
  SessionId app_, tool_;
  Revision actor_;
  std::string plan_, undo_;
};

TEST_F(UndoTest, RestoresReleasesAndReverts) {
  Expect({kRestored, kRestored, kRestored});
  EXPECT_EQ(Now(), good_);
  EXPECT_EQ(state_.Read(Count{"t"}).count, 0U);
  EXPECT_EQ(Reverted(), bad_);
}

TEST_F(UndoTest, OverwritesOnlyOnRequestAndOnlyOnce) {
  Put("a", "later");
  Put("b", "lost");
  Expect({kWritten, kUnchanged, kRestored});
  Put("b", "used");
  options_.overwrite = true;
  Expect({kRestored, kEarlier, kEarlier});
  EXPECT_EQ(Reverted(), (Records{{"a", "later"}, {"b", "used"}, {"c", "new"}}));
}

TEST_F(UndoTest, SavesTheLastWriteOfABusyActor) {
  options_.overwrite = true;
  std::string last;
  Apply(plan_, &undo_, [&](const CallBody*) {
    if (Do(app_, SaveRecord{"t", "a", actor_, last + "x"}).error ==
        Error::kOk) {
      last += "x";
    }
    return false;
  });
  EXPECT_EQ(Now(), good_);
  EXPECT_EQ(Reverted()["a"], last);
}

TEST_F(UndoTest, LeavesOtherHoldersAlone) {
  Do(app_, Register{"t", "c", "actor"});
  Expect({kRestored, kRestored, kHeld});
  EXPECT_EQ(Do(app_, EndProcess{}).removed, 1U);
  EXPECT_EQ(state_.Read(Count{"t"}).count, 0U);
  Expect({kEarlier, kEarlier, kRestored});
}

TEST_F(UndoTest, ContinuesOrRevertsAfterAKillAtEveryStep) {
  options_.batch_keys = 2;
  const StateMachine start = state_;
  for (int steps = 0, left = -1; left < 0; ++steps) {
    SCOPED_TRACE(steps);
    state_ = start;
    undo_.clear();
    left = steps;
    Apply(plan_, &undo_, [&](const CallBody*) { return left-- == 0; });
    const StateMachine killed = state_;
    EXPECT_EQ(DecodePlan(Bytes(undo_)).ok() ? Reverted() : Now(), bad_);
    state_ = killed;
    Apply(plan_, &undo_);
    EXPECT_EQ(Now(), good_);
    EXPECT_EQ(Reverted(), bad_);
  }
}

TEST_F(UndoTest, ReportsDoubtsOnceTheKilledRunHasLostItsNames) {
  options_.overwrite = true;
  Apply(plan_, &undo_, IsSave);
  Do(tool_, EndSession{});
  Put("a", "later");
  Expect({kDoubtful, kDoubtful, kRestored});
  EXPECT_EQ(Now(), (Records{{"a", "later"}}));
}

TEST_F(UndoTest, ARunThatIsOvertakenRevertsNothing) {
  std::string other;
  const RecordUndo undo = Apply(plan_, &undo_, [&](const CallBody* call) {
    if (IsSave(call) && other.empty()) Apply(plan_, &other);
    return false;
  });
  EXPECT_EQ(undo.outcomes().at("a"), kHeld);
  EXPECT_EQ(Reverted(), good_);
}

TEST_F(UndoTest, LargeRecordsMakeSmallBatches) {
  Records wanted;
  for (char c = 'd'; c <= 'z'; ++c) {
    wanted[std::string(kKeyBytesMax, c)] = std::string(kValueBytesMax, c);
  }
  Apply(Plan(wanted), &undo_, [&](const CallBody*) {
    EXPECT_LE(state_.Read(Count{"t"}).count,
              1 + options_.batch_bytes / kValueBytesMax);
    return false;
  });
  wanted.insert(bad_.begin(), bad_.end());
  EXPECT_TRUE(Now() == wanted);
}

TEST_F(UndoTest, AMissingRegistryLeavesNoUndoFile) {
  const RecordUndo undo = Apply(Plan(good_, "dropped"), &undo_);
  EXPECT_EQ(undo.failure().value_or(Failure()).error, Error::kNotFound);
  EXPECT_EQ(undo_, "");
}

TEST_F(UndoTest, RejectsCorruptAndForeignFiles) {
  for (size_t i = 0; i < plan_.size(); ++i) {
    std::string changed = plan_;
    changed[i] ^= 1;
    EXPECT_FALSE(DecodePlan(Bytes(changed)).ok()) << i;
    EXPECT_FALSE(DecodePlan(Bytes(plan_.substr(0, i))).ok()) << i;
  }
  Apply(plan_, &undo_);
  EXPECT_FALSE(Start(Plan(good_), undo_).ok());
  EXPECT_FALSE(Start(plan_, "notes").ok());
  undo_[undo_.find("bad")] ^= 1;
  EXPECT_FALSE(Start(plan_, undo_).ok());
}

TEST_F(UndoTest, TheFormatMatchesItsSamples) {
  const auto sample = [](const std::string& name) {
    std::ifstream in("registry/undo/testdata/plan_corpus/" + name);
    return std::string(std::istreambuf_iterator<char>(in), {});
  };
  Apply(plan_, &undo_);
  EXPECT_EQ(plan_, sample("v1.plan"));
  EXPECT_EQ(undo_, sample("v1.plan.undo"));
}

}  // namespace
}  // namespace raregistry::registry
