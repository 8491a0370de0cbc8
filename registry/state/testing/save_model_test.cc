// Compares random histories of saves, deletions and session ends with the
// reference model, while snapshots are taken in small slices.
#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "registry/checker/model.h"
#include "registry/state/snapshot_loader.h"
#include "registry/state/testing/state_machine_fixture.h"

namespace raregistry::registry {
namespace {

class SaveHistory {
 public:
  // Counts the results of saves, and the snapshots, in `seen`.
  SaveHistory(uint64_t seed, std::map<std::string, int>* seen)
      : seed_(seed), seen_(seen) {
    const raft::Version version(seed % 2 == 0 ? 4 : 5);
    model_.SetVersion(raft::Index(1), version);
    machine_.Apply(
        raft::Entry{.index = raft::Index(1),
                    .kind = raft::EntryKind::kVersion,
                    .payload = raft::Bytes(raft::EncodeVersion(version))});
    admin_by_ = Apply({.operation =
                           TakeAdminSecret{std::string(kSecretHashBytes, 's')}})
                    .revision;
    admin_ =
        Apply({.operation = OpenSession{"permanent"}, .by = admin_by_}).session;
    const CreateAccount account{
        .grants = {ParseGrant("call:*").value()},
        .secret_sha256 = std::string(kSecretHashBytes, 'c')};
    const Revision by = Run(admin_, ChangeAccount{"caller", account}).revision;
    caller_ = Apply({.operation = OpenSession{"only-calls", kTtlMax}, .by = by})
                  .session;
  }

  void Step() {
    ChangeSomething();
    ListRecords list{.registry = AnyRegistry(),
                     .limit = Below(4),
                     .keys_only = Below(4) == 0};
    const KeyRange range{AnyKey(), AnyKey()};
    if (range.from < range.to) list.range = range;
    if (Below(2) == 0) list.after = AnyKey();
    EXPECT_EQ(machine_.ReadAs(Revision(), list),
              model_.ReadAs({}, list, machine_.applied()));
    if (Below(3) == 0) machine_.FreeEnded(Below(5));
    ContinueSnapshot();
  }

 private:
  uint32_t Below(uint32_t n) { return raft::Mix(seed_, ++draws_) % n; }
  std::string AnyRegistry() { return Below(4) == 0 ? "rare" : "usual"; }
  std::string AnyKey() { return "k" + std::to_string(Below(6)); }
  static std::string Nonce(uint32_t client) {
    return "client-" + std::to_string(client);
  }

  CommandReply Apply(const Command& command) {
    const raft::Index index = machine_.applied() + 1;
    CommandReply reply = machine_.Apply(index, EncodeCommand(command));
    EXPECT_EQ(reply, model_.Apply(index, command)) << raft::Describe(command);
    EXPECT_EQ(machine_.digest(), machine_.RecomputeDigest());
    return reply;
  }
  CommandReply Run(SessionId session, Operation operation) {
    ++sequence_;
    last_ = {session, sequence_, sequence_, std::move(operation),
             session == admin_ ? admin_by_ : Revision()};
    return Apply(last_);
  }

  void ChangeSomething() {
    const uint32_t client = Below(sessions_.size());
    SessionId& session = sessions_[client];
    const std::string registry = AnyRegistry();
    // With a single key, the registry is sometimes empty and can be dropped.
    const std::string key = registry == "rare" ? "k0" : AnyKey();
    const uint32_t choice = Below(40);
    if (!machine_.HasSession(session)) {
      session =
          Apply({.operation = OpenSession{Nonce(client), kTtlMax}}).session;
    } else if (choice == 0) {
      Run(admin_, EndSession{session});
    } else if (choice == 1) {
      constexpr const char* kGrants[] = {"call:*", "write:*", "admin:usual:k1"};
      const char* grant = Below(3) == 0 ? kGrants[Below(3)] : "cluster";
      Run(admin_, ChangeAccount{"anonymous",
                                AllowAccount{{ParseGrant(grant).value()}}});
    } else if (choice < 5) {
      Run(admin_,
          CreateRegistry{registry, Below(9) == 0 ? kDuplicate : kUnique});
    } else if (choice < 7) {
      Run(admin_, DropRegistry{registry});
    } else if (choice < 10) {
      Run(admin_, Unregister{registry, key, 0, /*any_owner=*/true});
    } else if (choice < 14) {
      Run(session, Claim{registry, key, "actor"});
    } else if (choice < 16) {
      Apply(last_);
    } else if (choice == 16) {
      constexpr const char* kGrants[] = {"read:*", "call:rare", "call:usual:k",
                                         "call:usual:k1", "write:*"};
      Run(admin_,
          ChangeAccount{"caller",
                        AllowAccount{{ParseGrant(kGrants[Below(5)]).value()}}});
    } else {
      Save(session, {registry, key});
    }
  }

  void Save(SessionId session, SaveRecord save) {
    const ReadReply name = machine_.Read(Lookup{save.registry, save.key});
    for (const Registration& holder : name.registrations) {
      if (Below(12) != 0) session = holder.pid.session;
      if (Below(12) != 0) save.token = holder.revision;
    }
    if (Below(20) == 0) ++save.token;
    if (Below(5) != 0) save.value = std::string(size_t{10} * Below(4), 'v');
    for (uint32_t calls = Below(4); calls > 0; --calls) {
      save.calls.push_back(
          {.session =
               Below(40) == 0 ? admin_ : sessions_[Below(sessions_.size())],
           .slot = Below(4),
           .sequence = Sequence(sequence_.value() / 16 + Below(4)),
           .failed = Below(2) == 0,
           .response = std::string(Below(20), 'r')});
      if (Below(4) == 0) save.calls.back().session = caller_;
    }
    const uint64_t records =
        machine_.records().record_bytes() +
        machine_.records().RecordGrowth(machine_.TypeOf(save.registry), save);
    const uint64_t receipts = machine_.records().receipt_bytes() +
                              machine_.records().ReceiptGrowth(save);
    const CommandReply reply =
        Below(8) == 0
            ? Run(session,
                  ActFor{.nonce = Nonce(Below(sessions_.size())), .what = save})
            : Run(session, save);
    ++(*seen_)[reply.error == Error::kConflict
                   ? reply.detail
                   : std::string(ToString(reply.error))];
    for (const CallConflict& conflict : reply.conflicts) {
      (*seen_)["denied call"] +=
          conflict.kind == CallConflict::Kind::kNoSession &&
          !conflict.response.empty();
    }
    if (reply.error != Error::kOk) return;
    EXPECT_EQ(machine_.records().record_bytes(), records);
    EXPECT_EQ(machine_.records().receipt_bytes(), receipts);
  }

  void ContinueSnapshot() {
    if (!machine_.snapshotting()) {
      at_cut_ = machine_;
      at_cut_.FreeEnded(UINT64_MAX);
      bytes_.clear();
      machine_.BeginSnapshot();
    }
    // Sometimes the history continues from a loaded state.
    const bool restarts = bytes_.empty() && Below(4) == 0;
    if (machine_.TakeSlice(restarts ? SIZE_MAX : 1 + Below(120), &bytes_)) {
      return;
    }
    SnapshotLoader loader;
    ASSERT_EQ(loader.Add(bytes_), absl::OkStatus());
    absl::StatusOr<StateMachine> loaded = loader.Finish();
    ASSERT_TRUE(loaded.ok()) << loaded.status();
    EXPECT_EQ(loaded->RecomputeDigest(), at_cut_.digest());
    EXPECT_EQ(loaded->records().record_bytes(),
              at_cut_.records().record_bytes());
    EXPECT_EQ(loaded->records().receipt_bytes(),
              at_cut_.records().receipt_bytes());
    EXPECT_EQ(loaded->records().receipt_count(),
              at_cut_.records().receipt_count());
    EXPECT_EQ(loaded->Read(ListRecords{"usual"}),
              model_.Read(ListRecords{"usual"}, at_cut_.applied()));
    if (restarts) machine_ = *std::move(loaded);
    ++(*seen_)["snapshot"];
  }

  uint64_t seed_;
  uint64_t draws_ = 0;
  std::map<std::string, int>* seen_;
  StateMachine machine_;
  checker::Model model_;
  Revision admin_by_;
  SessionId admin_;
  SessionId caller_;  // of the account `caller`
  std::array<SessionId, 3> sessions_;
  Sequence sequence_;
  Command last_;
  StateMachine at_cut_;
  std::string bytes_;
};

TEST(SaveModel, RepliesAndSnapshotsMatchTheModel) {
  std::map<std::string, int> seen;
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE(seed);
    SaveHistory history(seed, &seen);
    for (int step = 0; step < 1500 && !HasFailure(); ++step) history.Step();
  }
  for (const char* result :
       {"ok", "duplicate", "obsolete", "not_owner", "already_registered",
        "not_found", "kind_mismatch", "invalid", "permission_denied",
        "snapshot", "denied call"}) {
    EXPECT_GT(seen[result], 100) << result;
  }
}

}  // namespace

}  // namespace raregistry::registry
