// Compares random histories of messages, timers and patches with the reference
// model, while the clock jumps and snapshots are taken in small slices.
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "registry/checker/model.h"
#include "registry/protocol/record_patch.h"
#include "registry/state/snapshot_loader.h"
#include "registry/state/testing/state_machine_fixture.h"

namespace raregistry::registry {
namespace {

class MessageHistory {
 public:
  // Counts results and situations in `seen`.
  MessageHistory(uint64_t seed, std::map<std::string, uint64_t>* seen)
      : seed_(seed), seen_(*seen) {
    machine_.Apply(raft::Entry{
        .index = raft::Index(1),
        .kind = raft::EntryKind::kVersion,
        .payload = raft::Bytes(raft::EncodeVersion(kMessagesSince))});
    model_.SetVersion(raft::Index(1), kMessagesSince);
    admin_by_ = Apply({.operation =
                           TakeAdminSecret{std::string(kSecretHashBytes, 's')}})
                    .revision;
    admin_ =
        Apply({.operation = OpenSession{"permanent"}, .by = admin_by_}).session;
    Run(admin_, CreateRegistry{"usual", kUnique});
    Run(admin_, CreateRegistry{"usual.hosts", kDuplicate});
  }

  void Upgrade() {
    machine_.Apply(raft::Entry{
        .index = machine_.applied() + 1,
        .kind = raft::EntryKind::kVersion,
        .payload = raft::Bytes(raft::EncodeVersion(kSchedulingSince))});
    model_.SetVersion(machine_.applied(), kSchedulingSince);
    // The model has an entry for every revision that is read.
    Run(admin_, CreateRegistry{"usual", kUnique});
  }

  void Step() {
    if (Below(4) == 0) now_ = now_ + raft::Millis(Below(2'000));
    if (Below(30) == 0) now_ = now_ + raft::Millis(Below(150'000));
    if (Below(300) == 0) now_ = now_ + raft::Millis(-int64_t{Below(600'000)});
    ChangeSomething();
    CompareReads();
    if (Below(3) == 0) machine_.FreeEnded(Below(5));
    ContinueSnapshot();
  }

 private:
  uint32_t Below(uint32_t n) { return raft::Mix(seed_, ++draws_) % n; }
  bool upgraded() const { return machine_.version() >= kSchedulingSince; }
  std::string AnyType() { return Below(8) == 0 ? "rare" : "usual"; }
  std::string AnyKey() { return "k" + std::to_string(Below(4)); }
  raft::Duration AnyDelay() {
    if (Below(200) == 0) return raft::Duration(kDelayMax.value() + 1);
    return raft::Millis(Below(3) == 0 ? Below(5'000) : 0);
  }
  std::string AnyMethod() {
    return std::string(Below(100) == 0 ? 65 * Below(2) : 1, 'm');
  }
  static std::string Nonce(uint32_t client) {
    return "client-" + std::to_string(client);
  }
  std::vector<ActorMessage> Listed(const ListMessages& list) const {
    return machine_.Read(list).messages.value_or(MessagePage()).messages;
  }
  Registration HolderOf(const std::string& type, const std::string& key) const {
    const auto holders = machine_.Read(Lookup{type, key}).registrations;
    return holders.empty() ? Registration() : holders.front();
  }

  CommandReply Apply(const Command& command) {
    const raft::Index index = machine_.applied() + 1;
    CommandReply reply = machine_.Apply(index, EncodeCommand(command));
    EXPECT_EQ(reply, model_.Apply(index, command)) << raft::Describe(command);
    ++seen_[reply.error == Error::kPermissionDenied
                ? "denied"
                : std::string(ToString(reply.error)) + " " + reply.detail];
    return reply;
  }
  CommandReply Run(SessionId session, Operation operation) {
    ++sequence_;
    last_ = {session,
             sequence_,
             sequence_,
             std::move(operation),
             session == admin_ ? admin_by_ : Revision(),
             now_};
    return Apply(last_);
  }

  void ChangeSomething() {
    const uint32_t client = Below(sessions_.size());
    SessionId& session = sessions_[client];
    const std::string type = AnyType();
    const std::string key = AnyKey();
    const uint32_t choice = Below(100);
    if (!machine_.HasSession(session)) {
      session =
          Apply({.operation = OpenSession{Nonce(client), kTtlMax}}).session;
      if (Below(4) != 0) Run(session, Register{"usual.hosts", "host", ""});
    } else if (choice < 2) {
      Run(admin_, EndSession{session});
    } else if (choice < 8) {
      Administer(type);
    } else if (choice < 13) {
      Run(admin_, ForceRelease{type, key});
    } else if (choice < 16) {
      Run(session, Claim{type, key, Below(3) == 0 ? "lock" : "actor", 1});
    } else if (choice < 18) {
      Apply(last_);
    } else if (choice < 24) {
      Resolve(Below(4) == 0 ? session : admin_, type);
    } else if (choice < 26 && upgraded()) {
      Import(Below(2) == 0 ? "rare" : type);
    } else if (choice < 36) {
      Send(session, type, key);
    } else if (choice < 66) {
      Take(session, type);
    } else {
      Save(session, {type, key});
    }
  }

  void Administer(const std::string& type) {
    constexpr const char* kGrants[] = {"call:usual:k1", "write:usual",
                                       "write:usual:k1"};
    const char* grant = Below(6) == 0 ? kGrants[Below(3)] : "cluster";
    Run(admin_,
        ChangeAccount{"anonymous", AllowAccount{{ParseGrant(grant).value()}}});
    if (Below(3) == 0) Run(admin_, CreateRegistry{"rare", kUnique});
    if (Below(3) == 0) Run(admin_, CreateRegistry{"rare.hosts", kDuplicate});
    if (Below(2) == 0) return;
    for (const std::string& key : machine_.Read(Keys{"rare"}).keys) {
      Run(admin_, ForceRelease{"rare", key});
    }
    for (const std::string& key : machine_.Read(ListRecords{"rare"}).keys) {
      Run(admin_, SaveRecord{"rare", key, Revision(), ""});
    }
    Run(admin_, DropRegistry{type == "rare" ? "rare.hosts" : "rare"});
  }

  void Send(SessionId session, const std::string& type,
            const std::string& key) {
    SendToActor send{type, key, AnyMethod(), "r", AnyDelay(), Below(4) == 0};
    if (Below(4) == 0) {
      if (Below(2) == 0) send.session = sessions_[Below(sessions_.size())];
      ActFor act{.nonce = Nonce(Below(sessions_.size())),
                 .sequence = Below(2) == 0 ? sequence_ : Sequence(),
                 .what = send};
      // This client reuses its numbers.
      if (Below(3) == 0) {
        act = {.nonce = "over-http",
               .ttl = kTtlMax,
               .sequence = Sequence(1 + sequence_.value() / 300),
               .what = send};
      }
      Run(session, act);
      return;
    }
    // Rarely, more messages or more bytes than one delivery takes.
    const uint32_t burst = Below(400);
    if (burst == 0) send.request.assign(kValueBytesMax, 'r');
    for (int n = burst == 0 ? 5 : burst < 3 ? 70 : 1; n > 0; --n) {
      Run(session, send);
    }
  }

  void Take(SessionId session, const std::string& type) {
    TakeMessages take{type};
    if (upgraded()) {
      take.allowance =
          static_cast<Allowance>(Below(2) == 0 ? 4 + Below(2) : Below(6));
    }
    for (uint32_t n = 1 + Below(2); n > 0; --n) {
      const std::string key = AnyKey();
      const Registration holder = HolderOf(type, key);
      if (holder.revision != Revision() && Below(2) == 0) {
        session = holder.pid.session;
      }
      take.actors.push_back({key, Below(8) == 0 ? Below(3) : 1,
                             holder.revision + (Below(16) == 0 ? 1 : 0)});
    }
    const Revision id = machine_.CreatedOf(type).value_or(Revision());
    seen_[upgraded() ? "caution 6" : "caution"] +=
        machine_.mailboxes().CautionOf(id, now_, machine_.version()) != nullptr;
    const CommandReply reply = Run(session, take);
    if (reply.error != Error::kOk || !reply.conflicts.empty()) return;
    ++seen_["taken"];
    const TakeMessages::Actor& first = take.actors.front();
    seen_["replaced"] += first.token != Revision() &&
                         HolderOf(type, first.key).revision != first.token;
  }

  void Resolve(SessionId session, const std::string& type) {
    ResolveMessages resolve{.registry = type, .discard = Below(2) == 0};
    resolve.reschedule = upgraded() && Below(resolve.discard ? 20 : 2) == 0;
    // The clock goes back, so that some timers were sent in the future.
    if (resolve.reschedule) now_ = now_ + raft::Millis(-int64_t{Below(40'000)});
    const ReadReply all = machine_.Read(ListMessages{type});
    for (size_t i = 0; i < all.keys.size(); ++i) {
      if (Below(type == "rare" || resolve.reschedule ? 1 : 6) != 0) continue;
      resolve.messages.push_back({all.keys[i], all.messages->messages[i].id});
    }
    resolve.messages.push_back({AnyKey(), ActorMessageId(1)});
    seen_[resolve.reschedule ? "rescheduled"
          : resolve.discard  ? "discarded"
                             : "retried"] += Run(session, resolve).removed;
  }

  void Import(const std::string& type) {
    ImportMessages all{type, AnyKey(), Below(3)};
    for (uint32_t n = Below(5); n > 0; --n) {
      const auto kind = static_cast<ActorMessage::Kind>(Below(4));
      const bool has_source =
          (kind != ActorMessage::Kind::kSingle) == (Below(50) != 0);
      all.messages.push_back({AnyKey(), kind, has_source ? AnyKey() : "",
                              AnyMethod(), "r", now_, now_ + AnyDelay(),
                              Below(8) == 0});
    }
    seen_["imported"] += Run(admin_, all).removed;
  }

  void ChangeValueOf(SaveRecord* save) {
    const StoredRecord* old = machine_.FindRecord(save->registry, save->key);
    save->value = old == nullptr ? std::string(80, 'v') : old->value;
    if (save->value->size() < 70 || Below(2) == 0) {
      save->value->resize(70 + Below(20), 'w');
    }
    save->value->at(Below(save->value->size())) = static_cast<char>(Below(256));
    if (old == nullptr) return;
    std::optional<std::string> patch = MakePatch(old->value, *save->value);
    if (!patch.has_value()) return;
    save->base = old->modified + (Below(8) == 0 ? 1 : 0);
    save->value = std::move(patch);
    if (Below(6) == 0) {
      save->value->at(Below(save->value->size())) =
          static_cast<char>(Below(256));
    }
  }

  void Save(SessionId session, SaveRecord save) {
    const Registration holder = HolderOf(save.registry, save.key);
    if (holder.revision != Revision()) session = holder.pid.session;
    save.token = holder.revision;
    MessageChanges& changes = save.messages;
    ActorMessageId cause;
    for (const ActorMessage& one :
         Listed({save.registry, KeyRange::OfKey(save.key)})) {
      if (one.taken() ? Below(8) == 0 : Below(400) != 0) continue;
      cause = one.id;
      const bool fails = Below(6) == 0;
      if (fails) changes.failed.push_back({one.id, "why"});
      if (!fails || Below(20) == 0) changes.done.push_back(one.id);
    }
    changes.finish = Below(4) != 0;
    for (uint32_t n = Below(3); n > 0; --n) {
      const auto kind =
          static_cast<OutgoingMessage::Kind>(Below(upgraded() ? 5 : 3));
      raft::Duration delay = AnyDelay();
      if (kind == OutgoingMessage::Kind::kSetTimerAt) {
        delay = delay + (now_.micros() - Below(2'000'000) + 1'000'000);
      }
      changes.outgoing.push_back({kind, AnyType(), AnyKey(), AnyKey(),
                                  AnyMethod(), "request", delay, cause});
    }
    if (Below(2) == 0) ChangeValueOf(&save);
    const uint64_t records =
        machine_.records().record_bytes() +
        machine_.records().RecordGrowth(machine_.TypeOf(save.registry), save);
    if (Run(session, save).error != Error::kOk) return;
    EXPECT_EQ(machine_.records().record_bytes(), records);
    seen_["done"] += changes.done.size();
    seen_["failed"] += changes.failed.size();
    seen_["patched"] += save.base != Revision();
  }

  void CompareReads() {
    const raft::Index at = machine_.applied();
    EXPECT_EQ(machine_.digest(), machine_.RecomputeDigest());
    uint64_t bytes = 0;
    for (const std::string type : {"usual", "rare"}) {
      EXPECT_EQ(machine_.Read(ListMessages{type}),
                model_.Read(ListMessages{type}, at));
      EXPECT_EQ(machine_.Read(ListRecords{type}),
                model_.Read(ListRecords{type}, at));
      EXPECT_EQ(machine_.Read(List{type}), model_.Read(List{type}, at));
      MessageTotals totals = machine_.MessageTotalsByType(now_)[type];
      totals.longest_wait = {};
      const auto in_future = std::exchange(totals.sent_in_future, 0);
      uint64_t counted = 0;
      model_.ForEachMessage(type, {}, at, [&](const auto&, const auto& one) {
        counted += WasSentInTheFuture(one, now_) ? 1 : 0;
      });
      EXPECT_EQ(in_future, counted);
      EXPECT_EQ(totals, model_.TotalsAt(type, at));
      bytes += totals.bytes;
    }
    EXPECT_EQ(machine_.messages().bytes(), bytes);
    ListMessages list{
        .registry = AnyType(), .limit = Below(4), .failing = Below(2) == 0};
    if (Below(2) == 0) list.range = KeyRange::OfKey(AnyKey());
    if (Below(3) == 0) list.after = {AnyKey(), MessageIdAt(at - 1, 0)};
    if (list.range.one() && Below(4) != 0) {
      list.token = HolderOf(list.registry, list.range.from).revision;
    }
    EXPECT_EQ(machine_.ReadAs(Revision(), list), model_.ReadAs({}, list, at));
    for (const ActorMessage& one : Listed(list)) {
      seen_["interrupted"] += one.interruptions > 0;
      seen_["parked"] += one.parked();
      seen_["last run"] += one.last_run;
    }
  }

  void ContinueSnapshot() {
    if (!machine_.snapshotting()) {
      at_cut_ = machine_;
      at_cut_.FreeEnded(UINT64_MAX);
      model_.Forget(machine_.applied());
      bytes_.clear();
      machine_.BeginSnapshot();
    }
    // Sometimes the history continues from a loaded state.
    const bool restarts = bytes_.empty() && Below(4) == 0;
    const size_t slice = Below(50) == 0 ? 100'000 : 1 + Below(300);
    if (machine_.TakeSlice(restarts ? SIZE_MAX : slice, &bytes_)) return;
    SnapshotLoader loader;
    ASSERT_EQ(loader.Add(bytes_), absl::OkStatus());
    absl::StatusOr<StateMachine> loaded = loader.Finish();
    ASSERT_TRUE(loaded.ok()) << loaded.status();
    EXPECT_EQ(loaded->RecomputeDigest(), at_cut_.digest());
    EXPECT_EQ(loaded->memory(), at_cut_.memory());
    EXPECT_EQ(loaded->Read(ListMessages{"usual"}),
              model_.Read(ListMessages{"usual"}, at_cut_.applied()));
    if (restarts) machine_ = *std::move(loaded);
    ++seen_["snapshot"];
  }

  uint64_t seed_;
  uint64_t draws_ = 0;
  std::map<std::string, uint64_t>& seen_;
  StateMachine machine_;
  checker::Model model_;
  ClusterTime now_{int64_t{1} << 50};
  Revision admin_by_;
  SessionId admin_;
  std::array<SessionId, 3> sessions_;
  Sequence sequence_;
  Command last_;
  StateMachine at_cut_;
  std::string bytes_;
};

TEST(MessageModel, RepliesAndSnapshotsMatchTheModel) {
  std::map<std::string, uint64_t> seen;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    MessageHistory history(seed, &seen);
    for (uint64_t step = 0; step < 1500 && !HasFailure(); ++step) {
      if (step == (seed % 4) * 500) history.Upgrade();
      history.Step();
    }
  }
  for (const char* result : {"taken",
                             "replaced",
                             "done",
                             "failed",
                             "interrupted",
                             "parked",
                             "caution",
                             "caution 6",
                             "last run",
                             "rescheduled",
                             "imported",
                             "conflict hosts",
                             "conflict first",
                             "conflict sequence reused",
                             "discarded",
                             "retried",
                             "patched",
                             "snapshot",
                             "denied",
                             "conflict message",
                             "conflict messages",
                             "conflict base",
                             "invalid patch",
                             "invalid token",
                             "not_found type",
                             "not_found type rare",
                             "not_found session",
                             "too_large delay"}) {
    EXPECT_GT(seen[result], 10) << result;
  }
}

}  // namespace
}  // namespace raregistry::registry
