#include "registry/checker/linearizability/linearizability.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <fstream>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "registry/checker/history/history.h"
#include "registry/checker/history/history_generator.h"
#include "registry/protocol/draws.h"

namespace raregistry::registry::checker {
namespace {

// ------------------------------------------------------------------- by hand

std::vector<HistoryEntry> Load(const std::string& name) {
  std::ifstream file("testdata/histories/" + name + ".jsonl");
  EXPECT_TRUE(file.is_open()) << name;
  std::vector<HistoryEntry> history;
  const absl::Status status =
      ReadHistory(&file, [&](size_t, HistoryEntry&& entry) {
        history.push_back(std::move(entry));
        return absl::OkStatus();
      });
  EXPECT_EQ(status, absl::OkStatus()) << name;
  return history;
}

struct Sample {
  std::string name;
  Linearizable by_revisions = Linearizable::kIllegal;
  Linearizable black_box = Linearizable::kIllegal;
  std::string explanation;  // part of it, by revisions
};

constexpr Linearizable kOk = Linearizable::kOk;
constexpr Linearizable kIllegal = Linearizable::kIllegal;

// testdata/histories: each a story of a few lines, told by its name.
const std::vector<Sample>& Samples() {
  static const auto* const kSamples = new std::vector<Sample>{
      {"illegal_added_twice", kIllegal, kIllegal, "line 6, client 2, lookup"},
      {"illegal_by_revisions_only", kIllegal, kOk,
       "line 5 (revision 5) was called after line 4 (revision 7)"},
      {"illegal_claim_displaces_holder", kIllegal, kIllegal, "claim \"b\""},
      {"illegal_compare_ignored", kIllegal, kOk, "if modified at 4 -> ok"},
      {"illegal_count", kIllegal, kIllegal, "count -> ok 2"},
      {"illegal_double_grant", kIllegal, kIllegal, "register \"b\" for 2/0"},
      {"illegal_future_read", kIllegal, kIllegal, "was called after"},
      {"illegal_ghost_write", kIllegal, kIllegal, "no answer"},
      {"illegal_lost_update", kIllegal, kIllegal, "-> ok, was 5"},
      {"illegal_lost_while_alive", kIllegal, kIllegal, "lookup -> not_found"},
      {"illegal_never_written", kIllegal, kIllegal, "1/0 with \"x\""},
      {"illegal_non_monotone", kIllegal, kIllegal, "1/0 with \"a\""},
      {"illegal_registry_forgotten", kIllegal, kIllegal, "there is none"},
      {"illegal_removed_other", kIllegal, kIllegal, "unregister by 2/0 -> ok"},
      {"illegal_session_revived", kIllegal, kIllegal, "as if it were open"},
      {"illegal_stale_read", kIllegal, kIllegal,
       "only have been\n  1/0 with \"b\""},
      {"illegal_unavailable_was_done", kIllegal, kIllegal, "1/0 with \"a\""},
      {"illegal_write_lost", kIllegal, kIllegal, "lookup -> not_found"},
      {"illegal_wrong_holder", kIllegal, kIllegal, "already_registered"},
      {"illegal_wrong_previous", kIllegal, kIllegal, "-> ok, was \"x\""},
      {"ok_bytes", kOk, kOk, ""},
      {"ok_chain_of_unanswered", kOk, kOk, ""},
      {"ok_claim_passed_on", kOk, kOk, ""},
      {"ok_compacted", kOk, kOk, ""},
      {"ok_duplicates", kOk, kOk, ""},
      {"ok_either_order", kOk, kOk, ""},
      {"ok_expiry_while_reading", kOk, kOk, ""},
      {"ok_late_write", kOk, kOk, ""},
      {"ok_never_done", kOk, kOk, ""},
      {"ok_process_end", kOk, kOk, ""},
      {"ok_session_end", kOk, kOk, ""},
      {"ok_unanswered_add", kOk, kOk, ""},
  };
  return *kSamples;
}

TEST(LinearizabilityTest, JudgesTheSampleHistories) {
  for (const Sample& sample : Samples()) {
    const std::vector<HistoryEntry> history = Load(sample.name);
    const auto by_revisions = CheckLinearizable(history);
    EXPECT_EQ(by_revisions.verdict, sample.by_revisions)
        << sample.name << "\n"
        << by_revisions.explanation;
    EXPECT_NE(by_revisions.explanation.find(sample.explanation),
              std::string::npos)
        << sample.name << "\n"
        << by_revisions.explanation;
    const auto black_box = CheckLinearizable(history, {.use_revisions = false});
    EXPECT_EQ(black_box.verdict, sample.black_box) << sample.name << "\n"
                                                   << black_box.explanation;
  }
}

// What makes an illegal sample illegal is its last lines: each prefix that
// leaves out the line that the explanation names is legal.
TEST(LinearizabilityTest, WhatCameBeforeTheFailureIsLegal) {
  for (const Sample& sample : Samples()) {
    if (sample.by_revisions == kOk) continue;
    std::vector<HistoryEntry> history = Load(sample.name);
    bool legal = false;
    while (!history.empty() && !legal) {
      history.pop_back();
      legal = CheckLinearizable(history).verdict == kOk;
    }
    EXPECT_GE(history.size(), 3u) << sample.name;
  }
}

HistoryEntry CommandAt(int64_t call, int64_t back, SessionId session,
                       Operation operation, CommandReply reply) {
  HistoryEntry entry;
  entry.session = session;
  entry.sequence = Sequence(1);
  entry.operation = std::move(operation);
  entry.call_ns = call;
  entry.return_ns = back;
  entry.result = std::move(reply);
  return entry;
}

HistoryEntry LookupAt(int64_t call, int64_t back, uint64_t revision,
                      std::vector<Registration> registrations) {
  HistoryEntry entry;
  entry.operation = ReadOperation(Lookup{"r", "k"});
  entry.call_ns = call;
  entry.return_ns = back;
  ReadReply reply;
  reply.revision = Revision(revision);
  if (registrations.empty()) {
    reply.error = Error::kNotFound;
    reply.detail = "key";
  }
  reply.registrations = std::move(registrations);
  entry.result = std::move(reply);
  return entry;
}

TEST(LinearizabilityTest, RefusesWhatCannotBeJudged) {
  CommandReply ok;
  ok.revision = Revision(3);
  const HistoryEntry good = CommandAt(10, 20, SessionId(1), EndProcess{}, ok);
  LinearizabilityChecker checker;
  EXPECT_TRUE(checker.Add(1, good).ok());
  HistoryEntry bad = good;
  bad.return_ns = 9;
  EXPECT_FALSE(checker.Add(2, bad).ok());
  bad = good;
  bad.result.reset();
  EXPECT_FALSE(checker.Add(3, bad).ok());
  bad = good;
  bad.result = ReadReply{};
  EXPECT_FALSE(checker.Add(4, bad).ok());
  bad = good;
  bad.session = SessionId(0);
  EXPECT_FALSE(checker.Add(5, bad).ok());
  EXPECT_EQ(CheckLinearizable(std::vector{good, bad}).verdict,
            Linearizable::kUnknown);
}

// Whether a key of a registry that nobody created may be held by two depends
// on the kind, which nothing tells.
TEST(LinearizabilityTest, AnUnknownKindMayBeEither) {
  const auto grant = [](int64_t at, uint64_t session) {
    CommandReply reply;
    reply.revision = Revision(10 + session);
    reply.current = Registration{Pid{SessionId(session), 0}, "v",
                                 reply.revision, reply.revision};
    return CommandAt(at, at + 5, SessionId(session), Register{"r", "k", "v"},
                     reply);
  };
  std::vector<HistoryEntry> history = {grant(10, 1), grant(20, 2)};
  HistoryEntry alive;
  alive.operation = KeepAliveRequest{SessionId(1)};
  alive.call_ns = 30;
  alive.return_ns = 31;
  alive.result = KeepAliveReply{};
  history.push_back(alive);
  EXPECT_EQ(CheckLinearizable(history).verdict, kOk);
  // ... until an answer that only unique registries give.
  CommandReply taken;
  taken.error = Error::kAlreadyRegistered;
  taken.revision = Revision(20);
  taken.current =
      Registration{Pid{SessionId(2), 0}, "v", Revision(12), Revision(12)};
  history.push_back(
      CommandAt(40, 45, SessionId(3), Register{"r", "k", "v"}, taken));
  EXPECT_EQ(CheckLinearizable(history).verdict, kIllegal);
}

TEST(LinearizabilityTest, GivesUpRatherThanGuess) {
  // Many unanswered additions of different amounts: which of them make up the
  // sum is a hard question.
  CommandReply ok;
  ok.revision = Revision(2);
  ok.current =
      Registration{Pid{SessionId(1), 0}, int64_t{0}, Revision(2), Revision(2)};
  std::vector<HistoryEntry> history = {
      CommandAt(1, 2, SessionId(1), Register{"r", "k", int64_t{0}}, ok)};
  for (int64_t i = 0; i < 40; ++i) {
    HistoryEntry add = CommandAt(
        10, 11, SessionId(1),
        UpdateValue{"r", "k", AddValue{int64_t{3} << i}, {}, 0, false}, {});
    add.return_ns.reset();
    add.result.reset();
    history.push_back(add);
  }
  history.push_back(LookupAt(
      20, 30, 99,
      {{Pid{SessionId(1), 0}, int64_t{1}, Revision(2), Revision(98)}}));
  const auto result = CheckLinearizable(
      history, {.use_revisions = false, .configurations_max = 10'000});
  EXPECT_EQ(result.verdict, Linearizable::kUnknown);
  EXPECT_NE(result.explanation.find("given up"), std::string::npos);
}

// ----------------------------------------------------------------- generated

GeneratorOptions AnyOptions() {
  using testing::DrawInRange;
  GeneratorOptions options;
  options.seed = *testing::AnyBits<uint64_t>();
  options.clients = DrawInRange<size_t>(2, 8);
  options.keys = DrawInRange<size_t>(1, 5);
  options.operations = DrawInRange<size_t>(20, 250);
  options.kind =
      *rc::gen::element(RegistryKind::kUnique, RegistryKind::kDuplicate);
  options.read_percent = DrawInRange<uint64_t>(20, 80);
  options.open_percent = DrawInRange<uint64_t>(0, 12);
  options.expire_percent = DrawInRange<uint64_t>(0, 4);
  return options;
}

// A correct history is never called illegal. (Black-box searches in duplicate
// registries may be given up, but that must stay rare to be of use.)
RC_GTEST_PROP(LinearizabilityTest, CorrectHistoriesAreLegal, ()) {
  const std::vector<HistoryEntry> history = GenerateHistory(AnyOptions());
  const auto by_revisions = CheckLinearizable(history);
  if (by_revisions.verdict != kOk) RC_FAIL(by_revisions.explanation);
  const auto black_box = CheckLinearizable(
      history, {.use_revisions = false, .configurations_max = 100'000});
  if (black_box.verdict == kIllegal) RC_FAIL(black_box.explanation);
  RC_TAG(std::string(ToString(black_box.verdict)));
}

// Correct histories that earlier versions of the search rejected. (205 and 575:
// a write that is behind was taken for better than one that is still ahead.)
TEST(LinearizabilityTest, HistoriesOnceRejectedAreLegal) {
  for (const uint64_t seed : {205, 235, 575}) {
    GeneratorOptions options;
    options.seed = seed;
    options.clients = 2 + seed % 9;
    options.keys = 1;
    options.operations = 300;
    options.open_percent = seed % 4 * 4;
    options.expire_percent = seed % 3;
    const std::vector<HistoryEntry> history = GenerateHistory(options);
    for (const bool use_revisions : {true, false}) {
      const auto result =
          CheckLinearizable(history, {.use_revisions = use_revisions});
      EXPECT_EQ(result.verdict, kOk) << seed << "\n" << result.explanation;
    }
  }
}

RC_GTEST_PROP(LinearizabilityTest, PlantedStaleReadsAreFound, ()) {
  GeneratorOptions options = AnyOptions();
  options.kind = RegistryKind::kUnique;
  options.operations = 250;
  std::vector<HistoryEntry> history = GenerateHistory(options);
  // Without a lookup after a certain change there is nothing to plant.
  if (PlantStaleRead(options.seed, &history) == 0) RC_DISCARD("no place");
  RC_ASSERT(CheckLinearizable(history).verdict == kIllegal);
  RC_ASSERT(CheckLinearizable(history, {.use_revisions = false}).verdict ==
            kIllegal);
}

// Two lookups of a key get each other's answers, which may or may not matter.
// Whatever comes out, to know more never makes an illegal history legal.
RC_GTEST_PROP(LinearizabilityTest, RevisionsOnlyEverSeeMore, ()) {
  std::vector<HistoryEntry> history = GenerateHistory(AnyOptions());
  std::vector<std::pair<size_t, size_t>> pairs;
  for (size_t a = 0; a < history.size(); ++a) {
    if (!std::holds_alternative<ReadOperation>(history[a].operation)) continue;
    for (size_t b = a + 1; b < history.size(); ++b) {
      if (history[a].operation == history[b].operation &&
          history[a].result.has_value() && history[b].result.has_value()) {
        pairs.emplace_back(a, b);
      }
    }
  }
  if (pairs.empty()) RC_DISCARD("no two answered lookups of one key");
  const auto [a, b] = *rc::gen::elementOf(pairs);
  std::swap(history[a].result, history[b].result);
  const auto black_box = CheckLinearizable(
      history, {.use_revisions = false, .configurations_max = 100'000});
  if (black_box.verdict == kIllegal) {
    RC_ASSERT(CheckLinearizable(history).verdict == kIllegal);
  }
  RC_TAG(std::string(ToString(black_box.verdict)));
}

// The size that matters, in small: 100 clients on 1,000 keys, a stale read
// somewhere. (The whole is a command, see README.md.)
TEST(LinearizabilityTest, FindsAStaleReadInALongHistory) {
  GeneratorOptions options;
  options.seed = 7;
  options.clients = 100;
  options.keys = 1000;
  options.operations = 100'000;
  options.open_percent = 2;
  options.expire_percent = 0;
  std::vector<HistoryEntry> history = GenerateHistory(options);
  for (const bool use_revisions : {true, false}) {
    const auto result =
        CheckLinearizable(history, {.use_revisions = use_revisions});
    EXPECT_EQ(result.verdict, kOk) << result.explanation;
    // Nearly one configuration an operation, or it does not scale.
    EXPECT_LT(result.configurations, 3 * history.size());
  }
  const size_t line = PlantStaleRead(options.seed, &history);
  ASSERT_NE(line, 0u);
  for (const bool use_revisions : {true, false}) {
    const auto result =
        CheckLinearizable(history, {.use_revisions = use_revisions});
    EXPECT_EQ(result.verdict, kIllegal);
    EXPECT_NE(result.explanation.find("line " + std::to_string(line) + ","),
              std::string::npos)
        << result.explanation;
  }
}

}  // namespace
}  // namespace raregistry::registry::checker
