// The state of a snapshot that was written once reads as what it was.
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>

#include "gtest/gtest.h"
#include "registry/state/snapshot_loader.h"
#include "registry/state/testing/state_machine_fixture.h"

namespace raregistry::registry {
namespace {

// Something of everything that a state of the cluster version can have.
class StateSampleTest : public RegistrationTest,
                        public ::testing::WithParamInterface<uint32_t> {
 protected:
  static std::string File() {
    return "testdata/snapshot/state/version-" + std::to_string(GetParam());
  }

  std::string Written() {
    machine_.BeginSnapshot();
    std::string bytes;
    while (machine_.TakeSlice(1024, &bytes)) {
    }
    return bytes;
  }

  void SetUp() override {
    machine_.Apply(raft::Entry{.index = machine_.applied() + 1,
                               .kind = raft::EntryKind::kVersion,
                               .payload = raft::Bytes(raft::EncodeVersion(
                                   raft::Version(GetParam())))});
    RegistrationTest::SetUp();
    Do(a_, Register{"u", "held", "text", 3});
    Do(b_, Claim{"u", "held", int64_t{-7}});
    Do(b_, Register{"d", "many", "one"});
    Do(b_, Register{"d", "many", "two"});
    Do(a_, SetMetadata{"u", "owner", Value("team")});
    Do(a_, SetHost{"10.0.0.5:4000"});
    Apply({.operation = MarkSessions{3, {b_}}});
    if (GetParam() < 3) return;
    Do(a_, ActFor{.nonce = "for-others",
                  .ttl = raft::Millis(30'000),
                  .holds = true,
                  .what = Register{"d", "many", "three"},
                  .identity = {"host-a", "app[1234]"}});  // kept from version 4
    const std::string secret(kSecretHashBytes, 's');
    Apply({.operation = TakeAdminSecret{secret}});
    const auto by = machine_.accounts().Find({.secret_sha256 = secret});
    const auto change = [&](const std::string& account,
                            ChangeAccount::What what) {
      Apply({.session = b_,
             .sequence = ++sequence_,
             .operation = ChangeAccount{account, std::move(what)},
             .by = by.value()});
    };
    change("orders", CreateAccount{.grants = {{Right::kWrite, "u", "held"}},
                                   .certificates = {"orders.example"}});
    // From version 5 on, a receipt needs the caller's permission.
    change("anonymous",
           AllowAccount{{{GetParam() < 5 ? Right::kRead : Right::kCall}}});
    if (GetParam() < 4) return;
    // More releases than a session lists, so that it has a floor too.
    for (uint64_t process = 2; process <= 600; process += 2) {
      Apply({.session = b_,
             .sequence = ++sequence_,
             .acknowledged = sequence_,
             .operation = ActFor{.nonce = "for-others",
                                 .what = EndProcess{process},
                                 .fenced = true},
             .by = by.value()});
    }
    // The second save leaves a kept reply with a conflict.
    const SavedCall call{a_, 7, Sequence(9), /*failed=*/true, "response"};
    for (int attempt = 0; attempt < 2; ++attempt) {
      Apply({.session = b_,
             .sequence = ++sequence_,
             .operation = SaveRecord{"u", "free", Revision(), "state", {call}},
             .by = by.value()});
    }
    if (GetParam() >= 5) AddMessages(by.value());
  }

  // A last run, and a kept reply with a fingerprint.
  template <typename F>
  void AddLastRun(const F& run) {
    for (uint64_t process = 3; process < 5; ++process) {
      run(TakeMessages{
          "u", {{"crashes", process}}, Allowance::kInterruptedTwice});
      run(EndProcess{process});
      run(TakeMessages{"u", {{"crashes"}}});
    }
    run(ActFor{.nonce = "for-others",
               .sequence = Sequence(1),
               .what = SendToActor{"u", "over-http", "Add"}});
  }

  // An interrupted, a failed and a taken message, a timer and a queued message.
  void AddMessages(Revision by) {
    const auto run = [&](Operation operation) {
      ++sequence_;
      const CommandReply reply =
          Apply({b_, sequence_, sequence_, std::move(operation), by,
                 ClusterTime(1'800'000'000'000'000)});
      EXPECT_EQ(reply.error, Error::kOk);
      return reply.revision;
    };
    run(CreateRegistry{"u.hosts", kDuplicate});
    run(SendToActor{"u", "crashes", "Add", "one"});
    run(TakeMessages{"u", {{"crashes", 1}}});
    run(EndProcess{1});
    run(TakeMessages{"u", {{"crashes"}}});
    const Revision sent = run(SendToActor{"u", "works", "Add", "two"});
    run(SendToActor{
        .registry = "u", .key = "works", .method = "Add", .unordered = true});
    SaveRecord save{"u", "works", run(TakeMessages{"u", {{"works", 2}}})};
    save.messages.failed = {{MessageIdAt(sent, 0), "why"}};
    save.messages.outgoing = {
        {.registry = "u", .key = "other", .method = "Add"},
        {.kind = OutgoingMessage::Kind::kSetTimer,
         .timer = "idle",
         .method = "Expire",
         .delay = raft::Millis(60'000)}};
    run(save);
    // Two patches: "state" becomes "slate", and then "plate" in place.
    for (const std::string patch :
         {"\x05\x02sl\x03\x02", "\x05\x01p\x04\x01"}) {
      SaveRecord patched{"u", "free", Revision(), patch};
      patched.base = machine_.FindRecord("u", "free")->modified;
      run(patched);
    }
    EXPECT_EQ(machine_.FindRecord("u", "free")->value, "plate");
    if (GetParam() >= 6) AddLastRun(run);
  }
};

TEST_P(StateSampleTest, Reads) {
  std::ifstream file(File(), std::ios::binary);
  std::stringstream bytes;
  bytes << file.rdbuf();
  SnapshotLoader loader;
  ASSERT_TRUE(loader.Add(bytes.str()).ok());
  absl::StatusOr<StateMachine> loaded = loader.Finish();
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  EXPECT_EQ(loaded->applied(), machine_.applied());
  EXPECT_EQ(loaded->digest(), machine_.digest());
  EXPECT_EQ(loaded->Read(Queue{"u", "held"}).count, 1u);
  EXPECT_EQ(loaded->Read(Metadata{"u"}), machine_.Read(Metadata{"u"}));
  EXPECT_EQ(loaded->Read(Lookup{"u", "held"}).hosts.size(), 1u);
  EXPECT_EQ(loaded->has_identities(), GetParam() >= 4);
  EXPECT_EQ(loaded->FindRecord("u", "free") != nullptr, GetParam() >= 4);
  EXPECT_EQ(loaded->records().FindReceipt(a_, "u", 7) != nullptr,
            GetParam() >= 4);
  EXPECT_EQ(loaded->Read(ListMessages{"u"}).keys.size(),
            GetParam() >= 5 ? GetParam() : 0U);
}

// A member of the release that introduced the version must be able to load it.
TEST_P(StateSampleTest, IsWrittenAsItWas) {
  std::ifstream file(File(), std::ios::binary);
  std::stringstream sample;
  sample << file.rdbuf();
  EXPECT_EQ(Written(), sample.str());
}

// How the sample of a new version is made:
//   bazel run //registry/state/testing:state_test --
//       --gtest_also_run_disabled_tests --gtest_filter='*DISABLED_Write/4'
TEST_P(StateSampleTest, DISABLED_Write) {
  const char* source = std::getenv("BUILD_WORKSPACE_DIRECTORY");
  ASSERT_NE(source, nullptr);
  std::ofstream file(std::string(source) + "/" + File(), std::ios::binary);
  file << Written();
  ASSERT_TRUE(file.good());
}

INSTANTIATE_TEST_SUITE_P(Version, StateSampleTest,
                         ::testing::Values(2, 3, 4, 5, 6),
                         ::testing::PrintToStringParamName());

}  // namespace
}  // namespace raregistry::registry
