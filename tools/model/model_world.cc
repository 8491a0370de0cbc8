#include "tools/model/model_world.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "raft/base/check.h"
#include "raft/base/digest.h"
#include "raft/invariants/invariants.h"
#include "raft/invariants/state_hash.h"
#include "raft/invariants/succession.h"
#include "raft/parts/quorum.h"

namespace raregistry::tools {
namespace {

using raft::Index;
using raft::NodeId;
using raft::Term;
using raft::Time;
using Kind = ModelAction::Kind;

NodeId IdOf(size_t node) { return {static_cast<uint8_t>(node + 1), 1}; }
size_t NodeOf(NodeId id) { return id.slot - size_t{1}; }

void Apply(const raft::Persist& persist, raft::Restored* disk) {
  disk->term = persist.term;
  disk->vote = persist.vote;
  if (persist.truncate_from > Index(0)) {
    disk->log.resize(persist.truncate_from.value() - 1);
  }
  disk->log.insert(disk->log.end(), persist.entries.begin(),
                   persist.entries.end());
}

// Who does not belong to it yet learns first.
std::vector<raft::MemberChange> ChangesTo(size_t voters, size_t nodes,
                                          const raft::Membership& now) {
  std::vector<raft::MemberChange> changes;
  for (size_t node = 0; node < nodes; ++node) {
    raft::MemberChange& change = changes.emplace_back();
    change.node = IdOf(node);
    if ((voters >> node & 1) == 0) continue;
    const bool known = now.Find(change.node) != nullptr;
    change.to = known ? raft::Standing::kVoter : raft::Standing::kLearner;
  }
  return changes;
}

// Whether `holds` is true for a majority of the voters, in both halves.
template <typename Predicate>
bool HoldsForMajority(const raft::Membership& members, Predicate holds) {
  for (const raft::Half half : {raft::Half::kBefore, raft::Half::kAfter}) {
    size_t count = 0;
    for (const raft::Member& member : members.members) {
      count += member.in(half) == raft::Standing::kVoter && holds(member.node);
    }
    const size_t voters = members.Count(half, raft::Standing::kVoter);
    if (count < raft::MajorityOf(voters)) return false;
  }
  return true;
}

bool SparesAPeer(const raft::Raft& raft) {
  return raft.role() == raft::Role::kLeader &&
         std::ranges::any_of(raft.peers(), [&raft](const raft::Peer& peer) {
           return peer.follower.rounds.asked() !=
                  raft.peers().front().follower.rounds.asked();
         });
}

}  // namespace

ModelWorld::ModelWorld(const ModelBounds& bounds)
    : left_(bounds), has_reads_(bounds.reads > 0), hosts_(bounds.nodes) {
  for (size_t node = 0; node < bounds.nodes; ++node) {
    Replace(node, std::make_unique<Host>(ConfigOf(node, 1), raft::Restored{},
                                         Time(0)));
  }
  members_ =
      std::make_shared<const raft::Membership>(hosts_.front()->raft.members());
  if (bounds.elected) Elect();
  left_ = bounds;
}

raft::Config ModelWorld::ConfigOf(size_t node, uint64_t boot) const {
  std::vector<NodeId> voters;
  for (size_t i = 0; node < first_voters() && i < first_voters(); ++i) {
    voters.push_back(IdOf(i));
  }
  return {.self = IdOf(node),
          .members = raft::Membership::OfVoters(voters),
          .boot = boot,
          .versions = versions()};
}

raft::Versions ModelWorld::versions() const {
  const raft::Version version(static_cast<uint32_t>(left_.version));
  return {.understands = version, .allows = version};
}

// Elects the first node by the shortest way. Afterward, every member knows that
// the leader's first entry and the cluster version are committed, and nothing
// is under way. If a bug prevents that, the search begins in the state reached.
void ModelWorld::Elect() {
  constexpr uint64_t kTimersMax = 10;
  left_ = {.nodes = left_.nodes,
           .voters = left_.voters,
           .elections = kTimersMax,
           .heartbeats = kTimersMax,
           .messages = 1'000,
           .version = left_.version};
  for (uint64_t timer = 0; timer < kTimersMax && broken_.empty(); ++timer) {
    Do({.kind = Kind::kTimeout});
    Settle();
    const auto knows = [this](const auto& host) {
      const raft::Raft& raft = host->raft;
      return raft.members().members.empty() ||
             (raft.commit() >= std::max(Index(1), raft.last_index()) &&
              raft.needs() == versions().allows);
    };
    if (std::all_of(hosts_.begin(), hosts_.end(), knows)) return;
  }
}

// Everything that is under way arrives, or becomes durable.
void ModelWorld::Settle() {
  while (broken_.empty()) {
    const std::vector<ModelAction> actions = Actions();
    const auto due = std::find_if(actions.begin(), actions.end(),
                                  [](const ModelAction& action) {
                                    return action.kind == Kind::kDeliver ||
                                           action.kind == Kind::kPersistDone;
                                  });
    if (due == actions.end()) return;
    Do(*due);
  }
}

std::vector<ModelAction> ModelWorld::Actions() const {
  std::vector<ModelAction> actions;
  for (size_t i = 0; i < network_.size(); ++i) {
    if (i > 0 && network_[i].hash == network_[i - 1].hash) continue;
    const auto to = static_cast<uint8_t>(NodeOf(network_[i].to));
    actions.push_back({Kind::kDeliver, to, i});
    if (left_.duplicates > 0) actions.push_back({Kind::kDuplicate, to, i});
  }
  for (uint8_t node = 0; node < hosts_.size(); ++node) {
    const Host& host = *hosts_[node];
    if (!host.queue.empty()) actions.push_back({Kind::kPersistDone, node});
    const bool leads = host.raft.role() == raft::Role::kLeader;
    const uint64_t timers = leads ? left_.heartbeats : left_.elections;
    if (host.HasLateVote() ||
        (timers > 0 && host.raft.NextDeadline() != Time::Never())) {
      actions.push_back({Kind::kTimeout, node});
    }
    if (leads && left_.proposals > 0) actions.push_back({Kind::kPropose, node});
    if (left_.reads > 0) actions.push_back({Kind::kRead, node});
    for (size_t to = 0; leads && left_.transfers > 0 && to < hosts_.size();
         ++to) {
      if (to != node) actions.push_back({Kind::kTransfer, node, to});
    }
    for (size_t which = 1;
         leads && left_.changes > 0 && which < size_t{1} << hosts_.size();
         ++which) {
      actions.push_back({Kind::kChange, node, which});
    }
    for (size_t kept = 0; left_.crashes > 0 && kept <= host.queue.size();
         ++kept) {
      actions.push_back({Kind::kCrash, node, kept});
    }
  }
  return actions;
}

std::string ModelWorld::Do(const ModelAction& action) {
  broken_.clear();
  coverage_ = {};
  asker_ = raft::kNobody;
  if (action.kind == Kind::kCrash) {
    --left_.crashes;
    Crash(action.node, action.which);
    return broken_;
  }
  auto host = std::make_unique<Host>(*hosts_[action.node]);
  switch (action.kind) {
    case Kind::kDeliver:
    case Kind::kDuplicate: {
      const Packet packet = network_[action.which];
      if (action.kind == Kind::kDuplicate) {
        --left_.duplicates;
      } else {
        network_.erase(network_.begin() + static_cast<ptrdiff_t>(action.which));
      }
      if (std::holds_alternative<raft::ReadIndexRequest>(*packet.message)) {
        asker_ = packet.from;
      }
      Turn(host.get(), raft::Receive{packet.from, *packet.message, versions()});
      break;
    }
    case Kind::kTimeout:
      FireTimer(host.get());
      break;
    case Kind::kPersistDone:
      FinishPersist(host.get());
      break;
    case Kind::kPropose:
      Turn(host.get(), raft::Propose{{raft::Bytes::Copy(
                           "p" + std::to_string(left_.proposals--))}});
      break;
    case Kind::kRead:
      --left_.reads;
      ++host->last_read;
      host->reads.push_back({host->last_read, committed_.size()});
      Turn(host.get(), raft::ReadIndex{host->last_read});
      coverage_.narrow_rounds += SparesAPeer(host->raft);
      break;
    case Kind::kTransfer:
      --left_.transfers;
      Turn(host.get(), raft::TransferLeadership{IdOf(action.which)});
      break;
    case Kind::kChange:
      --left_.changes;
      Turn(host.get(), raft::ChangeMembers{ChangesTo(
                           action.which, hosts_.size(), host->raft.members())});
      break;
    case Kind::kCrash:
      break;
  }
  CheckLogsMatch(*host);
  CheckMembers(*host);
  const raft::Raft& before = hosts_[action.node]->raft;
  const Index last = host->raft.last_index();
  const bool moved = last != before.last_index() ||
                     host->raft.TermAt(last) != before.TermAt(last) ||
                     host->raft.commit() != before.commit();
  Replace(action.node, std::move(host));
  if (moved) CheckSuccession();
  return broken_;
}

void ModelWorld::Turn(Host* host, const raft::Input& input) {
  Step(host, input);
  Step(host, raft::Flush{});
  while (!left_.slow_disks && !host->queue.empty()) FinishPersist(host);
}

// The tick that counts a late vote uses up no bound, because no time passes and
// each vote causes at most one such tick.
void ModelWorld::FireTimer(Host* host) {
  const raft::Raft& raft = host->raft;
  const bool late_vote = host->HasLateVote();
  if (!late_vote) {
    --(raft.role() == raft::Role::kLeader ? left_.heartbeats : left_.elections);
  }
  const Term term = raft.term();
  const bool stores_vote =
      raft.may_campaign() && !raft.leader().valid() && raft.vote().valid() &&
      (host->disk.term != term || host->disk.vote != raft.vote());
  host->now = std::max(host->now, raft.NextDeadline());
  Turn(host, raft::Tick{host->now});
  coverage_.resumed_wins += late_vote && raft.role() == raft::Role::kLeader;
  coverage_.vote_waits += stores_vote && raft.term() == term &&
                          raft.role() != raft::Role::kPreCandidate;
}

void ModelWorld::FinishPersist(Host* host) {
  const raft::Persist persist = host->queue.front();
  host->queue.erase(host->queue.begin());
  Apply(persist, &host->disk);
  Step(host, raft::PersistDone{persist.token});
  Step(host, raft::Flush{});
}

void ModelWorld::Step(Host* host, const raft::Input& input) {
  const raft::RaftSummary before = raft::Summarize(host->raft);
  raft::Outputs outputs;
  host->raft.Step(input, &outputs);
  const raft::RaftSummary after = raft::Summarize(host->raft);
  if (after != before) {
    for (std::string& text : raft::Invariants::CheckAtRest(after)) {
      Break(std::move(text));
    }
    for (std::string& text :
         raft::Invariants::CheckTransition(before, host->raft)) {
      Break(std::move(text));
    }
    if (const auto* receive = std::get_if<raft::Receive>(&input)) {
      for (std::string& text :
           raft::Invariants::CheckReceive(before, *receive, after)) {
        Break(std::move(text));
      }
    }
    const bool led =
        before.role == raft::Role::kLeader && before.term == after.term;
    if (after.role == raft::Role::kLeader && !led) {
      CheckLeader(*host);
      CheckVotes(*host);
    }
    coverage_.elections_resumed += after.role == raft::Role::kCandidate &&
                                   before.role != after.role &&
                                   before.term == after.term;
  }
  Perform(host, &outputs);
}

void ModelWorld::Perform(Host* host, raft::Outputs* outputs) {
  for (raft::Output& output : *outputs) {
    if (auto* persist = std::get_if<raft::Persist>(&output)) {
      host->queue.push_back(std::move(*persist));
    } else if (auto* send = std::get_if<raft::Send>(&output)) {
      CheckShortcut(*host, *send);
      Add(host->raft.config().self, std::move(*send));
    } else if (const auto* committed = std::get_if<raft::Committed>(&output)) {
      CheckCommitted(host, committed->through);
    } else if (const auto* ready = std::get_if<raft::ReadReady>(&output)) {
      std::erase_if(host->reads, [&](const OpenRead& read) {
        if (read.id != ready->id) return false;
        if (ready->index.value() < read.committed) {
          Break("a read may miss what was committed before it was asked");
        }
        return true;
      });
    } else if (const auto* failed = std::get_if<raft::ReadFailed>(&output)) {
      std::erase_if(host->reads, [&](const OpenRead& read) {
        return read.id == failed->id;
      });
    } else if (std::holds_alternative<raft::Halt>(output)) {
      Break("a node halts, though no disk has lost anything");
    }
  }
}

void ModelWorld::Add(NodeId from, raft::Send send) {
  if (network_.size() >= left_.messages) return;
  const uint64_t hash =
      raft::Mix(raft::StateHash::Of(send.message, has_reads_), from.slot,
                send.to.slot);
  Packet packet{from, send.to,
                std::make_shared<const raft::Message>(std::move(send.message)),
                hash};
  const auto place = std::upper_bound(
      network_.begin(), network_.end(), hash,
      [](uint64_t limit, const Packet& other) { return limit < other.hash; });
  network_.insert(place, std::move(packet));
}

void ModelWorld::Replace(size_t node, std::unique_ptr<Host> host) {
  raft::Digest digest;
  digest.AddNumber(raft::StateHash::Of(host->raft, has_reads_));
  digest.Add(host->disk.term);
  digest.Add(host->disk.vote);
  digest.Add(host->disk.log);
  digest.AddNumber(host->queue.size());
  for (raft::Persist persist : host->queue) {
    persist.token = raft::PersistToken(0);
    digest.Add(persist);
  }
  for (const OpenRead& read : host->reads) {
    digest.Add(read.id);
    digest.AddNumber(read.committed);
  }
  host->hash = digest.value();
  hosts_[node] = std::move(host);
}

void ModelWorld::Crash(size_t node, size_t kept) {
  const Host& dead = *hosts_[node];
  raft::Restored disk = dead.disk;
  for (size_t i = 0; i < kept; ++i) Apply(dead.queue[i], &disk);
  auto host = std::make_unique<Host>(
      ConfigOf(node, dead.raft.config().boot + 1), disk, dead.now);
  CheckLogsMatch(*host);
  Replace(node, std::move(host));
  CheckSuccession();
}

uint64_t ModelWorld::Hash() const {
  raft::Digest digest;
  for (const auto& host : hosts_) digest.AddNumber(host->hash);
  digest.AddNumber(network_.size());
  for (const Packet& packet : network_) digest.AddNumber(packet.hash);
  for (const uint64_t left :
       {left_.elections, left_.heartbeats, left_.crashes, left_.proposals,
        left_.reads, left_.duplicates, left_.transfers, left_.changes}) {
    digest.AddNumber(left);
  }
  // What was promised is part of the state: it decides what is forbidden.
  for (const Led& led : leaders_) {
    digest.Add(led.term);
    digest.Add(led.node);
  }
  digest.AddNumber(committed_.size());
  for (const Mark& mark : committed_) {
    digest.Add(mark.term);
    digest.AddNumber(mark.payload);
    digest.Add(mark.since);
  }
  return digest.value();
}

// ------------------------------------------------------------------- rules

void ModelWorld::Break(std::string text) {
  if (!broken_.empty()) broken_ += "; ";
  broken_ += std::move(text);
}

// Election safety, and leader completeness (thesis 3.2).
void ModelWorld::CheckLeader(const Host& host) {
  const NodeId self = host.raft.config().self;
  const auto led = std::find_if(
      leaders_.begin(), leaders_.end(),
      [&](const Led& other) { return other.term == host.raft.term(); });
  if (led != leaders_.end() && led->node != self) {
    Break("two leaders in term " + std::to_string(led->term.value()) + ": " +
          ToString(led->node) + " and " + ToString(self));
  }
  if (led == leaders_.end()) {
    const auto place = std::upper_bound(
        leaders_.begin(), leaders_.end(), host.raft.term(),
        [](Term term, const Led& other) { return term < other.term; });
    leaders_.insert(place, {host.raft.term(), self});
  }
  for (size_t i = 0; i < committed_.size(); ++i) {
    const Index index(i + 1);
    // A leader of an earlier term may still come to lead: it commits nothing.
    if (committed_[i].since >= host.raft.term()) continue;
    if (index > host.raft.last_index() ||
        host.raft.TermAt(index) != committed_[i].term) {
      Break(ToString(self) + " leads without the committed entry " +
            std::to_string(index.value()));
      return;
    }
  }
}

// A majority has stored its vote for a new leader. This finds a miscounted vote
// without the second election that two leaders would need. A disk with a later
// term no longer shows its vote, so it counts as well.
void ModelWorld::CheckVotes(const Host& leader) {
  const NodeId self = leader.raft.config().self;
  const auto voted = [&](NodeId node) {
    const raft::Restored& disk =
        node == self ? leader.disk : hosts_[NodeOf(node)]->disk;
    return disk.term > leader.raft.term() ||
           (disk.term == leader.raft.term() && disk.vote == self);
  };
  if (HoldsForMajority(leader.raft.members(), voted)) return;
  Break(ToString(self) + " leads without the stored votes of a majority");
}

// A leader that answers a request at once is a majority with the asker. This
// finds a miscount without the election that a stale read would need.
void ModelWorld::CheckShortcut(const Host& leader, const raft::Send& send) {
  const auto* reply = std::get_if<raft::ReadIndexReply>(&send.message);
  if (reply == nullptr || !reply->ok || send.to != asker_) return;
  ++coverage_.read_shortcuts;
  const NodeId self = leader.raft.config().self;
  const auto agrees = [&](NodeId id) { return id == self || id == asker_; };
  if (HoldsForMajority(leader.raft.members(), agrees)) return;
  Break(ToString(self) + " gives a read index that no majority has confirmed");
}

// State-machine safety; and that what is committed is durable at a majority.
void ModelWorld::CheckCommitted(Host* host, Index through) {
  for (; host->applied < through; ++host->applied) {
    const Index index = host->applied + 1;
    const raft::Entry& entry = host->raft.entry(index);
    const Mark mark{entry.term, raft::DigestOf(entry.payload),
                    host->raft.term()};
    const size_t known = committed_.size();
    if (index.value() <= known) {
      if (committed_[index.value() - 1].SameEntry(mark)) continue;
      return Break(ToString(host->raft.config().self) +
                   " commits another entry at " +
                   std::to_string(index.value()));
    }
    committed_.push_back(mark);
    if (entry.kind == raft::EntryKind::kConfig) {
      members_ = std::make_shared<const raft::Membership>(
          *raft::DecodeMembership(entry.payload.view()));
      members_at_ = index;
    }
    if (!IsDurable(*host, index, mark)) {
      return Break("entry " + std::to_string(index.value()) +
                   " is committed, but not durable at a majority");
    }
  }
}

// Who commits first leads, and its members are those who count, in both halves.
bool ModelWorld::IsDurable(const Host& leader, Index index,
                           const Mark& mark) const {
  const auto holds = [&](NodeId node) {
    const raft::Restored& disk = node == leader.raft.config().self
                                     ? leader.disk
                                     : hosts_[NodeOf(node)]->disk;
    if (disk.log.size() < index.value()) return false;
    const raft::Entry& copy = disk.log[index.value() - 1];
    return mark.SameEntry({copy.term, raft::DigestOf(copy.payload)});
  };
  return HoldsForMajority(leader.raft.members(), holds);
}

// Equal terms at one index: equal logs up to there.
void ModelWorld::CheckLogsMatch(const Host& host) {
  const raft::Raft& mine = host.raft;
  for (const auto& shared : hosts_) {
    const raft::Raft& other = shared->raft;
    if (other.config().self == mine.config().self) continue;
    Index i = std::min(mine.last_index(), other.last_index());
    while (i > Index(0) && mine.TermAt(i) != other.TermAt(i)) --i;
    for (; i > Index(0); --i) {
      if (mine.entry(i) == other.entry(i)) continue;
      return Break("logs of " + ToString(mine.config().self) + " and " +
                   ToString(other.config().self) + " differ at " +
                   std::to_string(i.value()) + " below equal terms");
    }
  }
}

// In force is what the log names last (thesis 4.1).
void ModelWorld::CheckMembers(const Host& host) {
  const raft::Raft& raft = host.raft;
  Index last = raft.last_index();
  while (last > Index(0) && raft.entry(last).kind != raft::EntryKind::kConfig) {
    --last;
  }
  if (raft.members_index() == last) return;
  Break(ToString(raft.config().self) + " goes by the members of index " +
        std::to_string(raft.members_index().value()) + ", its log names " +
        "others at " + std::to_string(last.value()));
}

// Whoever dies next, a majority goes on.
void ModelWorld::CheckSuccession() {
  std::vector<const raft::Raft*> nodes;
  for (const auto& host : hosts_) nodes.push_back(&host->raft);
  std::string text = raft::FindDeadlock(nodes, *members_, members_at_);
  if (!text.empty()) Break(std::move(text));
}

// ------------------------------------------------------------------- words

std::string ModelWorld::Describe(const ModelAction& action) const {
  const std::string node = ToString(IdOf(action.node));
  switch (action.kind) {
    case Kind::kDeliver:
    case Kind::kDuplicate: {
      const Packet& packet = network_[action.which];
      return ToString(packet.from) + " to " + node + ": " +
             raft::Describe(*packet.message) +
             (action.kind == Kind::kDuplicate ? " (and once more)" : "");
    }
    case Kind::kTimeout:
      return node + ": a timer fires";
    case Kind::kPersistDone:
      return node +
             ": durable: " + raft::Describe(hosts_[action.node]->queue.front());
    case Kind::kCrash:
      return node + ": dies, " + std::to_string(action.which) + " of " +
             std::to_string(hosts_[action.node]->queue.size()) +
             " persists durable, and starts again";
    case Kind::kPropose:
      return node + ": a command";
    case Kind::kRead:
      return node + ": a read";
    case Kind::kTransfer:
      return node + ": hands over to " + ToString(IdOf(action.which));
    case Kind::kChange:
      return node + ": changes members, voters " + std::to_string(action.which);
  }
  return "";
}

std::string ModelWorld::Describe() const {
  std::string text;
  for (const auto& host : hosts_) {
    const raft::Raft& raft = host->raft;
    if (!text.empty()) text += "  ";
    text += ToString(raft.config().self) + " " +
            std::string(ToString(raft.role())) + " term " +
            std::to_string(raft.term().value()) + " commit " +
            std::to_string(raft.commit().value()) + " last " +
            std::to_string(raft.last_index().value()) + "." +
            std::to_string(raft.TermAt(raft.last_index()).value()) +
            " stable " + std::to_string(raft.stable_index().value());
  }
  return text;
}

}  // namespace raregistry::tools
