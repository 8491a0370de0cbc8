#include "sim/checkers/cluster_checker.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "raft/base/digest.h"
#include "registry/wire/command_codec.h"
#include "sim/checkers/acted.h"
#include "sim/checkers/kept_log_checker.h"
#include "sim/checkers/load_checkers.h"
#include "sim/checkers/log/checker_text.h"
#include "sim/checkers/log/message_checkers.h"
#include "sim/checkers/superseded_reads.h"

namespace raregistry::sim {

using raft::Describe;
using raft::Index;
using raft::Term;

ClusterChecker::ClusterChecker(uint32_t nodes, Violations* violations,
                               ApplyWitness* witness)
    : violations_(violations),
      witness_(witness),
      nodes_(nodes, NodeView(&committed_)),
      promises_(nodes),
      lease_ends_(nodes),
      grace_(nodes),
      deposed_answers_(nodes),
      watches_(nodes),
      versions_(nodes),
      derived_(nodes, violations, &logged_),
      steady_(nodes, violations) {}

void ClusterChecker::Report(std::string_view checker, uint32_t node,
                            std::string text) {
  if (text.empty()) return;
  const raft::Raft* raft = nodes_[node].raft;
  const std::string name =
      raft ? ToString(raft->config().self) : NodeName(node);
  violations_->Add(Violation::Kind::kSafety, checker, name + ": " + text);
}

void ClusterChecker::OnBoot(uint32_t node, const registry::Node& booted,
                            const DiskState* granted) {
  NodeView& view = nodes_[node];
  ++view.life;
  const raft::Raft& raft = booted.raft();
  view.raft = &raft;
  logged_.OnBoot(raft);
  promises_.OnBoot(node);
  lease_ends_.OnBoot(node);
  grace_.OnBoot(node);
  deposed_answers_.OnBoot(node);
  watches_.OnBoot(node);
  versions_.OnBoot(node);
  steady_.OnBoot(node, booted);
  view.needs = raft.needs();
  view.reads_forwarded = 0;
  view.expiries_refused = 0;
  view.cut_in.reset();
  view.taking = {};
  view.syncs = {};
  view.log_bytes = {};
  view.snapshot = raft.snapshot().index;
  Report("kept_log", node, WhyWrongLogIsKept(booted, view.snapshot));
  DiskState found{.term = raft.term(),
                  .vote = raft.vote(),
                  .covered = Position(raft.snapshot().index)};
  if (!StartLog(raft.base(), &found.log)) {
    return Report("durable_log", node,
                  "its log begins behind index " + Text(raft.base().index) +
                      " of term " + Text(raft.base().term) +
                      ", which is not committed");
  }
  uint64_t chain = found.log.empty() ? 0 : found.log.back().chain;
  for (Index i = raft.base().index + 1; i <= raft.last_index(); ++i) {
    found.log.push_back(NextMark(chain, logged_.At(raft, i)));
    chain = found.log.back().chain;
    matching_.OnEntry(node, Position(i), found.log.back(), violations_);
  }
  if (std::exchange(view.new_directory, false)) granted = &found;
  if (view.life > 1) violations_->Judged("durable_log");
  Report("durable_log", node, view.disk.OnBoot(found, granted));
  if (granted != nullptr) {
    votes_.Forget(node, view.disk.state().term, view.disk.state().vote);
  }
  view.before = raft::Summarize(raft);
  view.applied = booted.state().applied();
  if (members_.members.empty()) {
    members_ = origin_ == 0 ? raft.config().members : raft.members();
    if (origin_ == 0) derived_.SetInitialMembers(members_);
    walks_.OnCommitted(members_);
    snapshot_members_.OnCommitted(Index(0), members_);
  }
  SeeMembers(&view, raft);
  // The state of a snapshot is that of the log up to it.
  agreement_.OnApplied(node, view.applied, booted.state().digest(),
                       violations_);
  agreement_.ForEachSessionChange(Index(0), view.applied,
                                  [&](const registry::SessionChange& change) {
                                    lease_ends_.OnSessionChange(node, change);
                                  });
  CheckInvariants(node, raft, view.before);
  Report("derived_state", node, derived_.OnBoot(node, booted));
}

// Also of what a snapshot took the place of; Term(0) where there is nothing.
Term ClusterChecker::TermAt(const raft::Raft& raft, Index index) const {
  if (index > raft.last_index()) return Term(0);
  if (raft.KnowsTermAt(index)) return raft.TermAt(index);
  return index <= committed() ? committed_.at(Position(index)).term : Term(0);
}

void ClusterChecker::CheckInvariants(uint32_t node, const raft::Raft& raft,
                                     const raft::RaftSummary& now) {
  const raft::RaftSummary& before = nodes_[node].before;
  violations_->Judged("raft_invariants");
  for (std::string& text : raft::Invariants::CheckAtRest(now)) {
    Report("raft_invariants", node, std::move(text));
  }
  const raft::Invariants::LaterTerms later{TermAt(raft, before.commit),
                                           TermAt(raft, before.last)};
  for (std::string& text :
       raft::Invariants::CheckTransition(before, now, later)) {
    Report("raft_invariants", node, std::move(text));
  }
}

void ClusterChecker::OnStep(uint32_t node, Instant now,
                            const registry::Node& stepped,
                            const registry::Event& event,
                            const registry::Effects& effects) {
  now_ = now;
  NodeView& view = nodes_[node];
  const raft::Raft& raft = stepped.raft();
  const bool leads = raft.role() == raft::Role::kLeader;
  const std::optional<Term> leads_in =
      leads ? std::optional<Term>(raft.term()) : std::nullopt;
  Report("durable_log", node, logged_.OnStep(raft, event, effects));
  OnEvent(node, leads_in, event, stepped);
  const auto* receive = std::get_if<raft::Receive>(&event);
  if (receive != nullptr) reads_.OnReceived(*receive, raft);
  if (receive != nullptr) view.step_down.OnMessage(receive->from);
  steady_.OnStep(node, now, event, effects);
  Report("early_denial", node,
         denials_.OnStep(node, stepped, event, effects, logged_, violations_));
  for (const registry::Effect& effect : effects) {
    if (const auto* persist = std::get_if<raft::Persist>(&effect)) {
      OnPersist(node, leads, *persist);
    } else if (const auto* send = std::get_if<raft::Send>(&effect)) {
      OnSend(node, stepped, *send);
    } else if (const auto* reply = std::get_if<registry::Reply>(&effect)) {
      promises_.OnReply(node, *reply, leads_in, lease_ends_, violations_);
      deposed_answers_.OnReply(node, *reply);
      watches_.OnReply(node, *reply);
      Report("superseded_permissions", node,
             WhySuperseded(*reply, raft, logged_, violations_));
    } else if (const auto* write =
                   std::get_if<registry::WriteSnapshot>(&effect)) {
      view.syncs.OnSnapshot();
      OnWriteSnapshot(node, *write);
    }
  }
  const size_t reads_forwarded = raft.reads_forwarded();
  if (receive != nullptr &&
      IsOfEarlierLife(receive->message, raft.config().boot) &&
      raft::TermOf(receive->message) <= view.before.term) {
    violations_->Judged("earlier_life_answers_nothing");
    if (reads_forwarded != view.reads_forwarded) {
      Report("earlier_life_answers_nothing", node, Describe(*receive));
    }
  }
  view.reads_forwarded = reads_forwarded;
  const Index snapshot = std::exchange(view.snapshot, raft.snapshot().index);
  if (snapshot != view.snapshot &&
      std::holds_alternative<registry::SnapshotWritten>(event)) {
    violations_->Judged("kept_log");
    Report("kept_log", node, WhyWrongLogIsKept(stepped, snapshot));
  }
  if (std::holds_alternative<raft::PersistDone>(event)) {
    Report("kept_log", node, view.syncs.OnSynced(stepped));
  }
  if (!raft::StillIs(view.before, raft)) OnMoved(node, stepped, receive);
  OnVersions(node, raft, receive);
  if (stepped.state().applied() != view.applied) {
    OnApplied(node, stepped.state());
  }
  if (std::holds_alternative<raft::Flush>(event)) {
    OnTurnEnd(node, stepped, leads_in);
  }
}

void ClusterChecker::OnTurnEnd(uint32_t node, const registry::Node& stepped,
                               std::optional<Term> leads_in) {
  NodeView& view = nodes_[node];
  const raft::Raft& raft = stepped.raft();
  const raft::RaftLoad load = raft.load();
  // Leases count from when the leader has applied an entry of its own term.
  const bool sure = TermAt(raft, stepped.state().applied()) == raft.term();
  const uint64_t refused =
      std::exchange(view.expiries_refused, stepped.expiries_refused());
  lease_ends_.OnTurnEnd(node,
                        {.leads_in = sure ? leads_in : std::nullopt,
                         .looks_max = stepped.limits().leases_per_check,
                         .log_was_shut = view.expiries_refused != refused &&
                                         (load.uncommitted_bytes > 0 ||
                                          raft.transfer_to().valid())},
                        violations_);
  grace_.OnTurnEnd(node, sure ? leads_in : std::nullopt,
                   view.expiries_refused != refused, stepped.state(),
                   violations_);
  if (sure && leads_in.has_value()) {
    const bool refuses =
        view.expiries_refused != refused || raft.transfer_to().valid();
    lease_bound_.OnLeads(node, *leads_in, now_,
                         {raft.commit(), raft.last_index(), refuses});
    lease_bound_.Judge(now_, violations_);
  } else {
    lease_bound_.OnLeadsNoMore(node, now_);
  }
  const bool asks = load.reads > 0 || load.reads_forwarded > 0;
  deposed_answers_.OnTurnEnd(
      node, {leads_in.has_value(), asks, raft.config().election}, violations_);
  Report("bounds", node, WhyTooMuch(LoadOf(stepped)));
  Report("kept_log", node, view.log_bytes.OnTurnEnd(stepped));
  Report("bounds", node, watches_.WhyNot(node, stepped.watchers()));
  Report("derived_state", node, derived_.OnTurnEnd(node, stepped));
  // If every founder has lost its disk or started over, and no entry is left,
  // the next founding creates another cluster (raft/founding, rule 3). That
  // cluster may use the terms and indexes of the abandoned cluster again.
  const auto is_blank = [](const NodeView& one) {
    return !one.before.may_campaign && one.disk.asked().empty();
  };
  if (committed() == Index(0) && std::ranges::all_of(nodes_, is_blank)) {
    earlier_leaders_ += std::exchange(elections_, {}).leaders();
    matching_ = {};
  }
}

void ClusterChecker::OnMoved(uint32_t node, const registry::Node& stepped,
                             const raft::Receive* received) {
  NodeView& view = nodes_[node];
  const raft::Raft& raft = stepped.raft();
  const raft::RaftSummary after = raft::Summarize(raft);
  CheckInvariants(node, raft, after);
  if (!view.cut_in.has_value() &&
      TermAt(raft, view.before.last) != view.before.last_term) {
    view.cut_in = after.term;
  }
  const bool news = after.members_index != view.members_index;
  if (news) SeeMembers(&view, raft);
  if (received != nullptr) {
    for (std::string& text :
         raft::Invariants::CheckReceive(view.before, *received, after)) {
      Report("raft_invariants", node, std::move(text));
    }
  }
  const bool led =
      view.before.role == raft::Role::kLeader && view.before.term == after.term;
  if (after.role == raft::Role::kLeader && !led) {
    deposed_answers_.OnElected(node);
    versions_.OnElected(node);
    OnLeader(node, raft);
  }
  const raft::RaftSummary before = std::exchange(view.before, after);
  if (after.commit > before.commit) AdvanceCommit(node, stepped, before.commit);
  // Within one term logs only follow the leader's.
  if (news || after.last_term != before.last_term) CheckSuccession();
  Report("derived_state", node, derived_.OnMoved(node, stepped));
}

void ClusterChecker::OnEvent(uint32_t node, std::optional<Term> leads_in,
                             const registry::Event& event,
                             const registry::Node& stepped) {
  if (const auto* done = std::get_if<raft::PersistDone>(&event)) {
    Report("durable_log", node, nodes_[node].disk.OnPersistDone(done->token));
  } else if (const auto* found = std::get_if<raft::PeerUnenrolled>(&event)) {
    versions_.OnAnswer(node, found->peer, found->versions);
  } else if (const auto* received =
                 std::get_if<registry::StateReceived>(&event)) {
    const raft::SnapshotReceived& snapshot = received->received;
    nodes_[node].disk.OnSnapshot(Position(snapshot.snapshot.index));
    Report("snapshot_members", node,
           snapshot_members_.WhyWrong(snapshot.snapshot.index,
                                      snapshot.configuration));
  } else if (const auto* tick = std::get_if<raft::Tick>(&event)) {
    lease_ends_.OnTick(node, tick->now);
    grace_.OnTick(node, tick->now);
    deposed_answers_.OnTick(node, tick->now);
    nodes_[node].step_down.OnTick(tick->now);
  } else if (const auto* received =
                 std::get_if<registry::ClientReceived>(&event)) {
    // What somebody asks who may not use the session is no sign of its life.
    if (stepped.MayRenew(received->connection, SessionOf(received->request))) {
      promises_.OnRequest(node, *received, now_, leads_in);
      lease_ends_.OnRequest(node, *received, leads_in);
      if (leads_in.has_value()) lease_bound_.OnRequest(*received, now_);
      grace_.OnRequest(node, *received, leads_in);
    }
    deposed_answers_.OnRequest(node, *received);
    watches_.OnRequest(node, *received);
  } else if (const auto* closed = std::get_if<registry::ClientClosed>(&event)) {
    const bool counts = closed->ended && !stepped.lease_only();
    if (counts) grace_.OnEnded(node, closed->connection);
    watches_.OnClosed(node, closed->connection);
  } else if (const auto* peer = std::get_if<registry::PeerLife>(&event)) {
    if (peer->ended && !stepped.lease_only()) {
      grace_.OnPeerKilled(node, peer->life, stepped.behavior());
    }
  }
}

void ClusterChecker::OnLeader(uint32_t node, const raft::Raft& raft) {
  elections_.OnLeader(node, nodes_[node].life, raft.term(), violations_);
  votes_.OnLeader(node, raft.config().self, raft.term(),
                  ElectoratesOf(raft.members()), violations_);
  committed_.OnLeader(
      node, raft.term(), [&](Index at) { return MarkAt(node, raft, at); },
      violations_);
}

void ClusterChecker::OnApplied(uint32_t node,
                               const registry::StateMachine& state) {
  const Index before = std::exchange(nodes_[node].applied, state.applied());
  violations_->Judged("applied_never_falls");
  if (state.applied() < before) {
    return Report("applied_never_falls", node,
                  Text(state.applied()) + " after " + Text(before));
  }
  agreement_.OnApplied(node, state.applied(), state.digest(), violations_);
  agreement_.ForEachSessionChange(before, state.applied(),
                                  [&](const registry::SessionChange& change) {
                                    lease_ends_.OnSessionChange(node, change);
                                  });
}

void ClusterChecker::OnPersist(uint32_t node, bool leads,
                               const raft::Persist& persist) {
  DurableLog& disk = nodes_[node].disk;
  Index kept(disk.asked().size());
  if (persist.truncate_from > Index(0)) {
    kept = std::min(kept, Position(persist.truncate_from) - 1);
  }
  if (persist.base != raft::EntryId()) {
    kept = std::min(kept, Position(persist.base.index));
  }
  // The node may have entered a later term since, in the same turn.
  const Term cut_in =
      std::exchange(nodes_[node].cut_in, std::nullopt).value_or(persist.term);
  const std::vector<Mark> cut(
      disk.asked().begin() + static_cast<ptrdiff_t>(kept.value()),
      disk.asked().end());
  std::string wrong = disk.OnPersist(persist, origin_);
  for (size_t i = 0; i < cut.size(); ++i) {
    const Index index = kept + 1 + i;
    const bool is_back = index <= Index(disk.asked().size()) &&
                         disk.asked()[index.value() - 1] == cut[i];
    if (!is_back) {
      committed_.OnDropped(node, cut_in, index, cut[i], violations_);
    }
  }
  const bool whole = wrong.empty();
  Report("durable_log", node, std::move(wrong));
  if (!whole) return;
  if (persist.truncate_from > Index(0)) {
    CheckReplaced(node, Position(persist.truncate_from),
                  Index(disk.asked().size()), violations_);
  }
  for (const raft::Entry& entry : persist.entries) {
    const Index at = Position(entry.index);
    matching_.OnEntry(node, at, disk.asked()[at.value() - 1], violations_);
    if (leads) OnProposed(node, entry);
  }
}

void ClusterChecker::OnProposed(uint32_t node, const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand) return;
  const std::optional<registry::Command> command =
      registry::DecodeCommand(entry.payload.view());
  if (!command.has_value()) return;
  if (const auto* expire =
          std::get_if<registry::ExpireSessions>(&command->operation)) {
    lease_ends_.OnProposed(node, expire->sessions);
    grace_.OnProposed(node, entry.term, expire->sessions, /*closed=*/false,
                      violations_);
  } else if (const auto* close =
                 std::get_if<registry::CloseSessions>(&command->operation)) {
    lease_ends_.OnProposed(node, close->sessions);
    grace_.OnProposed(node, entry.term, close->sessions, /*closed=*/true,
                      violations_, &state());
  } else if (const auto* mark =
                 std::get_if<registry::MarkSessions>(&command->operation)) {
    if (mark->eighths > 0) return;
    violations_->Judged("back");
    Report("back", node,
           lease_ends_.WhyNotBack(node, entry.term, mark->sessions));
  }
}

void ClusterChecker::OnSend(uint32_t node, const registry::Node& stepped,
                            const raft::Send& send) {
  const raft::Raft& raft = stepped.raft();
  const raft::NodeId self = raft.config().self;
  const raft::Message& message = send.message;
  if (const auto* reply = std::get_if<raft::VoteReply>(&message)) {
    if (reply->granted && !reply->pre_vote) {
      votes_.OnVote(node, reply->term, send.to, violations_);
    }
  } else if (const auto* ask = std::get_if<raft::VoteRequest>(&message)) {
    if (!ask->pre_vote) votes_.OnVote(node, ask->term, self, violations_);
  } else if (const auto* ack = std::get_if<raft::AppendReply>(&message)) {
    if (ack->accepted) OnAck(node, *ack);
  } else if (const auto* asks = std::get_if<raft::ReadIndexRequest>(&message)) {
    reads_.OnSent(self, *asks, committed());
  } else if (const auto* read = std::get_if<raft::ReadIndexReply>(&message)) {
    if (read->ok) violations_->Judged("read_index_is_current");
    Report("read_index_is_current", node,
           reads_.WhyStale(send.to, self, *read, TermAt(raft, read->index)));
  } else if (std::holds_alternative<raft::AppendRequest>(message) ||
             std::holds_alternative<raft::Heartbeat>(message)) {
    OnLeadersMessage(node, raft, send);
  }
  const DurableLog& disk = nodes_[node].disk;
  violations_->Judged("said_before_durable");
  std::string why = WhyNotOnDisk(
      message, self, send.to,
      {disk.durable_term(), disk.durable_vote(), &disk.durable(), origin_});
  if (!why.empty()) {
    Report("said_before_durable", node,
           "sends " + Describe(send) + ", but " + why);
  }
}

void ClusterChecker::OnLeadersMessage(uint32_t node, const raft::Raft& raft,
                                      const raft::Send& send) {
  const Term term = raft::TermOf(send.message);
  violations_->Judged("only_the_leader_speaks");
  if (elections_.LeaderOf(term) != node) {
    Report("only_the_leader_speaks", node,
           "sends " + Describe(send) + ", but does not lead in that term");
  }
  if (raft.role() != raft::Role::kLeader) return;
  Speaker speaker{.term = raft.term(),
                  .commit = raft.commit(),
                  .last = raft.last_index(),
                  .term_at = [&](Index index) { return TermAt(raft, index); }};
  // Who has just left is told so, and known no more.
  speaker.match = raft.last_index();
  for (const raft::Peer& peer : raft.peers()) {
    if (peer.id != send.to) continue;
    speaker.match = peer.follower.progress.match();
    // During a change, the message may date from when the peer was a voter.
    speaker.to_learner =
        !raft.changing() && peer.after == raft::Standing::kLearner;
  }
  if (term == raft.term()) violations_->Judged("leader_shows_its_log");
  std::string why = WhyNotOfItsLog(send.message, speaker);
  if (why.empty()) return;
  Report("leader_shows_its_log", node,
         "sends " + Describe(send) + ", but " + why);
}

// Judged while its leader leads on; then the leader's log is known.
void ClusterChecker::OnAck(uint32_t node, const raft::AppendReply& ack) {
  const std::vector<Mark>& log = nodes_[node].disk.durable();
  const std::optional<uint32_t> leader = elections_.LeaderOf(ack.term);
  const Index match = Position(ack.match);
  if (!leader.has_value() || match == Index(0) || match > Index(log.size()) ||
      nodes_[node].disk.durable_term() != ack.term) {
    return;
  }
  const raft::Raft* raft = nodes_[*leader].raft;
  if (raft == nullptr || raft->role() != raft::Role::kLeader ||
      raft->term() != ack.term) {
    return;
  }
  CheckSameAsLeader(node, match, log[match.value() - 1],
                    MarkAt(*leader, *raft, match).value_or(Mark{}),
                    violations_);
}

// The mark at a Position in the log that the node has now. Most of it is what
// the node asked its disk to keep; entries of this very turn are not yet.
std::optional<Mark> ClusterChecker::MarkAt(uint32_t node,
                                           const raft::Raft& raft,
                                           Index index) const {
  if (index > Position(raft.last_index())) return std::nullopt;
  // What a snapshot took the place of is committed.
  const Index base = Position(raft.base().index);
  if (base > Index(0) && index <= base && base <= committed_.last()) {
    return committed_.at(index);
  }
  const std::vector<Mark>& asked = nodes_[node].disk.asked();
  // Equal terms at one index are equal logs (log matching, checked apart).
  uint64_t known = std::min<uint64_t>(index.value(), asked.size());
  while (known > base.value() &&
         asked[known - 1].term != raft.TermAt(Index(known + origin_))) {
    --known;
  }
  known = std::max(known, base.value());
  Mark mark;
  if (known > base.value()) {
    mark = asked[known - 1];
  } else if (base > Index(0) && base <= committed_.last()) {
    mark = committed_.at(base);
  }
  for (Index i(known + 1); i <= index; ++i) {
    mark = NextMark(mark.chain, logged_.At(raft, i + origin_));
  }
  return mark;
}

// Who has it, one bit a node.
uint32_t ClusterChecker::DurableCopies(Index index, const Mark& mark) const {
  uint32_t copies = 0;
  for (size_t i = 0; i < nodes_.size(); ++i) {
    const std::vector<Mark>& log = nodes_[i].disk.durable();
    const bool has =
        log.size() >= index.value() && log[index.value() - 1] == mark;
    copies |= uint32_t{has} << i;
  }
  return copies;
}

void ClusterChecker::AdvanceCommit(uint32_t node, const registry::Node& stepped,
                                   Index from) {
  const raft::Raft& raft = stepped.raft();
  const Index to = Position(raft.commit());
  // What others have committed before needs one look: chains cover the rest.
  const Index known = std::min(to, committed_.last());
  if (known > Position(from)) {
    const Mark mark = MarkAt(node, raft, known).value_or(Mark{});
    committed_.OnCommitted(node, known, mark, raft.term(), 0, 0, violations_);
  }
  for (Index i = known + 1; i <= to; ++i) {
    const std::optional<Mark> mark = MarkAt(node, raft, i);
    violations_->Judged("committed_log");
    if (!mark.has_value() || i <= Position(raft.base().index)) {
      return Report("committed_log", node, "commits beyond its log");
    }
    const uint32_t copies = DurableCopies(i, *mark);
    const auto holds = [&](Electorate in) { return HasMajority(in, copies); };
    // Who commits first leads, and its members are those who count.
    auto least = std::ranges::min(ElectoratesOf(raft.members()), {}, holds);
    // The commit index advances in steps, so the leader may have counted the
    // copies of this entry before it appended a membership change.
    const raft::Entry& entry = logged_.At(raft, i + origin_);
    if (!holds(least) && entry.kind != raft::EntryKind::kConfig) {
      least = std::ranges::min(ElectoratesOf(members_), {}, holds);
    }
    committed_.OnCommitted(node, i, *mark, raft.term(), CountIn(least, copies),
                           MajorityOf(least), violations_);
    OnCommitted(entry);
  }
}

void ClusterChecker::OnCommitted(const raft::Entry& entry) {
  if (entry.kind == raft::EntryKind::kConfig) {
    members_ = *raft::DecodeMembership(entry.payload.view());
    members_index_ = entry.index;
    walks_.OnCommitted(members_);
    snapshot_members_.OnCommitted(entry.index, members_);
    ++configurations_;
    ++members_seen_;
  }
  derived_.OnCommitted(entry);
  const registry::CommandReply reply = agreement_.Apply(entry);
  std::optional<registry::Command> command;
  if (entry.kind == raft::EntryKind::kCommand) {
    command = registry::DecodeCommand(entry.payload.view());
  }
  if (command.has_value()) {
    deciders_.OnApplied(*command, entry.term);
    const auto beyond = [&](registry::SessionId session) {
      return LeaseBeyond(session, entry.term);
    };
    promises_.OnApplied(*command, reply, now_, beyond, violations_);
    // The kept answer to a copy may name a session that is over by now
    // (simulate --seed=160520 at 5443d77).
    if (once_.OnApplied(entry.index, *command, reply, violations_)) {
      lease_bound_.OnApplied(*command, reply, agreement_.state().version(),
                             now_, agreement_.EndedBy(entry.index));
      const registry::Command done =
          Acted(*command, reply, agreement_.EndedBy(entry.index));
      owners_.OnApplied(entry.index, done, reply, violations_);
      queues_.OnApplied(entry.index, done, reply, agreement_.state(),
                        violations_);
      ghosts_.OnApplied(entry.index, done, reply, agreement_.state(),
                        violations_);
    }
  }
  if (witness_ != nullptr) witness_->OnApply(entry, command, reply);
}

}  // namespace raregistry::sim
