// A small hostile world around bare Raft nodes: messages are lost, doubled and
// reordered, disks are slow, nodes crash and lose what was not durable, clocks
// run at different speeds. After every step the rules of the Raft paper are
// checked; afterwards the world turns kind and everything must come to rest.
//
// Every draw is Mix(seed, draw number): a seed repeats exactly. The simulator
// (sim/) does the same and more to the whole node; this one stays beside the
// core so that a broken rule is found in a second, by a hundred lines.
#ifndef RAREGISTRY_RAFT_INVARIANTS_TORTURE_WORLD_H_
#define RAREGISTRY_RAFT_INVARIANTS_TORTURE_WORLD_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "raft/invariants/invariants.h"
#include "raft/invariants/torture_host.h"
#include "raft/invariants/torture_rules.h"
#include "raft/io/raft_io.h"
#include "raft/raft.h"

namespace raregistry::raft {
struct TortureOptions {
  bool snapshots = false;
  // Members come and go. Then the cluster begins with some of the nodes.
  bool members = false;
};

class TortureWorld : public TortureRules {
 public:
  TortureWorld(uint64_t seed, size_t size, const TortureOptions& options = {})
      : TortureRules(seed),
        snapshots_(options.snapshots),
        members_(options.members) {
    const size_t first = members_ ? 1 + Draw(size) : size;
    for (size_t i = 0; i < first; ++i) voters_.push_back(TortureNode(i));
    nodes_.resize(size);
    newest_ = Membership::OfVoters(voters_);
    for (size_t i = 0; i < size; ++i) Boot(i);
  }

  void Torment(int steps) {
    for (int i = 0; i < steps && problem_.empty(); ++i) OneFault();
  }

  // Some nodes die for good, a minority of every configuration that is known
  // to the others. True if these elect a leader that commits: who is left may
  // have to do without the one with the newest entries.
  bool GoOnWithoutSome() {
    blocked_.clear();
    network_.clear();
    std::vector<size_t> dead;
    for (size_t i = 0; i < nodes_.size(); ++i) {
      if (nodes_[i].raft.has_value() && Chance(50)) Crash(i);
      if (nodes_[i].raft.has_value()) continue;
      if (Chance(50)) {
        Boot(i);
      } else {
        dead.push_back(i);
      }
    }
    while (!dead.empty() && !LivingSuffice()) {
      const size_t at = Draw(dead.size());
      Boot(dead[at]);
      dead.erase(dead.begin() + static_cast<ptrdiff_t>(at));
    }
    went_without_ += dead.size();
    const size_t goal = committed_.size() + 2;
    return Calm([&] { return committed_.size() >= goal; });
  }

  // No more faults, and everybody is there. True if a leader emerges whose new
  // command is applied everywhere, and no read is left without an answer.
  bool Recover() {
    blocked_.clear();
    for (Host& host : nodes_) {
      if (!host.raft.has_value()) Boot(IndexOf(host.self));
    }
    const size_t goal = committed_.size() + 2;
    return Calm([&] { return AtRest(goal); });
  }

  uint64_t digest() const { return digest_.value(); }
  const std::map<ProbeId, int>& probes() const { return probes_; }
  // Nodes that were dead while the others went on.
  size_t went_without() const { return went_without_; }
  int reads_answered() const { return reads_answered_; }
  int transfers() const { return transfers_; }
  int snapshots_taken() const { return snapshots_taken_; }
  int snapshots_installed() const { return snapshots_installed_; }

 private:
  struct Packet {
    NodeId from;
    NodeId to;
    Message message;
  };

  uint64_t Draw(uint64_t below) { return Mix(seed_, ++draws_) % below; }
  bool Chance(uint64_t percent) { return Draw(100) < percent; }

  void Boot(size_t i) {
    Host& host = nodes_[i];
    host.self = TortureNode(i);
    ++host.boot;
    // As recovery does: a snapshot that the log does not hold takes its place.
    Restored& disk = host.disk;
    const EntryId snapshot = disk.snapshot;
    if (TermOn(disk, snapshot.index) != snapshot.term) {
      disk.log.clear();
      disk.base = snapshot;
    }
    host.applied = snapshot.index;
    host.last_read = ReadId(0);
    Config config{.self = host.self};
    // Who is none of the first members knows nobody.
    if (i < voters_.size()) config.members = Membership::OfVoters(voters_);
    config.seed = seed_;
    config.boot = host.boot;
    config.versions.understands = kNewestVersion;
    host.raft.emplace(config, host.disk, host.now);
  }

  void Crash(size_t i) {
    Host& host = nodes_[i];
    // The disk may have got further than the node was told.
    const uint64_t finished = Draw(host.queue.size() + 1);
    for (uint64_t n = 0; n < finished; ++n) WriteNext(&host);
    host.queue.clear();
    host.bulk.clear();
    if (Chance(50)) host.due = {};
    host.offered = false;
    host.raft.reset();
    host.reads.clear();
  }

  void FinishPersist(size_t i) {
    Host& host = nodes_[i];
    if (host.queue.empty()) return;
    const PersistToken token = host.queue.front().token;
    WriteNext(&host);
    Step(i, PersistDone{token});
  }

  // ---- snapshots: taken at once, read and stored by a slow second lane

  void FinishBulk(size_t i) {
    Host& host = nodes_[i];
    if (host.bulk.empty() || !host.raft.has_value()) return;
    const Input done = std::move(host.bulk.front());
    host.bulk.pop_front();
    Step(i, done);
  }

  // Of the state, which is what was committed up to there.
  uint64_t StateAt(Index index) const {
    Digest digest;
    for (size_t at = 0; at < index.value(); ++at) {
      digest.AddNumber(committed_[at]);
    }
    return digest.value();
  }

  void TakeSnapshot(size_t i) {
    Host& host = nodes_[i];
    const Index index = host.applied;
    if (index <= host.disk.snapshot.index || !host.queue.empty()) return;
    const EntryId snapshot{index, host.raft->TermAt(index)};
    const uint64_t kept = Draw(2);
    // What is applied need not be on this node's own disk yet.
    const Index durable = host.disk.base.index + host.disk.log.size();
    const Index forget(std::min(durable.value(),
                                index.value() - std::min(index.value(), kept)));
    // The disk may still have what this turn has replaced.
    if (host.raft->members().members.empty() ||
        !host.raft->KnowsCommittedMembers() ||
        TermOn(host.disk, forget) != host.raft->TermAt(forget)) {
      return;
    }
    ++snapshots_taken_;
    host.disk.snapshot = snapshot;
    host.disk.members = host.raft->committed_members();
    host.state = StateAt(index);
    host.origin = host.self;
    if (forget > host.disk.base.index) {
      const EntryId base{forget, TermOn(host.disk, forget)};
      std::vector<Entry>& log = host.disk.log;
      log.erase(log.begin(), log.begin() + static_cast<ptrdiff_t>(
                                               forget - host.disk.base.index));
      host.disk.base = base;
    }
    Step(i, SnapshotTaken{snapshot, forget});
  }

  void Perform(Host* host, ReadSnapshot& read) {
    if (Draw(100) < 5) {
      host->bulk.push_back(SnapshotRead{.to = read.to, .failed = true});
      return;
    }
    SnapshotRequest piece{.snapshot = {.last = host->disk.snapshot,
                                       .digest = {.low = host->state},
                                       .origin = host->origin}};
    if (read.snapshot == piece.snapshot.last) {
      piece.at = read.at;
      piece.end = read.at == PlaceOf(kChunks);
    }
    const SnapshotPlace next = piece.at == SnapshotPlace() || piece.end
                                   ? piece.at
                                   : PlaceOf(piece.at.sequence + 1);
    if (piece.at == SnapshotPlace()) {
      piece.configuration = Bytes(EncodeMembership(*host->disk.members));
    }
    host->bulk.push_back(
        SnapshotRead{.to = read.to, .piece = piece, .next = next});
  }

  void Perform(Host* host, StoreSnapshot& store) {
    const SnapshotRequest& piece = store.piece;
    const EntryId last = piece.snapshot.last;
    if (piece.at == SnapshotPlace()) {
      if (piece.snapshot != host->receiving || host->due == SnapshotPlace()) {
        host->due = PlaceOf(0);
      }
      host->receiving = piece.snapshot;
      host->configuration = piece.configuration;
      host->offered = true;
    }
    const bool known = host->offered && piece.snapshot == host->receiving;
    if (!known || piece.at != host->due) {  // the offer, or not the next one
      host->bulk.push_back(SnapshotStored{store.from, last, piece.at,
                                          known ? host->due : SnapshotPlace(),
                                          piece.pass});
      return;
    }
    if (!piece.end) {
      host->due = PlaceOf(host->due.sequence + 1);
      host->bulk.push_back(
          SnapshotStored{store.from, last, piece.at, host->due, piece.pass});
      return;
    }
    if (piece.snapshot.digest.low != StateAt(last.index)) {
      Fail("a snapshot is not what was committed");
    }
    host->due = {};
    host->offered = false;
    if (last.index > host->disk.snapshot.index) {
      host->disk.snapshot = last;
      host->disk.members = DecodeMembership(host->configuration.view());
      host->state = piece.snapshot.digest.low;
      host->origin = piece.snapshot.origin;
    }
    host->bulk.push_back(
        SnapshotReceived{store.from, last, piece.at, host->configuration});
  }

  void Perform(Host*, SnapshotUseless&) { Fail("a snapshot without a state"); }
  void Perform(Host*, ReadEntries&) { Fail("a short log was evicted"); }
  void Perform(Host*, LogUnreadable&) { Fail("a short log was evicted"); }
  void Perform(Host* host, SnapshotInstalled& installed) {
    if (installed.snapshot.index <= host->applied) {
      Fail("a snapshot took something back");
    }
    host->applied = installed.snapshot.index;
    ++snapshots_installed_;
  }

  // Whether the living are enough for what is committed, and for what any of
  // them takes for the members.
  bool LivingSuffice() const {
    return LivingSufficeFor(newest_) &&
           std::all_of(nodes_.begin(), nodes_.end(), [&](const Host& host) {
             return !host.raft.has_value() ||
                    LivingSufficeFor(host.raft->members());
           });
  }

  bool LivingSufficeFor(const Membership& members) const {
    for (Half half : {Half::kBefore, Half::kAfter}) {
      size_t voters = 0;
      size_t living = 0;
      for (const Member& member : members.members) {
        const bool lives = nodes_[IndexOf(member.node)].raft.has_value();
        // It may have caught up before it died, and be promoted yet.
        if (!lives && member.promote) return false;
        voters += member.in(half) == Standing::kVoter;
        living += lives && member.in(half) == Standing::kVoter;
      }
      if (voters > 0 && living < MajorityOf(voters)) return false;
    }
    return true;
  }

  // Time passes evenly and everything arrives, until `done`. False if that
  // takes more than ten seconds.
  template <typename Done>
  bool Calm(Done done) {
    for (int round = 0; round < 2000 && problem_.empty(); ++round) {
      for (size_t i = 0; i < nodes_.size(); ++i) {
        if (!nodes_[i].raft.has_value()) continue;
        Advance(i, Millis(5));
        while (!nodes_[i].queue.empty()) FinishPersist(i);
        while (!nodes_[i].bulk.empty()) FinishBulk(i);
        if (nodes_[i].raft->role() == Role::kLeader && round % 20 == 0) {
          ProposeAt(i);
        }
        Step(i, Flush{});
      }
      std::deque<Packet> network;
      network.swap(network_);
      for (Packet& packet : network) Arrive(std::move(packet));
      if (done()) return true;
    }
    return false;
  }

  void Advance(size_t i, Duration d) {
    nodes_[i].now = nodes_[i].now + d;
    Step(i, Tick{nodes_[i].now});
  }

  void ProposeAt(size_t i) {
    Propose propose;
    const uint64_t count = 1 + Draw(3);
    for (uint64_t n = 0; n < count; ++n) {
      propose.payloads.push_back(Bytes("c" + std::to_string(++commands_)));
    }
    Step(i, propose);
  }

  // Any change, sensible or not, one or two at once.
  void ChangeAt(size_t i) {
    ChangeMembers change;
    for (uint64_t n = 1 + Draw(2); n > 0; --n) {
      MemberChange& one = change.changes.emplace_back();
      one.node = TortureNode(Draw(nodes_.size()));
      one.to = static_cast<Standing>(Draw(3));
      one.promote = Chance(60);
      if (Chance(30)) one.replaces = TortureNode(Draw(nodes_.size()));
    }
    Step(i, change);
  }

  void ReadAt(size_t i) {
    Host& host = nodes_[i];
    ++host.last_read;
    host.reads[host.last_read] = committed_.size();
    Step(i, ReadIndex{host.last_read});
  }

  void Arrive(Packet packet) {
    Step(IndexOf(packet.to), Receive{packet.from, std::move(packet.message)});
  }

  void OneFault() {
    const size_t i = Draw(nodes_.size());
    if (!nodes_[i].raft.has_value()) {
      if (Chance(10)) Boot(i);
      return;
    }
    const uint64_t dice = Draw(1000);
    if (dice < 450) {
      DeliverSome();
    } else if (dice < 600) {
      FinishPersist(i);
    } else if (dice < 720) {
      Advance(i, Micros(static_cast<int64_t>(Draw(30'000))));
    } else if (dice < 860) {
      ProposeAt(i);
    } else if (dice < 930) {
      ReadAt(i);
    } else if (dice < 936) {
      Advance(i, Millis(static_cast<int64_t>(200 + Draw(500))));  // a pause
    } else if (dice < 942) {
      Step(i, PeerClosed{TortureNode(Draw(nodes_.size()))});
    } else if (dice < 943) {
      Step(i, PeerOpened{TortureNode(Draw(nodes_.size()))});
    } else if (dice < 946) {
      Crash(i);
      return;
    } else if (dice < 952) {
      CutOff(i);
    } else if (dice < 957) {
      blocked_.clear();
    } else if (dice < 967) {
      Step(i, TransferLeadership{
                  Chance(30) ? kNobody : TortureNode(Draw(nodes_.size()))});
    } else if (snapshots_) {
      TakeSnapshot(i);
    }
    if (snapshots_ && Chance(30)) FinishBulk(i);
    if (members_ && Chance(4)) ChangeAt(i);
    // Sometimes the turn goes on.
    if (nodes_[i].raft.has_value() && Chance(70)) Step(i, Flush{});
  }

  // From everybody, or from some, in one direction or both. The others may
  // notice: then they elect while a cut leader still believes that it leads.
  void CutOff(size_t i) {
    const bool all = Chance(60);
    const bool in = Chance(80);
    const bool out = !in || Chance(60);
    for (const Host& other : nodes_) {
      if (!all && Chance(50)) continue;
      if (in) blocked_.insert({other.self, TortureNode(i)});
      if (out) blocked_.insert({TortureNode(i), other.self});
    }
    if (!in || !out || Chance(50)) return;
    for (size_t other = 0; other < nodes_.size(); ++other) {
      if (other != i) Step(other, PeerClosed{TortureNode(i)});
    }
  }

  void DeliverSome() {
    if (network_.empty()) return;
    // Mostly in order; now and then any of them.
    const size_t at = Chance(80) ? 0 : Draw(network_.size());
    Packet packet = network_[at];
    if (!Chance(5)) {  // else it will come again
      network_.erase(network_.begin() + static_cast<ptrdiff_t>(at));
    }
    if (Chance(3) || blocked_.contains({packet.from, packet.to})) return;
    const size_t to = IndexOf(packet.to);
    if (!nodes_[to].raft.has_value()) return;
    Arrive(std::move(packet));
    if (Chance(60)) Step(to, Flush{});
  }

  void Step(size_t i, const Input& input) {
    Host& host = nodes_[i];
    if (!problem_.empty() || !host.raft.has_value()) return;
    const RaftSummary before = Summarize(*host.raft);
    Outputs outputs;
    host.raft->Step(input, &outputs);
    if (StillIs(before, *host.raft) != (before == Summarize(*host.raft))) {
      Fail("StillIs() is wrong after " + Describe(input));
    }
    digest_.Add(host.self);
    digest_.Add(input);
    digest_.Add(outputs);
    for (const std::string& text : Invariants::CheckAtRest(*host.raft)) {
      Fail(text + " after " + Describe(input));
    }
    for (const std::string& text :
         Invariants::CheckTransition(before, *host.raft)) {
      Fail(text + " across " + Describe(input));
    }
    for (Output& output : outputs) {
      std::visit([&](auto& alternative) { Perform(&host, alternative); },
                 output);
    }
    if (host.raft->role() == Role::kLeader) CheckLeader(host);
    if (before.last != host.raft->last_index() ||
        before.last_term != host.raft->TermAt(before.last) ||
        before.members_index != host.raft->members_index()) {
      CheckSuccession();
    }
  }

  void Perform(Host* host, Persist& persist) {
    host->queue.push_back(std::move(persist));
  }
  void Perform(Host* host, Send& send) {
    CheckPromise(*host, send.message);
    network_.push_back({host->self, send.to, std::move(send.message)});
  }
  void Perform(Host*, Proposed&) {}
  void Perform(Host*, ProposalRefused&) {}
  void Perform(Host*, RoleChanged&) {}
  void Perform(Host*, TransferBegun&) { ++transfers_; }
  void Perform(Host*, TransferRefused&) {}
  void Perform(Host*, ChangeBegun&) {}
  void Perform(Host*, ChangeRefused&) {}
  void Perform(Host*, MembersChanged&) {}
  void Perform(Host* host, Committed& committed) {
    for (Index i = host->applied + 1; i <= committed.through; ++i) {
      Apply(*host, host->raft->entry(i));
    }
    host->applied = committed.through;
  }
  void Perform(Host* host, ReadReady& ready) {
    const auto read = host->reads.find(ready.id);
    if (read == host->reads.end()) return Fail("a read was answered twice");
    if (ready.index < Index(read->second)) {
      Fail("stale read at " + ToString(host->self) + ": index " +
           Describe(ready.index) +
           ", committed before it was asked: " + std::to_string(read->second));
    }
    host->reads.erase(read);
    ++reads_answered_;
  }
  void Perform(Host* host, ReadFailed& failed) {
    if (host->reads.erase(failed.id) == 0) Fail("a read failed twice");
  }
  void Perform(Host*, Probe& probe) { ++probes_[probe.id]; }
  void Perform(Host* host, Halt& halt) {
    Fail(ToString(host->self) +
         " lost what it had acknowledged: " + Describe(halt));
  }

  bool AtRest(size_t goal) {
    CheckLogMatching();
    if (committed_.size() < goal || newest_.joint()) return false;
    return std::all_of(nodes_.begin(), nodes_.end(), [&](const Host& host) {
      const Member* member = newest_.Find(host.self);
      if (member == nullptr) return true;
      return !member->promote && host.applied.value() >= goal &&
             host.reads.empty();
    });
  }

  bool snapshots_;
  bool members_;
  int snapshots_taken_ = 0;
  int snapshots_installed_ = 0;
  uint64_t draws_ = 0;
  uint64_t commands_ = 0;
  size_t went_without_ = 0;
  int reads_answered_ = 0;
  int transfers_ = 0;  // begun
  std::vector<NodeId> voters_;
  std::deque<Packet> network_;
  std::set<std::pair<NodeId, NodeId>> blocked_;  // directed links
  std::map<ProbeId, int> probes_;
  Digest digest_;
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_INVARIANTS_TORTURE_WORLD_H_
