#include "sim/checkers/derived_state.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "raft/base/digest.h"
#include "registry/node/removal_log.h"
#include "registry/node/watch_service.h"
#include "sim/checkers/derived_log.h"
#include "sim/checkers/log/checker_text.h"

namespace raregistry::sim {
namespace {

// The questions cost as much as dozens of entries.
constexpr uint64_t kEntriesBetweenQuestions = 256;
constexpr uint64_t kEntriesAfterEvent = 32;

// The parts of a node that has applied every entry from the Raft log, and has
// never restarted, loaded a snapshot or run out of budget.
struct Rebuilt {
  void Start(registry::StateMachine from) {
    state = std::move(from);
    state.set_behavior({});
    state.FreeEnded(UINT64_MAX);
    state.ClearChanges();
    state.TellChanges();
    watches.OnStateReplaced(state.applied());
    removals.Begin(state.applied());
  }

  void Apply(const raft::Entry& entry) {
    state.Apply(entry);
    state.FreeEnded(UINT64_MAX);
    state.TakeSessionChanges();
    removals.Follow(state);
    registry::TurnBudget unlimited = registry::TurnBudget::Unlimited();
    watches.FollowChanges(&state, &unlimited);
  }

  registry::StateMachine state;
  registry::WatchService watches{registry::Limits(), raft::Behavior()};
  registry::RemovalLog removals;
};

// The first page of every list, and the queue of every listed name.
std::vector<registry::ReadOperation> QuestionsAbout(
    const registry::StateMachine& state) {
  std::vector<registry::ReadOperation> questions = {registry::ListRegistries{},
                                                    registry::Sessions{},
                                                    registry::ListAccounts{}};
  for (const auto& one : state.Read(registry::ListRegistries{}).registries) {
    questions.insert(
        questions.end(),
        {registry::List{.registry = one.name}, registry::Count{one.name},
         registry::CountRange{one.name}, registry::Metadata{one.name},
         registry::ListRecords{.registry = one.name},
         registry::ListMessages{.registry = one.name}});
    const registry::ReadReply page =
        state.Read(registry::List{.registry = one.name});
    std::vector<registry::Pid> holders;
    for (size_t i = 0; i < page.keys.size(); ++i) {
      questions.emplace_back(registry::Queue{one.name, page.keys[i]});
      const registry::Pid holder = page.registrations[i].pid;
      if (std::ranges::count(holders, holder) > 0) continue;
      holders.push_back(holder);
      questions.emplace_back(
          registry::Keys{.registry = one.name, .process = holder});
    }
  }
  return questions;
}

std::string WhyWrongAnswer(const registry::Node& node, const Rebuilt& rebuilt) {
  for (const auto& question : QuestionsAbout(rebuilt.state)) {
    registry::ReadReply answer = node.state().Read(question);
    registry::ReadReply expected = rebuilt.state.Read(question);
    node.state().Identify({}, question, &answer);
    rebuilt.state.Identify({}, question, &expected);
    if (answer == expected) continue;
    return "it answers " + raft::Describe(question) + " with " +
           raft::Describe(answer) + " instead of " + raft::Describe(expected);
  }
  return "";
}

// The changes of one revision may come in any order.
std::vector<registry::RegistrationChange> ChangesAfter(
    const registry::History& history, const registry::RegistryInfo& of,
    registry::Revision after) {
  std::vector<registry::RegistrationChange> changes =
      history.Read({.registry = of.name, .after = after}, of.created, SIZE_MAX)
          .changes;
  std::ranges::stable_sort(changes, {}, [](const auto& change) {
    return std::tie(change.revision, change.key, change.registration.revision);
  });
  return changes;
}

// A node may have forgotten old changes, but must not claim to have them.
std::string WhyWrongChanges(const registry::Node& node,
                            const Rebuilt& rebuilt) {
  const registry::History& kept = node.history();
  const registry::History& all = rebuilt.watches.history();
  for (const auto& one :
       rebuilt.state.Read(registry::ListRegistries{}).registries) {
    const registry::Revision after = std::max(
        {one.created, kept.begin(one.created), all.begin(one.created)});
    if (kept.WhyReload(one.name, one.created, after).has_value()) continue;
    if (kept.through(one.created) != rebuilt.state.applied() ||
        ChangesAfter(kept, one, after) != ChangesAfter(all, one, after)) {
      return "its changes of " + one.name + " after " + Text(after) +
             " differ from those of the committed entries";
    }
  }
  return "";
}

// Collects the private RemovalLog of a node, as a checkpoint visits it.
struct RemovalsOf {
  static uint32_t layout() { return UINT32_MAX; }
  void operator()(const auto&... parts) { (Note(parts), ...); }
  template <typename Part>
  void Note(const Part& part) {
    if constexpr (std::is_same_v<Part, registry::RemovalLog>) log = &part;
  }
  const registry::RemovalLog* log = nullptr;
};

std::string WhyWrongRemovals(const registry::Node& node,
                             const Rebuilt& rebuilt) {
  RemovalsOf kept;
  // The visitor changes nothing, and a copy would be expensive.
  const_cast<registry::Node&>(node).EachField(kept);
  for (const auto& one : rebuilt.state.Read(registry::Sessions{}).sessions) {
    for (const registry::Revision after :
         {registry::Revision(one.session.value()), node.history().begin()}) {
      const registry::Removals found = kept.log->After(one.session, after);
      const registry::Removals all = rebuilt.removals.After(one.session, after);
      if (found.incomplete || all.incomplete ||
          std::ranges::is_permutation(found.processes, all.processes)) {
        continue;
      }
      return "it knows other forced removals of session " +
             std::to_string(one.session.value()) + " after " + Text(after);
    }
  }
  return "";
}

// Collects what Leases has copied from the state.
struct LeasesOf {
  static constexpr bool kReads = false;
  void operator()(const auto& leases, const auto& /*back*/,
                  const auto& /*early*/, raft::Time /*floor*/,
                  uint64_t /*leadership*/, bool /*leading*/, bool has_marks) {
    for (const auto& [session, lease] : leases) {
      sessions[session] = {lease.ttl, lease.silent};
    }
    marks = has_marks;
  }
  bool operator==(const LeasesOf&) const = default;
  std::map<registry::SessionId, std::pair<raft::Duration, uint32_t>> sessions;
  bool marks = false;
};

std::string WhyWrongLeases(const registry::Node& node) {
  LeasesOf kept;
  registry::Leases copy = node.leases();
  copy.EachField(kept);
  LeasesOf expected{.marks = node.state().version() >=
                             registry::MarkSessions::kSince};
  node.state().ForEachLeasedSession(
      [&](registry::SessionId session, raft::Duration ttl, uint32_t silent) {
        expected.sessions[session] = {ttl, silent};
      });
  for (const auto& [session, lease] : expected.sessions) {
    const auto found = kept.sessions.find(session);
    if (found != kept.sessions.end() && found->second == lease) continue;
    return "its lease of session " + std::to_string(session.value()) +
           (found == kept.sessions.end()
                ? " is missing"
                : " has another length or other marks");
  }
  return kept == expected && copy.size() == expected.sessions.size()
             ? ""
             : "its leases differ from the sessions of its state";
}

}  // namespace

struct DerivedState::Records {
  // A node as it was last seen.
  struct Seen {
    raft::EntryId last;
    raft::Index snapshot;
    raft::Index members_index;
    raft::Version version;
    bool members_committed = false;
    bool settles = false;      // Raft drops the old members at the turn's end.
    raft::Index questions_at;  // once the node has applied this index
  };

  LogPrefix PrefixOf(const raft::Raft& raft) const {
    const auto later = prefixes.upper_bound(raft.base().index);
    return later == prefixes.begin() ? LogPrefix() : std::prev(later)->second;
  }

  Rebuilt rebuilt;
  std::map<raft::Index, LogPrefix> prefixes = {{raft::Index(0), {}}};
  std::vector<Seen> nodes;
};

DerivedState::DerivedState(uint32_t nodes, Violations* violations,
                           const LoggedEntries* logged)
    : records_(std::make_unique<Records>()),
      violations_(violations),
      logged_(logged) {
  records_->nodes.resize(nodes);
  StartFrom({});
}

DerivedState::~DerivedState() = default;

void DerivedState::StartFrom(registry::StateMachine state) {
  records_->prefixes = {{state.applied(), {.version = state.version()}}};
  records_->rebuilt.Start(std::move(state));
}

void DerivedState::SetInitialMembers(const raft::Membership& members) {
  // A node that joins does not know them.
  if (members.members.empty()) return;
  records_->prefixes.begin()->second.members = members;
}

void DerivedState::OnCommitted(const raft::Entry& entry) {
  records_->rebuilt.Apply(entry);
  if (entry.kind != raft::EntryKind::kConfig &&
      entry.kind != raft::EntryKind::kVersion) {
    return;
  }
  LogPrefix prefix = records_->prefixes.rbegin()->second;
  prefix.version = records_->rebuilt.state.version();
  if (entry.kind == raft::EntryKind::kConfig) {
    prefix.members = raft::DecodeMembership(entry.payload.view());
  }
  records_->prefixes[entry.index] = std::move(prefix);
}

std::string DerivedState::OnBoot(uint32_t node, const registry::Node& booted) {
  // No log has this index, so OnMoved compares the log.
  records_->nodes[node] = {.snapshot = raft::Index(UINT64_MAX)};
  const std::string why = OnMoved(node, booted);
  return why.empty() ? WhyWrongLeases(booted) : why;
}

std::string DerivedState::OnMoved(uint32_t node, const registry::Node& moved) {
  const raft::Raft& raft = moved.raft();
  Records::Seen& seen = records_->nodes[node];
  const raft::EntryId last = std::exchange(
      seen.last, {raft.last_index(), raft.TermAt(raft.last_index())});
  const bool replaced =
      !raft.KnowsTermAt(last.index) || raft.TermAt(last.index) != last.term;
  const bool committed = raft.members_index() <= raft.commit();
  seen.settles |= std::exchange(seen.members_committed, committed) != committed;
  if (!seen.settles && seen.version == raft.needs() && !replaced &&
      seen.snapshot == raft.snapshot().index &&
      seen.members_index == raft.members_index()) {
    return "";
  }
  seen.snapshot = raft.snapshot().index;
  seen.members_index = raft.members_index();
  seen.version = raft.needs();
  if (replaced) seen.questions_at = raft::Index(0);
  if (raft.last_index() > raft::Index(0)) violations_->Judged("derived_state");
  const std::string why = WhyNotOfLog(raft, records_->PrefixOf(raft), *logged_,
                                      records_->rebuilt.state.applied());
  if (why.empty()) return "";
  return why + "; that log ends at index " + Text(raft.last_index()) +
         (replaced ? ", after a truncation or an install" : "");
}

std::string DerivedState::OnTurnEnd(uint32_t node,
                                    const registry::Node& stepped) {
  if (records_->nodes[node].settles) {
    std::string why = OnMoved(node, stepped);
    records_->nodes[node].settles = false;
    if (!why.empty()) return why;
  }
  const Rebuilt& rebuilt = records_->rebuilt;
  const raft::Index applied = stepped.state().applied();
  raft::Index& due = records_->nodes[node].questions_at;
  if (applied < due || applied != rebuilt.state.applied() ||
      stepped.state().freeing() || stepped.history().busy()) {
    return "";
  }
  // Some errors show only once further entries have been applied.
  due = applied +
        (due == raft::Index(0) ? kEntriesAfterEvent : kEntriesBetweenQuestions);
  if (applied > raft::Index(0)) violations_->Judged("derived_state");
  std::string why = WhyWrongLeases(stepped);
  if (why.empty()) why = WhyWrongAnswer(stepped, rebuilt);
  if (why.empty()) why = WhyWrongChanges(stepped, rebuilt);
  if (why.empty()) why = WhyWrongRemovals(stepped, rebuilt);
  return why.empty() ? "" : "at index " + Text(applied) + ", " + why;
}

}  // namespace raregistry::sim
