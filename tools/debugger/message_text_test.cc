// The text that a story shows for an operation.
#include "tools/debugger/message_text.h"

#include "gtest/gtest.h"

namespace raregistry::tools {
namespace {

TEST(WordsTest, AnActForShowsItsGuards) {
  registry::ActFor act{.what = registry::Claim{"locks", "job", "", 7}};
  EXPECT_EQ(Words(registry::Operation(act)),
            "for an HTTP client: Claim locks/job");
  act.fenced = true;
  act.kind = registry::RegistryKind::kUnique;
  EXPECT_EQ(Words(registry::Operation(act)),
            "for an HTTP client: Claim locks/job, fenced process 7, if the "
            "registry is unique");
  act.what = registry::EndProcess{7};
  act.kind.reset();
  EXPECT_EQ(Words(registry::Operation(act)),
            "for an HTTP client: EndProcess, fenced process 7");
}

TEST(WordsTest, MessagesAndPatchesAreReadable) {
  using Kind = registry::OutgoingMessage::Kind;
  const registry::ActorMessageId id(1024);
  const auto words = [](const registry::Operation& one) { return Words(one); };
  EXPECT_EQ(words(registry::SendToActor{"cart", "ann", "Add", "tea"}),
            "Send cart/ann Add(\"tea\")");
  EXPECT_EQ(words(registry::TakeMessages{"cart", {{"ann"}, {"bob"}}}),
            "Take cart/ann, cart/bob");
  EXPECT_EQ(words(registry::ResolveMessages{"cart", {{"ann", id}}, true}),
            "discards message 1024 of cart/ann");
  registry::SaveRecord save{"cart", "ann", registry::Revision(7), "patch"};
  save.base = registry::Revision(9);
  save.messages = {{{Kind::kSend, "mail", "bob", "", "Post", "hi"},
                    {Kind::kCancelTimer, "", "", "idle"}},
                   {id},
                   {},
                   /*finish=*/true};
  EXPECT_EQ(words(save),
            "Save cart/ann, a patch of 5 bytes for the record of entry 9, "
            "token 7, done: 1024, ends the delivery, sends mail/bob "
            "Post(\"hi\"), cancels the timer idle");
}

TEST(WordsTest, TheOperationsOfVersion6AreReadable) {
  using Kind = registry::OutgoingMessage::Kind;
  const auto words = [](const registry::Operation& one) { return Words(one); };
  EXPECT_EQ(words(registry::TakeMessages{
                "t", {{"a"}}, registry::Allowance::kLastRun}),
            "Take t/a; allowed: one last run");
  EXPECT_EQ(words(registry::ResolveMessages{"t", {{"a", {}}}, false, true}),
            "reschedules message 0 of t/a");
  EXPECT_EQ(words(registry::ImportMessages{
                "t", "p", 128, {{.key = "a", .method = "M"}}}),
            "imports messages from position 128: t/a M(\"\")");
  registry::SaveRecord save{"t", "a", registry::Revision(7)};
  save.messages = {
      {{Kind::kCancelTimers},
       {Kind::kSetTimerAt, "", "", "beat", "M", "", raft::Millis(5)}}};
  EXPECT_NE(words(save).find("cancels all timers, sets the timer beat to "
                             "M(\"\") at Unix time 5"),
            std::string::npos);
  const registry::ActorMessage last{.interruptions = 2, .last_run = true};
  EXPECT_NE(Words(last).find("3 interruptions"), std::string::npos);
}

}  // namespace
}  // namespace raregistry::tools
