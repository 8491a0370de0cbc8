#include "tools/ctl/import/message_import.h"

#include <array>
#include <cstdio>
#include <map>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "raft/base/limits.h"
#include "tools/ctl/import/import_file.h"
#include "tools/ctl/import/message_line.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::ActorMessage;
using registry::ClusterTime;
using registry::Error;
using registry::ImportedMessage;
using testing::HasSubstr;

absl::StatusOr<std::vector<NumberedLine>> MessagesIn(std::string text) {
  std::FILE* file = fmemopen(text.data(), text.size(), "r");
  ImportReader reader(file, /*integers=*/false);
  std::vector<NumberedLine> lines;
  NumberedLine line;
  absl::StatusOr<bool> more;
  while ((more = reader.Read(&line)).value_or(false)) {
    if (line.entry.message.has_value()) {
      lines.push_back(line);
    }
  }
  std::fclose(file);
  if (!more.ok()) {
    return more.status();
  }
  return lines;
}

ImportedMessage Moved(ActorMessage message, const std::string& key = "k") {
  message.method = "m";
  return *MessagesIn(MessageLine("t", key, message))->at(0).entry.message;
}

TEST(MessageLineTest, EveryFieldComesBack) {
  const std::string bytes("\0\xff\r\n\"", 5);
  for (const auto& [kind, field] : kSourceFields) {
    const bool timer = kind == ActorMessage::Kind::kTimer;
    const ClusterTime due = registry::kClusterTimeMax;
    EXPECT_EQ(Moved({.kind = kind,
                     .interruptions = registry::kInterruptionsMax,
                     .source = bytes,
                     .request = bytes,
                     .sent = ClusterTime(5),
                     .due = due},
                    bytes),
              (ImportedMessage{bytes, kind, bytes, "m", bytes, ClusterTime(5),
                               timer ? due : ClusterTime(), true}));
  }
}

TEST(MessageLineTest, RetriesDoNotChangeTheDueTime) {
  const ClusterTime sent(5), first(7), retry(9), always;
  EXPECT_EQ(Moved({.sent = sent}).due, always);
  EXPECT_EQ(Moved({.sent = sent, .due = retry, .first_due = sent}).due, always);
  EXPECT_EQ(Moved({.sent = sent, .due = retry, .first_due = first}).due, first);
  // `messages retry` ran after the first due time, and before it.
  EXPECT_EQ(Moved({.sent = sent, .served = retry, .first_due = first}).due,
            first);
  EXPECT_EQ(Moved({.sent = sent, .served = sent, .first_due = first}).due,
            always);
  // It was fired early, and has failed since.
  EXPECT_EQ(
      Moved({.failures = 1, .sent = sent, .due = first, .first_due = retry})
          .due,
      always);
}

TEST(MessageLineTest, ASessionOfTheOldClusterSharesNoQueueWithANewOne) {
  const ActorMessage message{.kind = ActorMessage::Kind::kFromSession,
                             .source = "40"};
  EXPECT_EQ(Moved(message).source, "exported-40");
}

TEST(MessageLineTest, AWrongLineIsRefused) {
  const std::string good = MessageLine("t", "k", {.method = "m"});
  EXPECT_FALSE(MessagesIn(good.substr(0, good.size() - 1)).ok());
  const std::string text(registry::kValueBytesMax + 1, 'x');
  const std::vector<std::array<std::string, 3>> edits = {
      {R"("m")", R"("")", "method is empty"},
      {R"("m")", '"' + text.substr(0, 65) + '"', "at most 64"},
      {R"("t")", '"' + text.substr(0, 250) + '"', "at most 249"},
      {R"("request":"")", R"("request":")" + text + '"', "at most 65536"},
      {R"("request":"",)", "", "missing the field \"request\""},
      {R"("due_us":0)", R"("due_us":-1)", "Unix time"},
      {R"("due_us":0)", R"("due_us":"soon")", "Unix time"},
      {"false", "0", "true or false"},
      {"false", R"(false,"timer":"")", "is empty"},
      {"false", R"(false,"timer":"a","from_actor":"t/a")", "at most one of"},
      {"false", R"(false,"discard_revision":-1)", "must be a revision"},
      {"false", R"(false,"id":"1")", "unknown field"},
      {"false", R"(false,"parked":true)", "duplicate field"}};
  for (const auto& [from, to, cause] : edits) {
    const std::string line =
        std::string(good).replace(good.find(from), from.size(), to);
    EXPECT_THAT(MessagesIn("\n" + line).status().ToString(),
                testing::AllOf(HasSubstr("2: "), HasSubstr(cause)));
  }
}

// A cluster that follows the rules of ImportMessages.
class MessageImportTest : public testing::Test {
 protected:
  using Mode = MessageImport::Mode;

  registry::ReadReply Read(const registry::ReadOperation& read) {
    registry::ReadReply reply;
    if (std::holds_alternative<registry::Lookup>(read)) {
      reply.registrations.resize(hosts_);
    } else if (const auto* of = std::get_if<registry::Metadata>(&read)) {
      for (const auto& [key, count] : progress_[of->registry]) {
        reply.keys.push_back(key);
        reply.registrations.push_back({.value = count});
      }
    } else {
      reply.messages.emplace().totals.pending =
          stored_[std::get<registry::ListMessages>(read).registry].size();
    }
    return reply;
  }

  registry::CommandReply Store(const registry::ImportMessages& batch) {
    EXPECT_LE(batch.messages.size(), registry::kImportedMessagesMax);
    int64_t& done = progress_[batch.registry][batch.progress];
    EXPECT_EQ(batch.first, done);
    size_t bytes = 0;
    for (const ImportedMessage& one : batch.messages) {
      stored_[batch.registry].push_back(one.key);
      bytes += one.request.size();
      ++done;
    }
    EXPECT_LT(bytes, raft::kEntryBytesMax);
    registry::CommandReply reply;
    reply.error = ++batches_ == lost_ ? Error::kOutcomeUnknown : Error::kOk;
    reply.removed = batch.messages.size();
    return reply;
  }

  // Returns the problem, or "STORED+ALREADY_THERE".
  std::string Import(const std::string& file, const std::string& later = "") {
    MessageImport run({[this](const auto& read) { return Read(read); },
                       [this](const auto& batch) { return Store(batch); }});
    const auto lines = *MessagesIn(file);
    for (const NumberedLine& line : lines) {
      run.Note(line.entry);
    }
    run.NoteRegistry({.registry = "t", .imported_before = imported_before_});
    auto problem = run.Check(mode_);
    const auto again = later.empty() ? lines : *MessagesIn(later);
    for (size_t i = 0; i < again.size() && !problem.has_value(); ++i) {
      problem = run.Store(again[i]);
    }
    if (problem.has_value()) {
      return std::to_string(problem->line.number) + ": " + problem->detail;
    }
    EXPECT_EQ(run.remaining(), 0u);
    return std::to_string(run.stored()) + "+" +
           std::to_string(run.already_there());
  }

  static std::string Lines(int count, const std::string& type = "t",
                           const std::string& request = "",
                           const std::string& end = "\n") {
    std::string text;
    for (int i = 0; i < count; ++i) {
      text += MessageLine(type, std::to_string(i),
                          {.method = "m", .request = request}) +
              end;
    }
    return text;
  }

  std::map<std::string, std::map<std::string, int64_t>> progress_;
  std::map<std::string, std::vector<std::string>> stored_;  // keys, by type
  size_t hosts_ = 0;
  int batches_ = 0;
  int lost_ = 0;  // the batch whose response is lost
  Mode mode_ = Mode::kDefault;
  std::optional<uint64_t> imported_before_;
};

TEST_F(MessageImportTest, AnExportFromBeforeAnotherImportIsRefused) {
  mode_ = Mode::kAdd;
  imported_before_ = 0;
  lost_ = 1;
  EXPECT_EQ(Import(Lines(200)), "1: ");
  EXPECT_THAT(Import(Lines(3)), HasSubstr("export again"));
  EXPECT_EQ(Import(Lines(200)), "72+128");
  imported_before_ = 200;
  lost_ = 3;
  EXPECT_EQ(Import(Lines(130)), "1: ");
  imported_before_ = 328;
  EXPECT_EQ(Import(Lines(2)), "2+0");
  // The third file has taken over the rest of the second.
  imported_before_ = 200;
  EXPECT_THAT(Import(Lines(130)), HasSubstr("export again"));
  imported_before_ = 0;
  EXPECT_EQ(Import(Lines(200)), "0+200");
  EXPECT_EQ(stored_["t"].size(), 330u);
}

TEST_F(MessageImportTest, AResumedImportKeepsTheOrderAndAddsNothingTwice) {
  lost_ = 2;
  EXPECT_EQ(Import(Lines(300)), "129: ");
  EXPECT_EQ(Import(Lines(300)), "44+256");
  EXPECT_EQ(Import(Lines(300)), "0+300");
  EXPECT_EQ(batches_, 3);
  ASSERT_EQ(stored_["t"].size(), 300u);
  for (size_t i = 0; i < 300; ++i) {
    EXPECT_EQ(stored_["t"][i], std::to_string(i));
  }
}

TEST_F(MessageImportTest, OnlyTheMessagesOfItsTypeIdentifyAList) {
  EXPECT_EQ(Import(Lines(3)), "3+0");
  EXPECT_EQ(
      Import("\xef\xbb\xbf" + Lines(2, "u") + Lines(3, "t", "", "\r\n\r\n") +
             R"({"registry":"t","key":"k","value":1})" + Lines(2, "u")),
      "4+3");
  EXPECT_EQ(progress_["t"].begin()->first,
            "imported-messages-3-d7e1ecaef5000bf2");
}

TEST_F(MessageImportTest, LargeRequestsMakeSmallBatches) {
  EXPECT_EQ(Import(Lines(7, "t", std::string(registry::kValueBytesMax, 'x'))),
            "7+0");
  EXPECT_EQ(batches_, 3);
}

TEST_F(MessageImportTest, AnyTypeWithHostsPreventsEveryBatch) {
  hosts_ = 1;
  mode_ = Mode::kForce;
  EXPECT_THAT(Import(Lines(1)), HasSubstr("type t has hosts"));
  EXPECT_EQ(batches_, 0);
}

TEST_F(MessageImportTest, ACompleteFileDoesNotRepeatItsTruncatedCopy) {
  EXPECT_EQ(Import(Lines(2)), "2+0");
  EXPECT_THAT(Import(Lines(3)), HasSubstr("already has messages"));
  mode_ = Mode::kForce;
  EXPECT_EQ(Import(Lines(3)), "3+0");
}

TEST_F(MessageImportTest, OnlyForceRepeatsMessagesThatHaveAllRun) {
  EXPECT_EQ(Import(Lines(2)), "2+0");
  stored_["t"].pop_back();
  EXPECT_EQ(Import(Lines(2)), "0+2");
  mode_ = Mode::kForce;
  EXPECT_THAT(Import(Lines(2)), HasSubstr("already has messages"));
  stored_["t"].pop_back();
  EXPECT_EQ(Import(Lines(2)), "2+0");
  EXPECT_EQ(Import(Lines(2)), "0+2");
}

TEST_F(MessageImportTest, AnImportDoesNotResumeAfterADiscard) {
  lost_ = 1;
  EXPECT_EQ(Import(Lines(300)), "1: ");
  stored_.clear();
  EXPECT_THAT(Import(Lines(300)), HasSubstr("to start again"));
  mode_ = Mode::kForce;
  EXPECT_EQ(Import(Lines(300)), "300+0");
}

TEST_F(MessageImportTest, AddingStoresNothingTwiceWhateverHasRun) {
  mode_ = Mode::kAdd;
  stored_["t"] = {"other"};
  EXPECT_EQ(Import(Lines(2)), "2+0");
  for (; !stored_["t"].empty(); stored_["t"].pop_back()) {
    EXPECT_EQ(Import(Lines(2)), "0+2");
  }
  hosts_ = 1;
  EXPECT_EQ(Import(Lines(2)), "0+2");
  EXPECT_THAT(Import(Lines(3)), HasSubstr("has hosts"));
  EXPECT_EQ(batches_, 1);
}

TEST_F(MessageImportTest, AddingResumesAfterTheFirstPartHasRun) {
  mode_ = Mode::kAdd;
  lost_ = 1;
  EXPECT_EQ(Import(Lines(300)), "1: ");
  stored_["t"] = {"other"};
  hosts_ = 1;
  EXPECT_THAT(Import(Lines(300)), HasSubstr("has hosts"));
  hosts_ = 0;
  EXPECT_EQ(Import(Lines(300)), "172+128");
  EXPECT_EQ(stored_["t"][1], "128");
}

TEST_F(MessageImportTest, AddingResumesAForcedRepetition) {
  EXPECT_EQ(Import(Lines(200)), "200+0");
  stored_.clear();
  mode_ = Mode::kForce;
  lost_ = batches_ + 1;
  EXPECT_EQ(Import(Lines(200)), "1: ");
  mode_ = Mode::kAdd;
  EXPECT_EQ(Import(Lines(200)), "72+128");
}

TEST_F(MessageImportTest, AFileThatChangesIsReported) {
  EXPECT_THAT(Import(Lines(2), Lines(2, "t", "new")), HasSubstr("modified"));
  EXPECT_THAT(Import(Lines(2), Lines(2, "u")), HasSubstr("modified"));
  EXPECT_EQ(batches_, 0);
}

}  // namespace
}  // namespace raregistry::tools::registryctl
