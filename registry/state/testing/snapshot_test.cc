// Snapshots of the state: taken in slices while it goes on, and loaded again.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "raft/base/little_endian.h"
#include "raregistry/registry/wire/registry.pb.h"
#include "registry/state/snapshot_loader.h"
#include "registry/state/testing/state_machine_fixture.h"

namespace raregistry::registry {
namespace {

// Commands that meet each other often: few names, few sessions, all kinds.
class Commands {
 public:
  explicit Commands(uint64_t seed) : seed_(seed) {}

  uint64_t Draw(uint64_t below) { return raft::Mix(seed_, ++draws_) % below; }

  void ApplyOne(StateMachine* machine) {
    const raft::Index index = machine->applied() + 1;
    if (Draw(40) == 0) return machine->ApplyNoop(index);
    if (Draw(40) == 0) {
      machine->Apply(raft::Entry{
          .index = index,
          .kind = raft::EntryKind::kVersion,
          .payload = raft::Bytes(raft::EncodeVersion(raft::kNewestVersion))});
      return;
    }
    if (seed_ % 2 == 0)
      machine->BoundCosts(/*process_names_max=*/seed_ % 4 / 2);
    if (Draw(4) == 0) machine->FreeEnded(1 + Draw(5));
    const CommandReply reply = machine->Apply(index, Next());
    if (reply.session != SessionId(0)) sessions_.push_back(reply.session);
  }

  Command Next() {
    const uint64_t what = Draw(100);
    if (sessions_.empty() || what < 5) {
      return {.operation =
                  OpenSession{.nonce = "nonce-" + std::to_string(Draw(40)),
                              .ttl = raft::Millis(1000 * Draw(3))}};
    }
    if (what < 6) {
      return {.operation = ExpireSessions{{AnySession(), AnySession()}}};
    }
    if (what < 7) {
      return {.operation = CloseSessions{{AnySession(), AnySession()}}};
    }
    if (what < 9) {
      return {.operation = MarkSessions{static_cast<uint32_t>(Draw(4)),
                                        {AnySession(), AnySession()}}};
    }
    if (what < 10) {
      return {.operation = ForgetReplies{{{AnySession(), Sequence(Draw(60))}}}};
    }
    Command command{.session = AnySession(), .operation = Operate(what)};
    // Often again what was asked already, and now and then far ahead.
    command.sequence = Sequence(1 + Draw(60) + (Draw(30) == 0 ? 1000 : 0));
    command.acknowledged = Sequence(Draw(command.sequence.value() + 1));
    return command;
  }

  ReadOperation AnyRead() {
    switch (Draw(6)) {
      case 0:
        return Lookup{AnyRegistry(), AnyKey()};
      case 1:
        return Count{AnyRegistry(), {}};
      case 2:
        return Keys{.registry = AnyRegistry(),
                    .process = Pid{AnySession(), Draw(2)}};
      case 3:
        return Queue{.registry = AnyRegistry(), .key = AnyKey()};
      case 4:
        return Metadata{AnyRegistry()};
      default:
        return ListRegistries{};
    }
  }

 private:
  SessionId AnySession() {
    if (sessions_.empty()) return SessionId(1);
    const uint64_t newest = std::min<uint64_t>(sessions_.size(), 6);
    return sessions_[sessions_.size() - 1 - Draw(newest)];
  }
  std::string AnyRegistry() { return Draw(2) == 0 ? "u" : "d"; }
  std::string AnyKey() { return "key-" + std::to_string(Draw(12)); }

  Operation Operate(uint64_t what) {
    const std::string registry = AnyRegistry();
    const std::string key = AnyKey();
    const bool any_owner = Draw(3) == 0;
    if (what < 12) {
      return CreateRegistry{registry, registry == "u" ? kUnique : kDuplicate};
    }
    if (what < 14) {
      if (Draw(4) == 0) return DropRegistry{registry};
      if (Draw(4) == 0) return SetHost{"host:" + std::to_string(Draw(3))};
      if (Draw(3) == 0) {
        return ActFor{.nonce = "nonce-for-" + std::to_string(Draw(3)),
                      .ttl = raft::Millis(1000),
                      .holds = Draw(2) == 0,
                      .what = Register{registry, key, int64_t{1}}};
      }
      SetMetadata set{.registry = registry, .key = key};
      if (Draw(3) > 0) set.value = static_cast<int64_t>(Draw(5));
      return set;
    }
    if (what < 20) {
      const uint64_t process = 1 + Draw(4);
      ActFor act{.nonce = "nonce-for-" + std::to_string(Draw(3)),
                 .ttl = raft::Millis(1000),
                 .what = Claim{registry, key, int64_t{1}, process},
                 .fenced = true};
      if (what < 17) act.what = Unregister{registry, key, process};
      return act;
    }
    if (what < 32) {
      return Claim{registry, key, static_cast<int64_t>(Draw(5)), Draw(2)};
    }
    if (what < 50) {
      return Register{registry, key, static_cast<int64_t>(Draw(5)), Draw(2)};
    }
    if (what < 70) return Unregister{registry, key, Draw(2), any_owner};
    if (what < 92) {
      return UpdateValue{.registry = "u",
                         .key = key,
                         .change = AddValue{1},
                         .any_owner = any_owner};
    }
    if (what < 96) return EndProcess{Draw(2)};
    return EndSession{};
  }

  const uint64_t seed_;
  uint64_t draws_ = 0;
  std::vector<SessionId> sessions_;
};

absl::StatusOr<StateMachine> Load(std::string_view bytes) {
  SnapshotLoader loader;
  if (absl::Status status = loader.Add(bytes); !status.ok()) return status;
  return loader.Finish();
}

std::string TakeAll(StateMachine* machine, size_t slice) {
  std::string bytes;
  while (machine->TakeSlice(slice, &bytes)) {
  }
  return bytes;
}

// Both go on in the same way.
void ExpectSame(StateMachine a, StateMachine b, uint64_t seed) {
  ASSERT_EQ(a.applied(), b.applied());
  ASSERT_EQ(a.digest(), b.digest());
  EXPECT_EQ(b.digest(), b.RecomputeDigest());
  EXPECT_EQ(a.session_count(), b.session_count());
  EXPECT_EQ(a.registration_count(), b.registration_count());
  Commands commands(seed);
  for (int i = 0; i < 60; ++i) {
    const Command command = commands.Next();
    const raft::Index index = a.applied() + 1;
    ASSERT_EQ(a.Apply(index, command), b.Apply(index, command));
    const ReadOperation read = commands.AnyRead();
    ASSERT_EQ(a.Read(read), b.Read(read));
  }
  EXPECT_EQ(a.digest(), b.digest());
  EXPECT_EQ(b.digest(), b.RecomputeDigest());
}

// Without an old image before a change, or with a session's taken twice, or
// with one entry that was made since, this fails within the first seeds.
TEST(Snapshot, IsTheStateOfItsIndexWhateverHappensMeanwhile) {
  for (uint64_t seed = 1; seed <= 400; ++seed) {
    SCOPED_TRACE(seed);
    Commands commands(seed);
    StateMachine machine;
    for (uint64_t n = commands.Draw(400); n > 0; --n) {
      commands.ApplyOne(&machine);
    }
    const StateMachine then = machine;
    machine.BeginSnapshot();
    EXPECT_EQ(machine.snapshot_index(), then.applied());
    EXPECT_EQ(machine.snapshot_digest(), then.digest());
    const uint64_t slice = 1 + commands.Draw(300);
    const uint64_t commands_a_slice = commands.Draw(5);
    std::string bytes;
    bool more = true;
    StateMachine copy;
    std::string bytes_of_copy;
    while (more) {
      const size_t before = bytes.size();
      more = machine.TakeSlice(slice, &bytes);
      ASSERT_LE(bytes.size() - before, slice);
      ASSERT_TRUE(more || bytes.size() > before);
      for (uint64_t n = 0; n < commands_a_slice; ++n) {
        commands.ApplyOne(&machine);
      }
      // A copy goes on by itself.
      if (more && commands.Draw(10) == 0) {
        copy = machine;
        bytes_of_copy = bytes;
      }
    }
    EXPECT_FALSE(machine.snapshotting());
    EXPECT_EQ(machine.digest(), machine.RecomputeDigest());
    const absl::StatusOr<StateMachine> loaded = Load(bytes);
    ASSERT_TRUE(loaded.ok()) << loaded.status();
    ExpectSame(then, *loaded, seed);
    if (!copy.snapshotting()) continue;
    bytes_of_copy += TakeAll(&copy, 1000);
    const absl::StatusOr<StateMachine> of_copy = Load(bytes_of_copy);
    ASSERT_TRUE(of_copy.ok()) << of_copy.status();
    ExpectSame(then, *of_copy, seed);
  }
}

// Many holders of one key, so that a slice ends among them.
class SnapshotTest : public RegistrationTest {
 protected:
  void SetUp() override {
    RegistrationTest::SetUp();
    for (int i = 0; i < 30; ++i) {
      Do(i % 2 == 0 ? a_ : b_, Register{"d", "popular", std::string(100, 'v')});
    }
    for (int i = 0; i < 20; ++i) {
      Do(a_, Register{"u", "key-" + std::to_string(i), int64_t{i}});
    }
  }
  std::string Bytes() {
    machine_.BeginSnapshot();
    return TakeAll(&machine_, 512);
  }
  // The records of a snapshot, each with its length.
  static std::vector<std::string> Split(const std::string& bytes) {
    std::vector<std::string> records;
    for (size_t at = 0; at < bytes.size();) {
      size_t length = 0;
      for (int i = 3; i >= 0; --i) {
        length = length << 8 | static_cast<unsigned char>(bytes[at + i]);
      }
      records.push_back(bytes.substr(at, length + kSnapshotLengthBytes));
      at += length + kSnapshotLengthBytes;
    }
    return records;
  }
};

TEST_F(SnapshotTest, GoesOnWithinTheHoldersOfAKey) {
  const StateMachine then = machine_;
  machine_.BeginSnapshot();
  std::string bytes;
  uint64_t slices = 0;
  while (machine_.TakeSlice(200, &bytes)) {
    ++slices;
    Do(a_, Unregister{.registry = "d", .key = "popular"});
    Do(b_, Register{"d", "popular", "new"});
  }
  EXPECT_GT(slices, 10u);
  const absl::StatusOr<StateMachine> loaded = Load(bytes);
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  ExpectSame(then, *loaded, 7);
}

TEST_F(SnapshotTest, CanBeAbandoned) {
  machine_.BeginSnapshot();
  std::string bytes;
  EXPECT_TRUE(machine_.TakeSlice(100, &bytes));
  machine_.AbandonSnapshot();
  EXPECT_FALSE(machine_.snapshotting());
  EXPECT_TRUE(Load(Bytes()).ok());
}

TEST_F(SnapshotTest, AnyOrderIsTheSameState) {
  std::vector<std::string> records = Split(Bytes());
  std::reverse(records.begin() + 1, records.end() - 1);
  std::string bytes;
  for (const std::string& record : records) bytes += record;
  SnapshotLoader loader;
  for (const char c : bytes) ASSERT_TRUE(loader.Add({&c, 1}).ok());
  const absl::StatusOr<StateMachine> loaded = loader.Finish();
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  ExpectSame(machine_, *loaded, 3);
}

TEST_F(SnapshotTest, RecordsLeftOutOrTwiceAreRefused) {
  const std::vector<std::string> records = Split(Bytes());
  for (size_t victim = 0; victim < records.size(); ++victim) {
    std::string without;
    std::string twice;
    for (size_t i = 0; i < records.size(); ++i) {
      if (i != victim) without += records[i];
      twice += records[i];
      if (i == victim) twice += records[i];
    }
    EXPECT_FALSE(Load(without).ok()) << victim;
    EXPECT_FALSE(Load(twice).ok()) << victim;
  }
}

TEST_F(SnapshotTest, DamagedBytesAreRefused) {
  const std::string bytes = Bytes();
  for (size_t at = 0; at < bytes.size(); ++at) {
    std::string damaged = bytes;
    damaged[at] = static_cast<char>(damaged[at] ^ (1 << (at % 8)));
    const absl::StatusOr<StateMachine> loaded = Load(damaged);
    EXPECT_TRUE(!loaded.ok() || loaded->digest() == machine_.digest()) << at;
  }
  for (size_t length = 0; length < bytes.size(); ++length) {
    EXPECT_FALSE(Load(bytes.substr(0, length)).ok()) << length;
  }
  EXPECT_FALSE(Load(bytes + bytes).ok());
}

// What the head says of the state must be what comes of the rest.
TEST_F(SnapshotTest, AnotherStatesHeadIsRefused) {
  std::vector<std::string> records = Split(Bytes());
  wire::SnapshotRecord head;
  ASSERT_TRUE(head.ParseFromString(records[0].substr(kSnapshotLengthBytes)));
  const auto with = [&](wire::SnapshotRecord changed) {
    std::string bytes = changed.SerializeAsString();
    bytes = std::string{static_cast<char>(bytes.size()), 0, 0, 0} + bytes;
    for (size_t i = 1; i < records.size(); ++i) bytes += records[i];
    return Load(bytes).status();
  };
  EXPECT_TRUE(with(head).ok());
  wire::SnapshotRecord changed = head;
  changed.mutable_head()->set_version(raft::kNewestVersion.value() + 1);
  EXPECT_TRUE(absl::IsFailedPrecondition(with(changed)));
  changed = head;
  changed.mutable_head()->set_digest_low(1);
  EXPECT_TRUE(absl::IsDataLoss(with(changed)));
  changed = head;
  changed.mutable_head()->set_index(3);  // before what follows
  EXPECT_TRUE(absl::IsDataLoss(with(changed)));
}

// The last session has released the even processes up to 600.
class ReleasedSnapshotTest : public SnapshotTest {
 protected:
  void SetUp() override {
    SnapshotTest::SetUp();
    machine_.Apply(raft::Entry{
        .index = machine_.applied() + 1,
        .kind = raft::EntryKind::kVersion,
        .payload = raft::Bytes(raft::EncodeVersion(raft::Version(4)))});
    for (uint64_t process = 2; process <= 600; process += 2) {
      Do(a_, Fenced(EndProcess{process}));
    }
  }
  static ActFor Fenced(ActFor::What what) {
    return {.nonce = "client-x",
            .ttl = raft::Millis(1000),
            .what = std::move(what),
            .fenced = true};
  }
  // Why the snapshot is refused after `change` has seen each of its records.
  template <typename F>
  std::string RefusalAfter(F change) {
    std::string bytes;
    for (const std::string& one : Split(Bytes())) {
      wire::SnapshotRecord record;
      EXPECT_TRUE(record.ParseFromString(one.substr(kSnapshotLengthBytes)));
      change(&record);
      raft::little_endian::Put(static_cast<uint32_t>(record.ByteSizeLong()),
                               &bytes);
      record.AppendToString(&bytes);
    }
    return std::string(Load(bytes).status().message());
  }
};

TEST_F(ReleasedSnapshotTest, KeepsTheFencesOfItsIndex) {
  machine_.BeginSnapshot();
  Do(a_, Fenced(EndProcess{601}));  // which raises the floor from 88 to 90
  absl::StatusOr<StateMachine> loaded = Load(TakeAll(&machine_, 512));
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  machine_ = *std::move(loaded);
  for (const uint64_t process : {1, 87, 88, 89, 90, 599, 600, 601}) {
    EXPECT_EQ(Do(a_, Fenced(Register{"d", "k", "v", process})).error,
              process <= 88 || process % 2 == 0 ? Error::kConflict : Error::kOk)
        << process;
  }
}

TEST_F(ReleasedSnapshotTest, ImpossibleListsAreRefused) {
  using Session = wire::SnapshotSession;
  void (*const changes[])(Session*) = {
      [](Session* s) { s->add_released(602); },
      [](Session* s) { s->mutable_released()->RemoveLast(); },
      [](Session* s) { s->mutable_released()->SwapElements(0, 1); },
      [](Session* s) { s->set_released_floor(s->released(0)); }};
  EXPECT_EQ(RefusalAfter([](wire::SnapshotRecord*) {}), "");
  for (const auto change : changes) {
    const std::string refusal = RefusalAfter([&](wire::SnapshotRecord* record) {
      if (record->session().released_size() > 0) {
        change(record->mutable_session());
      }
    });
    EXPECT_TRUE(refusal.ends_with("impossible released processes")) << refusal;
  }
}

TEST_F(ReleasedSnapshotTest, IsRefusedBelowVersionFour) {
  const std::string refusal = RefusalAfter([](wire::SnapshotRecord* record) {
    if (record->has_head()) record->mutable_head()->set_version(3);
  });
  EXPECT_TRUE(refusal.ends_with("before cluster version 4")) << refusal;
}

TEST(Snapshot, OfNothing) {
  StateMachine machine;
  machine.BeginSnapshot();
  const absl::StatusOr<StateMachine> loaded = Load(TakeAll(&machine, 100));
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  EXPECT_EQ(loaded->applied(), raft::Index(0));
}

}  // namespace
}  // namespace raregistry::registry
