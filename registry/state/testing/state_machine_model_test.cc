// The state machine against the checker's model: RapidCheck draws the commands,
// both apply them, and every answer must be the same.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>
#include <rapidcheck/state.h>

#include <algorithm>
#include <cstdint>
#include <ostream>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "registry/protocol/generators.h"
#include "registry/state/state_machine.h"
#include "registry/state/testing/tracked_model.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

using testing::DrawInRange;

// The thing itself: one replica that gets bytes, one that gets values.
struct Replicas {
  StateMachine first;
  StateMachine second;
};

// ------------------------------------------------------------ random commands

std::string Pick(std::vector<std::string> from) {
  return *rc::gen::elementOf(std::move(from));
}
std::string PickRegistry() { return Pick({"u", "u", "d", "d", "missing"}); }
std::string PickKey() { return Pick({"a", "b", "c"}); }
uint64_t PickProcess() { return DrawInRange<uint64_t>(0, 2); }
Value PickValue() {
  switch (DrawInRange(0, 3)) {
    case 0:
      return Pick({"", "v", "w"});
    case 1:
      return DrawInRange<int64_t>(-2, 3);
    default:
      return *rc::gen::elementOf(std::vector<int64_t>{INT64_MIN, INT64_MAX});
  }
}
SessionId PickSession(const TrackedModel& model) {
  const size_t count = model.opened().size();
  if (count == 0) return SessionId(1);
  // The newest is most likely open.
  const size_t back = DrawInRange<size_t>(0, std::min<size_t>(count, 4));
  return model.opened()[count - 1 - back];
}

std::variant<SetValue, AddValue> PickChange() {
  if (testing::DrawBool()) return SetValue{.value = PickValue()};
  return AddValue{.amount = *rc::gen::elementOf(
                      std::vector<int64_t>{INT64_MIN, -1, 0, 1, INT64_MAX})};
}

ActFor::What PickActing() {
  const std::string registry = PickRegistry();
  const std::string key = PickKey();
  const uint64_t process = PickProcess();
  switch (DrawInRange(0, 9)) {
    case 0:
      return StayOpen{};
    case 1:
      return EndSession{};
    case 2:
      return Unregister{.registry = registry, .key = key, .process = process};
    case 3:
      return Claim{registry, key, PickValue(), process};
    case 4:
    case 5:
      return UpdateValue{.registry = registry,
                         .key = key,
                         .change = PickChange(),
                         .process = process};
    case 6:
      return EndProcess{process};
    default:
      return Register{registry, key, PickValue(), process};
  }
}

ActFor PickActFor(const TrackedModel& model) {
  ActFor act{.nonce = Pick({"nonce-one", "nonce-two", "nonce-four"}),
             .holds = DrawInRange(0, 4) == 0,
             .what = PickActing()};
  if (DrawInRange(0, 4) > 0) act.ttl = raft::Millis(10'000);
  if (DrawInRange(0, 4) == 0) {
    const uint64_t now = model.applied().value();
    act.held = Revision(DrawInRange<uint64_t>(0, now + 1));
  }
  if (std::holds_alternative<UpdateValue>(act.what)) {
    act.sequence = Sequence(DrawInRange<uint64_t>(0, 6));
  }
  // Now and then a guard is on a command that cannot have it.
  const bool anywhere = DrawInRange(0, 10) == 0;
  if (anywhere || std::holds_alternative<Register>(act.what) ||
      std::holds_alternative<Claim>(act.what)) {
    act.kind = testing::DrawMaybe<RegistryKind>();
  }
  act.fenced = std::holds_alternative<EndProcess>(act.what) ||
               ((anywhere || ProcessOf(act) != 0) && testing::DrawBool());
  return act;
}

// A few secrets and certificates, some of which an account has.
std::string SecretOf(char which) {
  return std::string(kSecretHashBytes, which);
}
Caller PickCaller() {
  switch (DrawInRange(0, 8)) {
    case 0:
    case 1:
      return {};
    case 2:
      return {.certificates = {"stranger.example", "orders.example"}};
    case 3:
    case 4:
      return {.secret_sha256 = SecretOf('A')};
    default:
      return {.secret_sha256 = SecretOf(Pick({"B", "C", "D"})[0])};
  }
}

std::vector<Grant> PickGrants() {
  std::vector<Grant> grants;
  for (int more = DrawInRange(0, 3); more > 0; --more) {
    Grant& grant = grants.emplace_back();
    grant.right = static_cast<Right>(DrawInRange(1, 6));
    if (grant.right == Right::kCluster || testing::DrawBool()) continue;
    grant.registry = PickRegistry();
    grant.prefix = Pick({"", "a", "b", "bb"});
  }
  return grants;
}

ChangeAccount PickChangeOfAccount() {
  ChangeAccount change{.account = Pick({"orders", "admin", "anonymous", "b"})};
  const std::string secret = SecretOf(Pick({"A", "B", "C"})[0]);
  switch (DrawInRange(0, 6)) {
    case 0:
      change.what = RemoveAccount{};
      break;
    case 1:
      change.what = RenewSecret{secret};
      break;
    case 2:
      change.what = CreateAccount{.grants = PickGrants(),
                                  .certificates = {"orders.example"}};
      break;
    case 3:
      change.what = CreateAccount{PickGrants(), secret};
      break;
    default:
      change.what = AllowAccount{PickGrants()};
  }
  return change;
}

Operation PickOperation(const TrackedModel& model) {
  const std::string registry = PickRegistry();
  const std::string key = PickKey();
  const uint64_t process = PickProcess();
  const bool any_owner = DrawInRange(0, 6) == 0;
  const int kind = DrawInRange(0, 70);
  if (kind < 15) {
    return Register{.registry = registry,
                    .key = key,
                    .value = PickValue(),
                    .process = process};
  }
  if (kind < 21 && any_owner && testing::DrawBool()) {
    ForceRelease force{registry, key, Revision(DrawInRange<uint64_t>(0, 12))};
    if (!model.Held().empty() && DrawInRange(0, 4) > 0) {
      const HeldName held = *rc::gen::elementOf(model.Held());
      force = {held.registry, held.key, held.registration.revision};
    }
    if (testing::DrawBool()) force.record = testing::DrawBool() ? "v" : "";
    return force;
  }
  if (kind < 21) {
    return Unregister{.registry = registry,
                      .key = key,
                      .process = process,
                      .any_owner = any_owner};
  }
  if (kind < 31) {
    return UpdateValue{.registry = registry,
                       .key = key,
                       .change = PickChange(),
                       .process = process,
                       .any_owner = any_owner};
  }
  if (kind < 34) return EndProcess{.process = process};
  if (kind < 38) {
    const RegistryKind usual =
        registry == "d" ? RegistryKind::kDuplicate : RegistryKind::kUnique;
    const RegistryKind any = testing::Draw<RegistryKind>();
    return CreateRegistry{.registry = registry == "missing" ? "u" : registry,
                          .kind = DrawInRange(0, 3) == 0 ? any : usual};
  }
  if (kind < 50) {
    return Claim{.registry = registry,
                 .key = key,
                 .value = PickValue(),
                 .process = process};
  }
  if (kind < 52) {
    SetMetadata set{.registry = registry, .key = key};
    if (testing::DrawBool()) set.value = PickValue();
    return set;
  }
  if (kind < 53) return DropRegistry{.registry = registry};
  if (kind < 55)
    return SetHost{.address = *rc::gen::element<std::string>("a:1", "b:2", "")};
  if (kind < 64) return PickActFor(model);
  if (kind < 69) return PickChangeOfAccount();
  EndSession end;
  if (testing::DrawBool()) end.target = PickSession(model);
  return end;
}

// An update of a key that is held, by its holder: most of those drawn blindly
// meet a key that is free or not theirs.
void PickUpdateByHolder(const TrackedModel& model, Command* command) {
  const HeldName entry = *rc::gen::elementOf(model.Held());
  const Registration& held = entry.registration;
  UpdateValue update{.registry = entry.registry,
                     .key = entry.key,
                     .change = PickChange(),
                     .process = held.pid.local};
  switch (DrawInRange(0, 4)) {
    case 0:
      update.expected_modified = held.revision;  // right until the first one
      break;
    case 1:
      update.expected_modified = held.modified;
      break;
    default:
      break;
  }
  command->session = held.pid.session;
  command->operation = update;
}

uint64_t PickSequence(const TrackedModel& model, SessionId session) {
  const uint64_t next = model.NextSequence(session);
  switch (DrawInRange(0, 12)) {
    case 0:  // one that is known, forgotten or left out
      return DrawInRange<uint64_t>(1, next + 1);
    case 1:  // a gap
      return next + DrawInRange<uint64_t>(0, 4);
    case 2:  // across the window
      return next + DrawInRange<uint64_t>(1020, 1028);
    default:
      return next;
  }
}

Command PickUnsigned(const TrackedModel& model) {
  switch (DrawInRange(0, 25)) {
    case 0:
    case 1:
      return {.operation = OpenSession{
                  .nonce = Pick({"nonce-one", "nonce-two", "nonce-three"}),
                  .ttl = raft::Millis(*rc::gen::elementOf(
                      std::vector<int64_t>{0, 100, 10'000}))}};
    case 2: {
      ExpireSessions expire;
      expire.sessions.push_back(PickSession(model));
      expire.sessions.push_back(PickSession(model));
      if (testing::DrawBool()) {
        return {.operation = CloseSessions{std::move(expire.sessions)}};
      }
      return {.operation = expire};
    }
    case 3: {
      MarkSessions mark{.eighths = DrawInRange(0u, 5u)};
      mark.sessions = {PickSession(model), PickSession(model)};
      return {.operation = mark};
    }
    case 4:
      return {
          .operation = ForgetReplies{
              {{PickSession(model), Sequence(DrawInRange<uint64_t>(0, 6))}}}};
    case 5:
      return {.operation = TakeAdminSecret{SecretOf(Pick({"A", "D"})[0])}};
    case 6:  // anything, most of it not fit for the log
      return testing::Draw<Command>();
    default: {
      Command command;
      if (!model.Held().empty() && DrawInRange(0, 4) == 0) {
        PickUpdateByHolder(model, &command);
      } else {
        command.session = PickSession(model);
        command.operation = PickOperation(model);
      }
      const uint64_t sequence = PickSequence(model, command.session);
      command.sequence = Sequence(sequence);
      const uint64_t behind = DrawInRange<uint64_t>(0, 8);
      command.acknowledged =
          Sequence(sequence > behind ? sequence - behind : 0);
      return command;
    }
  }
}

Command PickCommand(const TrackedModel& model) {
  Command command = PickUnsigned(model);
  command.by = Revision();  // An entry of an early version has no such field.
  if (model.version() < ChangeAccount::kSince) return command;
  // Now and then the secret was changed since, or was never one.
  const Revision other(DrawInRange(0, 20));
  const bool known = DrawInRange(0, 16) > 0;
  command.by =
      known ? model.SignatureOf(PickCaller()).value_or(Revision()) : other;
  return command;
}

using StateCommand = rc::state::Command<TrackedModel, Replicas>;
// Inside of a StateCommand, Command means rc's.
using LogCommand = Command;

struct ApplyOne : StateCommand {
  LogCommand command;

  ApplyOne() = default;
  explicit ApplyOne(const TrackedModel& model) : command(PickCommand(model)) {}

  void apply(TrackedModel& model) const override { model.Apply(command); }
  void run(const TrackedModel& model, Replicas& replicas) const override {
    Check(model, command, replicas);
  }
  void show(std::ostream& out) const override {
    out << raft::Describe(command);
  }

  static void Check(const TrackedModel& before, const LogCommand& command,
                    Replicas& replicas) {
    TrackedModel model = before;
    const CommandReply expected = model.Apply(command);
    StateMachine& first = replicas.first;
    RC_ASSERT(first.Apply(model.applied(), EncodeCommand(command)) == expected);
    // Only this replica frees the names of an ended process step by step.
    replicas.second.BoundCosts(/*process_names_max=*/0);
    RC_ASSERT(replicas.second.Apply(model.applied(), command) == expected);
    RC_ASSERT(first.applied() == model.applied());
    // Equal states, equal digests; and the sum kept up is the sum made anew.
    RC_ASSERT(first.digest() == replicas.second.digest());
    RC_ASSERT(first.digest() == first.RecomputeDigest());
    RC_ASSERT(first.session_count() == model.sessions());
    RC_ASSERT(first.registration_count() == model.Held().size());
    for (const SessionId id : model.opened()) {
      RC_ASSERT(first.HasSession(id) == model.HasSession(id));
    }
    first.ForEachLeasedSession(
        [&](SessionId id, raft::Duration, uint32_t silent) {
          RC_ASSERT(silent == model.silent(id));
        });
  }
};

// The cluster version rises: the operations that came with it mean something.
struct Rise : StateCommand {
  void apply(TrackedModel& model) const override { model.Rise(); }
  void run(const TrackedModel& model, Replicas& replicas) const override {
    TrackedModel risen = model;
    risen.Rise();
    const raft::Entry entry{
        .index = risen.applied(),
        .kind = raft::EntryKind::kVersion,
        .payload = raft::Bytes(raft::EncodeVersion(risen.version()))};
    replicas.first.Apply(entry);
    replicas.second.Apply(entry);
    RC_ASSERT(replicas.first.digest() == replicas.first.RecomputeDigest());
  }
  void show(std::ostream& out) const override { out << "the version rises"; }
};

// How far a replica has come with what ended sessions held shows nowhere.
struct FreeSome : StateCommand {
  uint64_t most = DrawInRange<uint64_t>(1, 4);

  void run(const TrackedModel&, Replicas& replicas) const override {
    const StateDigest before = replicas.second.digest();
    replicas.second.FreeEnded(most);
    RC_ASSERT(replicas.second.digest() == before);
    RC_ASSERT(replicas.second.RecomputeDigest() == before);
  }
  void show(std::ostream& out) const override { out << "free " << most; }
};

// The very same command again, as a client that has not seen its answer, or
// as a copy that was long on its way.
struct Resend : StateCommand {
  size_t place = 0;

  explicit Resend(const TrackedModel& model) {
    RC_PRE(!model.history().empty());
    place = DrawInRange<size_t>(0, model.history().size());
  }

  const LogCommand& Of(const TrackedModel& model) const {
    return model.history()[place];
  }
  void checkPreconditions(const TrackedModel& model) const override {
    RC_PRE(place < model.history().size());
  }
  void apply(TrackedModel& model) const override {
    const LogCommand command = Of(model);
    model.Apply(command);
  }
  void run(const TrackedModel& model, Replicas& replicas) const override {
    ApplyOne::Check(model, Of(model), replicas);
  }
  void show(std::ostream& out) const override {
    out << "resend the command of entry " << place + 1;
  }
};

struct ReadOne : StateCommand {
  ReadOperation operation;
  Caller caller = PickCaller();

  explicit ReadOne(const TrackedModel& model) {
    const std::string registry = PickRegistry();
    switch (DrawInRange(0, 9)) {
      case 0:
        operation = Lookup{.registry = registry, .key = PickKey()};
        break;
      case 1: {
        Count count{.registry = registry};
        if (testing::DrawBool()) count.key = PickKey();
        operation = count;
        break;
      }
      case 2: {
        Keys keys{.registry = registry};
        if (!model.Held().empty() && testing::DrawBool()) {
          const HeldName entry = *rc::gen::elementOf(model.Held());
          keys.registry = entry.registry;
          keys.process = entry.registration.pid;
        } else if (testing::DrawBool()) {
          const SessionId session = PickSession(model);
          keys.process = Pid{.session = session, .local = PickProcess()};
        }
        if (testing::DrawBool()) keys.after = Pick({"", "a", "aa", "b", "c"});
        keys.limit = DrawInRange<uint32_t>(0, 5);
        operation = keys;
        break;
      }
      case 3:
        operation = Queue{.registry = registry,
                          .key = PickKey(),
                          .after = Revision(DrawInRange(0, 20)),
                          .limit = DrawInRange<uint32_t>(0, 3)};
        break;
      case 4:
        operation = Metadata{.registry = registry};
        break;
      case 5:
        operation = Sessions{.after = SessionId(DrawInRange(0, 9)),
                             .limit = DrawInRange<uint32_t>(0, 3)};
        break;
      case 6:
        operation = ListAccounts{Pick({"", "admin", "b"})};
        break;
      case 7:
        operation = List{.registry = registry,
                         .range = KeyRange::OfPrefix(Pick({"", "a", "b"}))};
        break;
      default:
        operation = ListRegistries();
    }
  }

  void run(const TrackedModel& model, Replicas& replicas) const override {
    const StateDigest before = replicas.first.digest();
    RC_ASSERT(replicas.first.Read(operation) == model.Read(operation));
    RC_ASSERT(replicas.second.Read(operation) == model.Read(operation));
    const std::optional<Revision> by = model.SignatureOf(caller);
    RC_ASSERT(replicas.first.accounts().Find(caller) == by);
    if (by.has_value()) {
      RC_ASSERT(replicas.first.ReadAs(*by, operation) ==
                model.ReadAs(caller, operation));
    }
    RC_ASSERT(replicas.first.digest() == before);
    RC_ASSERT(replicas.first.applied() == model.applied());
  }
  void show(std::ostream& out) const override {
    out << "read " << raft::Describe(operation);
  }
};

// One replica is replaced by a copy of the other, as by a snapshot. What is
// applied to one of them later must not show in the other.
struct CopyReplica : StateCommand {
  void run(const TrackedModel& model, Replicas& replicas) const override {
    const StateDigest before = replicas.first.digest();
    StateMachine scratch = replicas.first;
    scratch.Apply(scratch.applied() + 1,
                  LogCommand{.operation = ExpireSessions{model.opened()}});
    RC_ASSERT(scratch.registration_count() == 0u);
    RC_ASSERT(scratch.digest() == scratch.RecomputeDigest());
    RC_ASSERT(replicas.first.digest() == before);
    RC_ASSERT(replicas.first.RecomputeDigest() == before);
    replicas.second = replicas.first;
  }
  void show(std::ostream& out) const override { out << "copy the replica"; }
};

// Most histories begin with something to work on, and half of them with an
// administrator.
Replicas Prepare(bool guarded, TrackedModel* model) {
  Replicas replicas;
  while (guarded && model->version() < raft::kNewestVersion) {
    Rise().run(*model, replicas);
    model->Rise();
  }
  // A session's id is the index of the entry that opens it.
  const SessionId first(model->applied().value() + 1);
  const std::vector<Command> commands = {
      {.operation = OpenSession{.nonce = "nonce-one"}},
      {.operation =
           OpenSession{.nonce = "nonce-two", .ttl = raft::Millis(500)}},
      {.session = first,
       .sequence = Sequence(1),
       .operation = CreateRegistry{.registry = "u"}},
      {.session = first + 1,
       .sequence = Sequence(1),
       .operation =
           CreateRegistry{.registry = "d", .kind = RegistryKind::kDuplicate}},
  };
  for (const LogCommand& command : commands) {
    ApplyOne::Check(*model, command, replicas);
    model->Apply(command);
  }
  if (guarded) {
    const LogCommand taken{.operation = TakeAdminSecret{SecretOf('A')}};
    ApplyOne::Check(*model, taken, replicas);
    model->Apply(taken);
  }
  return replicas;
}

// Counts the alternatives that `pick` returns at RapidCheck's smallest size.
size_t CountAlternatives(size_t (*pick)(const TrackedModel&)) {
  const TrackedModel model;
  const auto picks = rc::gen::exec([&] { return pick(model); });
  std::set<size_t> seen;
  for (int i = 0; i < 5'000; ++i) seen.insert(picks(rc::Random(i), 0).value());
  return seen.size();
}

// Records, messages and the remaining reads have their own model tests.
TEST(StateMachineModel, PicksEveryAlternative) {
  EXPECT_EQ(CountAlternatives([](auto& model) {
              return PickCommand(model).operation.index();
            }),
            std::variant_size_v<Operation::BaseVariant>);
  EXPECT_EQ(CountAlternatives(
                [](auto& model) { return PickOperation(model).index(); }),
            13u);
  EXPECT_EQ(CountAlternatives([](auto&) { return PickActing().index(); }), 7u);
  EXPECT_EQ(CountAlternatives(
                [](auto& model) { return ReadOne(model).operation.index(); }),
            9u);
}

RC_GTEST_PROP(StateMachineModel, AnswersAsTheModel, ()) {
  // Several histories a case: a case is cheap, and rare meetings need many.
  for (int i = 0; i < 8; ++i) {
    TrackedModel model;
    Replicas replicas;
    if (i > 0) replicas = Prepare(/*guarded=*/i % 2 == 0, &model);
    rc::state::check(
        model, replicas,
        rc::state::gen::execOneOfWithArgs<ApplyOne, ApplyOne, ApplyOne, Resend,
                                          ReadOne, ReadOne, CopyReplica, Rise,
                                          FreeSome>());
  }
}

}  // namespace
}  // namespace raregistry::registry
