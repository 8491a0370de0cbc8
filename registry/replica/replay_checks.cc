#include "registry/replica/replay_checks.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <tuple>
#include <variant>

#include "raft/base/digest.h"
#include "registry/ports/trace.h"

namespace raregistry::registry {
namespace {

using raft::Index;
using raft::NodeId;
using raft::Term;

// Reads the facts from a replica after each turn.
class FactCollector {
 public:
  FactCollector(const Replica* replica, NodeFacts* facts)
      : replica_(replica),
        raft_(&replica->node().raft()),
        facts_(facts),
        commit_(raft_->commit()) {
    facts_->founding = replica_->founding_id();
    EndTurn();
  }

  void OnEffects(const Effects& effects) {
    const NodeId self = raft_->config().self;
    for (const Effect& effect : effects) {
      const auto* send = std::get_if<raft::Send>(&effect);
      if (send == nullptr) continue;
      const auto* request = std::get_if<raft::VoteRequest>(&send->message);
      const auto* reply = std::get_if<raft::VoteReply>(&send->message);
      if (request != nullptr && !request->pre_vote) {
        votes_.push_back({{request->term, self}, self});
      } else if (reply != nullptr && !reply->pre_vote && reply->granted) {
        votes_.push_back({{reply->term, self}, send->to});
      }
    }
  }

  void EndTurn() {
    // A node may learn the ID late, and drops it when its cluster is replaced.
    if (replica_->founding_id() != raft::kGivenUp) {
      facts_->founding = replica_->founding_id();
    }
    if (raft_->leader().valid()) {
      Add(&facts_->leaders, {raft_->term(), raft_->leader()});
    }
    for (const auto& vote : votes_) Add(&facts_->votes, vote);
    votes_.clear();
    const StateMachine& state = replica_->node().state();
    if (state.applied() > Index(0)) {
      Add(&facts_->states, {state.applied(), state.digest()});
    }
    AddEntries();
    AddCommitted();
  }

 private:
  template <typename Table>
  static void Add(Table* table, const typename Table::value_type& fact) {
    if (table->empty() || table->back() != fact) table->push_back(fact);
  }

  // Only durable entries count. A single voter leads before its term is on
  // disk, so after a crash it may write other entries in the same term.
  void AddEntries() {
    const bool kept = seen_.index <= raft_->last_index() &&
                      raft_->KnowsTermAt(seen_.index) &&
                      raft_->TermAt(seen_.index) == seen_.term;
    const Index after = kept ? seen_.index : std::min(seen_.index, commit_);
    const Index end = std::max(raft_->stable_index(), raft_->commit());
    for (Index i = std::max(after, raft_->evicted()) + 1; i <= end; ++i) {
      const raft::Entry& entry = raft_->entry(i);
      raft::Digest digest;
      digest.Add(entry);
      digest.Add(raft_->TermAt(i - 1));
      facts_->entries.push_back({{i, entry.term}, digest.value()});
      seen_ = {i, entry.term};
    }
  }

  void AddCommitted() {
    const Index seen =
        facts_->committed.empty() ? Index(0) : facts_->committed.back().first;
    const Index commit = raft_->commit();
    for (Index i = std::max(seen + 1, raft_->base().index); i <= commit; ++i) {
      facts_->committed.emplace_back(i, raft_->TermAt(i));
    }
    // The commit index at boot does not tell in which term it was reached.
    if (std::exchange(commit_, commit) == commit) return;
    auto& of_term = facts_->commit_of_term;
    if (!of_term.empty() && of_term.back().first == raft_->term()) {
      of_term.pop_back();
    }
    of_term.emplace_back(raft_->term(), commit);
  }

  const Replica* const replica_;
  const raft::Raft* const raft_;
  NodeFacts* const facts_;
  Index commit_;                      // at the end of the last turn
  raft::EntryId seen_;                // the last entry in the facts
  decltype(NodeFacts::votes) votes_;  // of this turn
};

raft::ClusterId ClusterOfTrace(std::string_view file) {
  wire::TraceRecord record;
  const absl::StatusOr<bool> read = TraceReader(file).Next(&record);
  return raft::ClusterId(read.ok() ? record.header().cluster() : 0);
}

template <typename Number>
std::string NumberText(Number number) {
  return std::to_string(number.value());
}

// Compares the recordings of one cluster.
class Comparer {
 public:
  explicit Comparer(std::vector<const CheckedRecording*> recordings)
      : recordings_(std::move(recordings)) {}

  ClusterComparison Run() {
    for (const CheckedRecording* one : recordings_) {
      result_.names.push_back(one->name);
    }
    Compare(&NodeFacts::leaders, [](Term term, NodeId a, NodeId b) {
      return "term " + NumberText(term) + " has two leaders, " + ToString(a) +
             " and " + ToString(b);
    });
    Compare(&NodeFacts::votes, [](const auto& key, NodeId a, NodeId b) {
      return ToString(key.second) + " voted for both " + ToString(a) + " and " +
             ToString(b) + " in term " + NumberText(key.first);
    });
    Compare(&NodeFacts::entries, [](const auto& key, uint64_t, uint64_t) {
      return "two logs differ, although both have an entry of term " +
             NumberText(key.second) + " at index " + NumberText(key.first);
    });
    Compare(&NodeFacts::committed, [](Index index, Term a, Term b) {
      return "entries of terms " + NumberText(a) + " and " + NumberText(b) +
             " were both committed at index " + NumberText(index);
    });
    Compare(&NodeFacts::states, [](Index index, const auto&, const auto&) {
      return "the states differ after index " + NumberText(index);
    });
    CheckLeaderCompleteness();
    for (const Index index : shared_) {
      if (result_.indexes.empty() ||
          result_.indexes.back().second + 1 < index) {
        result_.indexes.emplace_back(index, index);
      }
      result_.indexes.back().second = index;
    }
    for (const CheckedRecording* one : recordings_) {
      if (!sharing_.contains(one->name)) result_.alone.push_back(one->name);
    }
    return std::move(result_);
  }

 private:
  template <typename Key, typename Value>
  struct Row {
    const std::pair<Key, Value>* fact;
    const CheckedRecording* from;
    size_t position;  // before sorting
  };

  // The facts of all recordings, sorted by key.
  template <typename Key, typename Value>
  std::vector<Row<Key, Value>> Merge(
      NodeFacts::Table<Key, Value> NodeFacts::*table) const {
    std::vector<Row<Key, Value>> rows;
    for (const CheckedRecording* one : recordings_) {
      for (const auto& fact : one->facts.*table) {
        rows.push_back({&fact, one, rows.size()});
      }
    }
    std::sort(rows.begin(), rows.end(), [](auto a, auto b) {
      return std::tie(a.fact->first, a.position) <
             std::tie(b.fact->first, b.position);
    });
    return rows;
  }

  template <typename Table, typename Describe>
  void Compare(Table NodeFacts::*table, Describe describe) {
    const auto rows = Merge(table);
    bool reported = false;
    for (size_t i = 1; i < rows.size(); ++i) {
      const auto& [key, before] = *rows[i - 1].fact;
      const auto& [next_key, value] = *rows[i].fact;
      if (key != next_key) continue;
      if (rows[i - 1].from != rows[i].from && NoteOverlap(key)) {
        sharing_.insert({rows[i - 1].from->name, rows[i].from->name});
      }
      if (before != value && !std::exchange(reported, true)) {
        Report(describe(key, before, value), *rows[i - 1].from, *rows[i].from);
      }
    }
  }

  // A leader has all entries that were committed in earlier terms, so it writes
  // its own entries after them.
  void CheckLeaderCompleteness() {
    auto commits = Merge(&NodeFacts::commit_of_term);
    // Afterward, each row has the highest index of all terms up to its own.
    std::vector<Term> terms;
    for (size_t i = 0; i < commits.size(); ++i) {
      terms.push_back(commits[i].fact->first);
      if (i > 0 && commits[i].fact->second <= commits[i - 1].fact->second) {
        commits[i] = commits[i - 1];
      }
    }
    for (const auto& entry : Merge(&NodeFacts::entries)) {
      const auto [index, term] = entry.fact->first;
      const auto earlier =
          std::lower_bound(terms.begin(), terms.end(), term) - terms.begin();
      if (earlier == 0) continue;
      const auto& commit = commits[earlier - 1];
      if (index > commit.fact->second) continue;
      return Report("index " + NumberText(index) + " was committed by term " +
                        NumberText(commit.fact->first) +
                        ", but the leader of term " + NumberText(term) +
                        " wrote another entry there",
                    *commit.from, *entry.from);
    }
  }

  // These return whether the key is an index.
  bool NoteOverlap(Term term) {
    const auto [low, high] = result_.terms.value_or(std::pair(term, term));
    result_.terms = {std::min(low, term), std::max(high, term)};
    return false;
  }
  bool NoteOverlap(Index index) {
    shared_.insert(index);
    return true;
  }
  template <typename First, typename Second>
  bool NoteOverlap(const std::pair<First, Second>& key) {
    return NoteOverlap(key.first);
  }

  void Report(const std::string& text, const CheckedRecording& a,
              const CheckedRecording& b) {
    result_.violations.push_back(text + " (" + a.name + ", " + b.name + ")");
  }

  const std::vector<const CheckedRecording*> recordings_;
  std::set<Index> shared_;
  std::set<std::string_view> sharing_;
  ClusterComparison result_;
};

}  // namespace

raft::Invariants::Violations StepChecker::OnStep(const Event& event,
                                                 const raft::Raft& raft) {
  using raft::Invariants;
  if (raft::StillIs(before_, raft)) return {};
  const raft::RaftSummary after = raft::Summarize(raft);
  Invariants::Violations all = Invariants::CheckAtRest(after);
  std::ranges::move(Invariants::CheckTransition(before_, raft),
                    std::back_inserter(all));
  if (const auto* receive = std::get_if<raft::Receive>(&event)) {
    std::ranges::move(Invariants::CheckReceive(before_, *receive, after),
                      std::back_inserter(all));
  }
  before_ = after;
  return all;
}

absl::StatusOr<CheckedRecording> ReplayAndCheck(std::string name,
                                                std::string_view file) {
  const absl::StatusOr<std::unique_ptr<TraceRun>> begun = TraceRun::Begin(file);
  if (!begun.ok()) return begun.status();
  TraceRun& run = **begun;
  const raft::Raft& raft = run.replica().node().raft();
  CheckedRecording checked{.name = std::move(name)};
  const auto add_violations = [&](const std::vector<std::string>& texts) {
    if (texts.empty() || !checked.violations.empty()) return;
    const std::string step =
        "step " + std::to_string(run.Report().steps) + ": ";
    for (const std::string& text : texts) {
      checked.violations.push_back(step + text);
    }
  };
  add_violations(raft::Invariants::CheckAtRest(raft));
  StepChecker checker(raft::Summarize(raft));
  checked.facts.cluster = ClusterOfTrace(file);
  FactCollector collector(&run.replica(), &checked.facts);
  run.SetObserver([&](const Event& event, const Effects& effects) {
    add_violations(checker.OnStep(event, raft));
    collector.OnEffects(effects);
  });
  size_t confirmed = checked.violations.size();
  while (run.Turn() && !run.diverged()) {
    collector.EndTurn();
    confirmed = checked.violations.size();
  }
  if (!run.problem().ok()) return run.problem();
  checked.violations.resize(confirmed);
  checked.report = run.Report();
  return checked;
}

std::vector<ClusterComparison> CompareRecordings(
    std::span<const CheckedRecording> recordings) {
  std::map<std::pair<raft::ClusterId, raft::FoundingId>,
           std::vector<const CheckedRecording*>>
      clusters;
  for (const CheckedRecording& one : recordings) {
    // A node that was given up no longer knows to which cluster it belonged.
    if (one.facts.founding == raft::kGivenUp) continue;
    // A node that never took part may have the ID of an unfinished founding.
    if (one.facts.leaders.empty() && one.facts.votes.empty() &&
        one.facts.entries.empty() && one.facts.states.empty()) {
      continue;
    }
    clusters[{one.facts.cluster, one.facts.founding}].push_back(&one);
  }
  std::vector<ClusterComparison> results;
  results.reserve(clusters.size());
  for (auto& [id, members] : clusters) {
    results.push_back(Comparer(std::move(members)).Run());
  }
  return results;
}

}  // namespace raregistry::registry
