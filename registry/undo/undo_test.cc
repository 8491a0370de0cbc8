// Runs RecordUndo against a real state machine.
#include <algorithm>
#include <fstream>
#include <functional>
#include <iterator>
#include <map>
#include <string>
#include <tuple>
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
  // Leaves a and b in doubt, and returns the plan for them.
  std::string MakeDoubts() {
    Apply(plan_, &undo_, IsSave);
    Do(tool_, EndSession{});
    Put("a", "later");
    return Apply(plan_, &undo_).DoubtfulPlan();
  }
  // Checks that VisitPlan agrees with DecodePlan, and returns the values.
  static Records Visited(const std::string& file) {
    const UndoPlan whole = DecodePlan(Bytes(file)).value();
    Records values;
    const auto plan = VisitPlan(
        [&](uint64_t offset, size_t size) {
          return Bytes(file.substr(std::min(offset, file.size()), size));
        },
        [&](const PlanHeader&, const std::string& key, const PlanStep& step) {
          EXPECT_TRUE(values.emplace(key, step.value.view()).second) << key;
          EXPECT_EQ(step.value, whole.steps.at(key).value);
          EXPECT_EQ(step.token, whole.steps.at(key).token);
        });
    EXPECT_EQ(plan.value().intact_bytes, whole.intact_bytes);
    EXPECT_EQ(values.size(), whole.steps.size());
    return values;
  }
  Records Reverted() {
    Visited(undo_);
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

TEST_F(UndoTest, ThePlanForDoubtsNeedsOverwriteAndSharesTheUndoFile) {
  const std::string rest = MakeDoubts();
  EXPECT_EQ(Visited(rest), good_);
  EXPECT_EQ(Apply(rest, &undo_).DoubtfulPlan(), rest);
  EXPECT_EQ(Now(), (Records{{"a", "later"}}));
  options_.overwrite = true;
  EXPECT_EQ(Apply(rest, &undo_).DoubtfulPlan(), "");
  EXPECT_EQ(Now(), good_);
  Expect({kEarlier, kEarlier, kEarlier});
  options_.overwrite = false;
  EXPECT_EQ(Reverted(), (Records{{"a", "later"}, {"c", "new"}}));
}

TEST_F(UndoTest, TheValueBeforeAKilledRunStaysReachable) {
  const std::string rest = MakeDoubts();
  options_.overwrite = true;
  Apply(rest, &undo_);
  EXPECT_EQ(Visited(undo_)["a"], "later");
  EXPECT_TRUE(DecodePlan(Bytes(undo_)).value().older ==
              (decltype(UndoPlan::older){{"a", {Bytes(bad_.at("a"))}}}));
}

TEST_F(UndoTest, ARefusedSaveKeepsTheStepOfTheKilledRun) {
  const std::string rest = MakeDoubts();
  options_.overwrite = true;
  const RecordUndo refused = Apply(rest, &undo_, [&](const CallBody* call) {
    if (IsSave(call)) Do(tool_, EndSession{});
    return false;
  });
  ASSERT_TRUE(refused.failure().has_value());
  EXPECT_EQ(Visited(undo_)["a"], "bad");
  EXPECT_TRUE(DecodePlan(Bytes(undo_)).value().older.empty());
  Apply(rest, &undo_);
  EXPECT_EQ(Now()["a"], "good");
  EXPECT_EQ(Reverted()["a"], "later");
}

TEST_F(UndoTest, ThePlanForDoubtsNeedsItsOwnUndoFile) {
  const std::string rest = MakeDoubts();
  EXPECT_FALSE(Start(rest, "").ok());
  std::string other;
  Apply(Plan(good_), &other);
  EXPECT_FALSE(Start(rest, other).ok());
}

TEST_F(UndoTest, ThePlanForDoubtsSurvivesAKillAtEveryStep) {
  const std::string rest = MakeDoubts();
  options_ = {.overwrite = true, .batch_keys = 1};
  const auto start = std::pair(state_, undo_);
  for (int steps = 0, left = -1; left < 0; ++steps) {
    SCOPED_TRACE(steps);
    std::tie(state_, undo_) = start;
    left = steps;
    Apply(rest, &undo_, [&](const CallBody*) { return left-- == 0; });
    Do(tool_, EndSession{});
    Visited(undo_);
    const bool restored = Now()["a"] == "good";
    if (restored) Put("a", "after the repair");
    const std::string next = Apply(rest, &undo_).DoubtfulPlan();
    EXPECT_EQ(Now()["a"], restored ? "after the repair" : "good");
    if (!next.empty()) Apply(next, &undo_);
    EXPECT_EQ(Now()["b"], "lost");
    const bool again = !next.empty() && Visited(next).contains("a");
    EXPECT_EQ(Reverted(), (Records{{"a", again ? "after the repair" : "later"},
                                   {"c", "new"}}));
  }
}

TEST_F(UndoTest, TheNextPlanForDoubtsKeepsSkippedKeys) {
  const std::string rest = MakeDoubts();
  Do(app_, Register{"t", "b", "lock"});
  const RecordUndo undo = Apply(rest, &undo_);
  EXPECT_EQ(undo.outcomes().at("b"), kHeld);
  EXPECT_EQ(undo.DoubtfulPlan(), rest);
}

TEST_F(UndoTest, ARevertAlsoGetsAPlanForItsDoubts) {
  Apply(plan_, &undo_);
  std::string redo;
  Apply(undo_, &redo, IsSave);
  Do(tool_, EndSession{});
  const std::string rest = Apply(undo_, &redo).DoubtfulPlan();
  EXPECT_EQ(Visited(rest), (Records{{"c", "new"}}));
  options_.overwrite = true;
  Apply(rest, &redo);
  EXPECT_EQ(Now(), bad_);
}

TEST_F(UndoTest, TellsWhetherARunHadNothingToDo) {
  EXPECT_FALSE(Apply(plan_, &undo_).HadNothingToDo());
  std::string other;
  EXPECT_TRUE(Apply(plan_, &other).HadNothingToDo());
  Put("a", "wrong again");
  EXPECT_TRUE(Apply(plan_, &undo_).HadNothingToDo());
  other.clear();
  EXPECT_FALSE(Apply(plan_, &other).HadNothingToDo());
}

TEST_F(UndoTest, VisitsEachBatchBeforeItReadsFurther) {
  Records wanted;
  for (int i = 0; i < 100; ++i) wanted[std::to_string(i)] = "value";
  options_.batch_keys = 2;
  Apply(Plan(wanted), &undo_);
  size_t visits = 0;
  const auto plan = VisitPlan(
      [&](uint64_t offset, size_t size) -> absl::StatusOr<Bytes> {
        if (offset > undo_.size() / 2) return absl::UnknownError("disk");
        return Bytes(undo_.substr(offset, size));
      },
      [&](const auto&...) { ++visits; });
  EXPECT_EQ(plan.status().message(), "disk");
  EXPECT_GE(visits, 45U);
}

TEST_F(UndoTest, VisitsUncertainStepsBeforeAnError) {
  Apply(plan_, &undo_);
  size_t visits = 0;
  const size_t saved = undo_.rfind("new") + 3;  // the end of the saved values
  const auto plan = VisitPlan(
      [&](uint64_t offset, size_t size) -> absl::StatusOr<Bytes> {
        if (offset >= saved) return absl::UnknownError("disk");
        return Bytes(undo_.substr(offset, size));
      },
      [&](const auto&...) { ++visits; });
  EXPECT_EQ(plan.status().message(), "disk");
  EXPECT_EQ(visits, 3U);
}

TEST_F(UndoTest, FindsAnIntactBlockFarBehindACorruptBlock) {
  Put("a", std::string(kValueBytesMax, 'x'));
  Put("c", std::string(kValueBytesMax, 'x'));
  Apply(Plan({{"a", "good"}, {"c", ""}}), &undo_);
  undo_[undo_.find("xxxx")] ^= 1;
  EXPECT_FALSE(DecodePlan(Bytes(undo_)).ok());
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
  const auto start = std::pair(state_, sequence_);
  Apply(plan_, &undo_);
  EXPECT_EQ(plan_, sample("v1.plan"));
  EXPECT_EQ(undo_, sample("v1.plan.undo"));
  std::tie(state_, sequence_) = start;
  undo_.clear();
  EXPECT_EQ(MakeDoubts(), sample("v1.plan.doubtful"));
}

}  // namespace
}  // namespace raregistry::registry
