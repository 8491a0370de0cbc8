#include "tools/debugger/old_run.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"

namespace raregistry::tools {
namespace {

constexpr raft::NodeId kStandInLeader{UINT8_MAX, UINT32_MAX};

class OldRun : public MemberRun {
 public:
  OldRun(std::string_view file, const LeaderLogs* logs,
         std::unique_ptr<registry::TraceRun> loaded)
      : logs_(logs),
        reader_(file),
        next_(reader_.Next()),
        loaded_(std::move(loaded)),
        node_(const_cast<registry::Node&>(loaded_->replica().node())),
        report_(loaded_->Report()) {}

  absl::Status Start();
  void SetObserver(registry::Replica::Observer observer) override {
    observer_ = std::move(observer);
  }
  std::optional<raft::Time> NextTime() override {
    if (!next_.has_value()) return std::nullopt;
    return next_->at;
  }
  bool RunTurn() override;
  bool stopping() const override { return stopping_; }
  absl::Status problem() const override {
    return problem_.ok() ? reader_.problem() : problem_;
  }
  registry::ReplayReport Report() const override;
  const registry::Node& node() const override { return node_; }
  raft::FoundingId founding() const override {
    return loaded_->replica().founding_id();
  }
  void Complete(Turn* turn) override;

 private:
  void Step(const registry::Event& event);
  void Append(raft::Index after, std::vector<raft::Entry> entries,
              raft::Index commit);
  void FollowLeader(raft::Index through);
  raft::Index OnMessage(raft::Receive* receive) const;
  void Verify(const registry::wire::TraceCheckpoint& checkpoint);
  void Observe(const registry::Event& event) {
    ++report_.steps;
    if (observer_) observer_(event, {});
  }

  const LeaderLogs* const logs_;
  OldTraceReader reader_;
  std::optional<RecordedTurn> next_;
  RecordedTurn turn_;
  const std::unique_ptr<registry::TraceRun> loaded_;
  // The loaded replica never runs, so its node can serve as the stand-in.
  registry::Node& node_;
  registry::ReplayReport report_;
  registry::Replica::Observer observer_;
  absl::Status problem_;
  MemberView view_;
  raft::Time deadline_ = raft::Time::Never();
  bool keeps_log_ = false;  // The whole log was known at its last election.
  bool stopping_ = false;
};

// The stand-in never gets a Tick, so it never starts an election.
void OldRun::Step(const registry::Event& event) {
  registry::Effects effects;
  node_.Step(event, &effects);
  for (const registry::Effect& effect : effects) {
    if (const auto* persist = std::get_if<raft::Persist>(&effect)) {
      Step(raft::PersistDone{persist->token});
    }
  }
}

void OldRun::Append(raft::Index after, std::vector<raft::Entry> entries,
                    raft::Index commit) {
  const raft::Raft& raft = node_.raft();
  const raft::Term newest =
      entries.empty() ? raft::Term(1) : entries.back().term;
  const registry::Event event = raft::Receive{
      .from = kStandInLeader,
      .message = raft::AppendRequest{.term = std::max(raft.term(), newest),
                                     .prev_index = after,
                                     .prev_term = raft.TermAt(after),
                                     .commit = commit,
                                     .entries = std::move(entries)}};
  // A node commits a limited number of entries in one turn.
  raft::Index before;
  do {
    before = node_.state().applied();
    Step(event);
    Step(raft::Flush{});
  } while (before < node_.state().applied() &&
           node_.state().applied() < commit);
}

void OldRun::Verify(const registry::wire::TraceCheckpoint& checkpoint) {
  const registry::StateMachine& state = node_.state();
  if (state.applied().value() != checkpoint.applied() ||
      (state.digest().high == checkpoint.digest_high() &&
       state.digest().low == checkpoint.digest_low())) {
    return;
  }
  problem_ = absl::DataLossError(
      "the Raft log in the recordings gives a different state than the node "
      "recorded; pass only recordings of one cluster");
  next_.reset();
}

absl::Status OldRun::Start() {
  if (!reader_.problem().ok()) return reader_.problem();
  if (!next_.has_value() || !next_->checkpoint.has_value()) {
    return absl::DataLossError("the trace ends before its first turn");
  }
  const registry::wire::TraceCheckpoint checkpoint = *next_->checkpoint;
  const raft::Index commit(checkpoint.commit());
  if (commit != node_.raft().last_index()) {
    return absl::DataLossError(
        "the Raft log in the trace does not match the trace's checkpoint");
  }
  Append(commit, UncommittedEntries(checkpoint), commit);
  Verify(checkpoint);
  return problem_;
}

// The member's log equals that of its term's leader up to `through`.
void OldRun::FollowLeader(raft::Index through) {
  const raft::Index after = node_.raft().commit();
  raft::Term previous = node_.raft().TermAt(after);
  std::vector<raft::Entry> entries;
  for (raft::Index index = after + 1; index <= through; ++index) {
    const LeaderLogs::Linked* found = logs_->Find(turn_.term, index);
    if (found == nullptr || found->previous != previous) break;
    entries.push_back(found->entry);
    previous = found->entry.term;
  }
  Append(after, std::move(entries), turn_.commit);
}

// Names the sender if only a leader sends such a message. Returns the index up
// to which the member has accepted entries from it, or 0.
raft::Index OldRun::OnMessage(raft::Receive* receive) const {
  const auto* append = std::get_if<raft::AppendRequest>(&receive->message);
  if (!receive->from.valid() &&
      (append != nullptr ||
       std::holds_alternative<raft::Heartbeat>(receive->message))) {
    receive->from = logs_->LeaderOf(TermOf(receive->message));
  }
  const raft::Raft& raft = node_.raft();
  const bool accepted = append != nullptr && append->term == turn_.term &&
                        append->prev_index <= raft.last_index() &&
                        raft.KnowsTermAt(append->prev_index) &&
                        raft.TermAt(append->prev_index) == append->prev_term;
  if (!accepted) return {};
  return std::min(turn_.last, append->prev_index + append->entries.size());
}

bool OldRun::RunTurn() {
  if (!next_.has_value()) return false;
  const raft::Raft& raft = node_.raft();
  const bool complete =
      raft.last_index() == turn_.last && raft.commit() == turn_.commit;
  const bool elected = next_->role == raft::Role::kLeader &&
                       (turn_.role != next_->role || turn_.term != next_->term);
  const bool first = report_.steps == 0;
  turn_ = *std::move(next_);
  if (elected) keeps_log_ = first || complete;
  next_ = reader_.Next();
  Observe(raft::Tick{turn_.at});
  for (registry::Event& input : turn_.inputs) {
    if (auto* receive = std::get_if<raft::Receive>(&input)) {
      const raft::Index accepted = OnMessage(receive);
      if (accepted > raft::Index(0)) FollowLeader(accepted);
    }
    stopping_ |= std::holds_alternative<raft::TransferLeadership>(input);
    Observe(input);
  }
  FollowLeader(turn_.role == raft::Role::kLeader ? turn_.last : turn_.commit);
  // A leader never replaces the entries with which it was elected.
  if (turn_.role == raft::Role::kLeader && keeps_log_) {
    Append(raft.last_index(), {}, turn_.commit);
  }
  Observe(raft::Flush{});
  if (turn_.checkpoint.has_value()) Verify(*turn_.checkpoint);
  return true;
}

void OldRun::Complete(Turn* turn) {
  MemberView& after = turn->after;
  after.role = turn_.role;
  after.term = turn_.term;
  after.commit = turn_.commit;
  after.last = turn_.last;
  after.vote = after.leader = {};
  after.replayed = false;
  turn->before = std::exchange(view_, after);
  turn->paused = {
      turn->at > deadline_ ? turn->at - deadline_ : raft::Duration(),
      NodePause::Certainty::kLowerBound};
  // The timers are unknown, but a voter with peers never sleeps for longer.
  const raft::Raft& raft = node_.raft();
  deadline_ = raft.peers().empty() || !raft.may_campaign()
                  ? raft::Time::Never()
                  : turn->at + raft.config().election + raft.config().election;
  const raft::Index known =
      raft.commit() < turn_.commit ? raft.commit() : raft.last_index();
  if (known >= turn_.last) return;
  turn->unknown =
      absl::StrCat("the Raft log and the state of ", ToString(report_.node),
                   " are unknown after entry ", known.value(),
                   ", because the next entry is in none of these recordings; a "
                   "follower's recording may have it");
}

registry::ReplayReport OldRun::Report() const {
  registry::ReplayReport report = report_;
  report.cut_off_bytes = reader_.cut_off_bytes();
  report.term = turn_.term;
  report.applied = node_.state().applied();
  report.digest = node_.state().digest();
  return report;
}

}  // namespace

absl::StatusOr<std::unique_ptr<MemberRun>> BeginOldRun(std::string_view file,
                                                       const LeaderLogs* logs) {
  auto loaded = registry::TraceRun::Load(file);
  if (!loaded.ok()) return loaded.status();
  auto run = std::make_unique<OldRun>(file, logs, *std::move(loaded));
  if (absl::Status status = run->Start(); !status.ok()) return status;
  return std::unique_ptr<MemberRun>(std::move(run));
}

}  // namespace raregistry::tools
