#include "sim/checkers/steady_progress.h"

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <variant>

#include "sim/checkers/log/checker_text.h"
#include "sim/checkers/log/electorate.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kElectionsOfPatience = 3;

// Tracks since when something has happened regularly.
class Regularity {
 public:
  void Note(Instant now, int64_t longest_gap_us) {
    since_ = Since(now);
    until_ = now + longest_gap_us;
  }
  Instant Since(Instant now) const { return now <= until_ ? since_ : now; }

 private:
  Instant since_;
  Instant until_{-1};
};

// Times a leader's heartbeats to one follower by pairing them with the replies
// in order. After a lost or merged reply, the round trips seem too long until
// the next round begins.
class HeartbeatTimer {
 public:
  void OnSent(raft::Round round, Instant now) { sent_.push_back({round, now}); }

  // Returns the round trip, or nothing if no heartbeat awaits this reply.
  std::optional<int64_t> OnReply(raft::Round round, Instant now) {
    while (!sent_.empty() && sent_.front().round < round) sent_.pop_front();
    if (sent_.empty() || sent_.front().round != round) return std::nullopt;
    const Instant sent_at = sent_.front().at;
    sent_.pop_front();
    return now - sent_at;
  }

 private:
  struct Sent {
    raft::Round round;
    Instant at;
  };
  std::deque<Sent> sent_;
};

// Returns the name of a request that does not wait by design.
std::optional<std::string_view> NameIfPrompt(
    const registry::RequestBody& body) {
  if (std::holds_alternative<registry::CommandRequest>(body)) return "command";
  if (std::holds_alternative<registry::KeepAliveRequest>(body)) {
    return "keep-alive";
  }
  const auto* read = std::get_if<registry::ReadRequest>(&body);
  if (read == nullptr ||
      std::holds_alternative<registry::Changes>(read->operation) ||
      std::holds_alternative<registry::DueActors>(read->operation) ||
      std::holds_alternative<registry::Backup>(read->operation)) {
    return std::nullopt;
  }
  return "read";
}

}  // namespace

struct SteadyProgress::Watched {
  struct Request {
    std::string_view name;
    // When the node first had all entries of its leader, with this request.
    std::optional<Instant> ready_at = {};
  };

  const raft::Raft& raft() const { return node->raft(); }
  int64_t heartbeat_us() const { return raft().config().heartbeat.value(); }
  int64_t patience_us() const {
    return kElectionsOfPatience * raft().config().election.value();
  }
  bool leads() const { return raft().role() == raft::Role::kLeader; }

  bool Works() const {
    return node->room() == registry::Room::kEnough &&
           raft().stall() == raft::Stall::kNone &&
           !raft().transfer_to().valid() && !node->states_disputed();
  }

  bool HasSlowSnapshots(Instant now) const {
    return takes_snapshots.Since(now) == now;
  }
  bool WaitsForSlowSnapshot(const Watched& leader, Instant now) const {
    return (HasSlowSnapshots(now) || leader.HasSlowSnapshots(now)) &&
           std::ranges::any_of(leader.raft().peers(),
                               [this](const raft::Peer& peer) {
                                 return peer.id == raft().config().self &&
                                        peer.follower.needs_snapshot();
                               });
  }

  Instant InTouchSince(const Watched& leader, Instant now) const {
    if (this == &leader) return works.Since(now);
    const auto heard = leader.hears.find(raft().config().self);
    const auto hears_leader = hears.find(leader.raft().config().self);
    if (term != leader.term || heard == leader.hears.end() ||
        hears_leader == hears.end()) {
      return now;
    }
    return std::max({works.Since(now), heard->second.Since(now),
                     hears_leader->second.Since(now)});
  }

  // A clock that jumps, stands or runs at a wrong rate ends the steady time.
  void OnTick(Instant now, raft::Time clock) {
    const int64_t error_us = (clock - clock_read).value() - (now - ticked_at);
    if (std::abs(error_us) > (now - ticked_at) / 4 + 10) works = {};
    clock_read = clock;
    ticked_at = now;
  }

  void OnSend(Instant now, const raft::Send& send);
  bool IsPrompt(Instant now, raft::NodeId from,
                const raft::HeartbeatReply& reply);
  void OnMessage(Instant now, const raft::Receive& receive);
  void OnSnapshotWritten();
  void OnSnapshotStored(Instant now, const raft::SnapshotStored& stored);
  std::string WhyLogStands(const Watched& leader, Instant now, Instant since);
  std::string WhyRequestWaits(const Watched& leader, Instant now,
                              Instant since);

  const registry::Node* node = nullptr;  // nullptr while it is down
  raft::Term term;
  std::map<raft::NodeId, Regularity> hears;       // in `term`
  std::map<raft::NodeId, HeartbeatTimer> timers;  // in `term`
  Regularity works;
  Regularity takes_snapshots;
  raft::Time clock_read;
  Instant ticked_at;
  Instant examined_at;
  // When its log or its state last advanced, or it had nothing to catch up on.
  Instant advanced_at;
  Instant fetched_at;  // when its log last grew while it lagged behind
  std::pair<raft::Index, raft::Index> position;  // applied and logged
  std::pair<raft::EntryId, uint64_t> received;   // the most bytes of a snapshot
  raft::Index leader_logged;                     // at the last examination
  std::map<std::pair<registry::ConnectionId, uint64_t>, Request> requests;
  std::set<registry::ConnectionId> full_outputs;  // Clients do not read.
};

// A leader before release 1.6 measures its round trips only when it confirms
// reads, so the rule times its heartbeats. A later leader measures regularly,
// and also takes the bytes of a large frame for replies, which would be paired
// with the wrong heartbeats.
void SteadyProgress::Watched::OnSend(Instant now, const raft::Send& send) {
  const auto* heartbeat = std::get_if<raft::Heartbeat>(&send.message);
  if (heartbeat != nullptr && heartbeat->term == term &&
      !node->behavior().asks_fastest_quorum()) {
    timers[send.to].OnSent(heartbeat->round, now);
  }
}

// Heartbeats also arrive regularly over a long link, on which catching up may
// take longer than the rule allows.
bool SteadyProgress::Watched::IsPrompt(Instant now, raft::NodeId from,
                                       const raft::HeartbeatReply& reply) {
  const raft::Duration election = raft().config().election;
  const int64_t most_us = election.value() * 2 / 5;
  const std::optional<int64_t> timed_us =
      timers[from].OnReply(reply.round, now);
  if (timed_us.has_value() && *timed_us <= most_us) return true;
  return std::ranges::any_of(raft().peers(), [&](const raft::Peer& peer) {
    return peer.id == from &&
           raft().RoundTripTo(peer).value_or(election).value() <= most_us;
  });
}

void SteadyProgress::Watched::OnMessage(Instant now,
                                        const raft::Receive& receive) {
  if (raft::TermOf(receive.message) != term) return;
  const auto* reply = std::get_if<raft::HeartbeatReply>(&receive.message);
  if (std::holds_alternative<raft::Heartbeat>(receive.message) ||
      (reply != nullptr && IsPrompt(now, receive.from, *reply))) {
    hears[receive.from].Note(now, heartbeat_us() * 3 / 2);
  }
}

// Before release 1.7, each snapshot of the leader restarts its probes.
void SteadyProgress::Watched::OnSnapshotWritten() {
  if (!leads() || node->behavior().heeds_outdated_probes()) return;
  for (const raft::Peer& peer : raft().peers()) {
    if (peer.follower.progress.state() == raft::Progress::State::kProbe) {
      hears.erase(peer.id);
    }
  }
}

// A piece that the node has had before is no progress.
void SteadyProgress::Watched::OnSnapshotStored(
    Instant now, const raft::SnapshotStored& stored) {
  if (stored.no_state) {
    // The leader pauses for this long after a snapshot could not be loaded.
    advanced_at = now + 10 * raft().config().election.value();
    received = {};
  } else if (stored.next == raft::SnapshotPlace()) {
    works = {};  // The disk has refused the piece.
    received = {};
  } else if (stored.snapshot != received.first ||
             stored.next.offset > received.second) {
    advanced_at = std::max(advanced_at, now);
    received = {stored.snapshot, stored.next.offset};
  }
}

std::string SteadyProgress::Watched::WhyLogStands(const Watched& leader,
                                                  Instant now, Instant since) {
  const raft::Index applied = node->state().applied();
  const raft::Index goal =
      leads() ? raft().last_index() : leader.raft().commit();
  // A leader's log grows without any help.
  const std::pair reached(applied, leads() ? applied : raft().last_index());
  if (reached.second != position.second && reached.second < leader_logged) {
    fetched_at = now;
  }
  if (std::exchange(position, reached) != reached || applied >= goal) {
    advanced_at = std::max(advanced_at, now);
  }
  // A follower may pause applying for its snapshot.
  if (!leads()) since = std::max(since, takes_snapshots.Since(now));
  if (now - std::max(since, advanced_at) < patience_us()) return "";
  return "it has applied only " + Text(applied) + " of " + Text(goal) +
         " entries";
}

std::string SteadyProgress::Watched::WhyRequestWaits(const Watched& leader,
                                                     Instant now,
                                                     Instant since) {
  const bool current = node->state().applied() == leader.raft().last_index();
  // A request may need the entries that the node is still catching up on.
  const bool lags = node->state().applied() <
                    std::exchange(leader_logged, leader.raft().last_index());
  // A follower that has paused applying sends its clients elsewhere.
  const bool paused = node->behavior().reads_log_back() &&
                      node->WaitsForMemory() &&
                      raft().last_index() >= leader.raft().commit();
  for (auto& [id, request] : requests) {
    if (request.ready_at < since || (lags && !paused) ||
        !full_outputs.empty()) {
      request.ready_at.reset();
    }
    if (!request.ready_at.has_value()) {
      if (current || paused) request.ready_at = now;
    } else if (now - *request.ready_at >= patience_us()) {
      return "a " + std::string(request.name) + " has had no response";
    }
  }
  return "";
}

SteadyProgress::SteadyProgress(uint32_t nodes, Violations* violations)
    : nodes_(nodes), violations_(violations) {}
SteadyProgress::~SteadyProgress() = default;

void SteadyProgress::OnBoot(uint32_t node, const registry::Node& booted) {
  nodes_[node] = {.node = &booted};
}

void SteadyProgress::OnDeath(uint32_t node) { nodes_[node] = {}; }

void SteadyProgress::OnStep(uint32_t node, Instant now,
                            const registry::Event& event,
                            const registry::Effects& effects) {
  Watched& one = nodes_[node];
  if (std::exchange(one.term, one.raft().term()) != one.raft().term()) {
    one.hears.clear();
    one.timers.clear();
    one.received = {};
    one.works = {};
  }
  if (const auto* tick = std::get_if<raft::Tick>(&event)) {
    one.OnTick(now, tick->now);
  } else if (const auto* receive = std::get_if<raft::Receive>(&event)) {
    one.OnMessage(now, *receive);
  } else if (const auto* stored = std::get_if<raft::SnapshotStored>(&event)) {
    one.OnSnapshotStored(now, *stored);
  } else if (const auto* read = std::get_if<raft::SnapshotRead>(&event)) {
    if (read->failed) one.works = {};
  } else if (std::holds_alternative<registry::SnapshotWritten>(event)) {
    one.OnSnapshotWritten();
  } else if (const auto* got = std::get_if<registry::ClientReceived>(&event)) {
    if (const auto name = NameIfPrompt(got->request.body)) {
      one.requests[{got->connection, got->request.id}] = {*name};
    }
  } else if (const auto* closed = std::get_if<registry::ClientClosed>(&event)) {
    one.full_outputs.erase(closed->connection);
    std::erase_if(one.requests, [closed](const auto& request) {
      return request.first.first == closed->connection;
    });
  } else if (const auto* output = std::get_if<registry::OutputFull>(&event)) {
    one.full_outputs.erase(output->connection);
    if (output->full) one.full_outputs.insert(output->connection);
  }
  for (const registry::Effect& effect : effects) {
    if (const auto* reply = std::get_if<registry::Reply>(&effect)) {
      one.requests.erase({reply->connection, reply->response.id});
    } else if (const auto* send = std::get_if<raft::Send>(&effect)) {
      one.OnSend(now, *send);
    }
  }
}

const SteadyProgress::Watched* SteadyProgress::LeaderOf(
    const Watched& node) const {
  const auto found = std::ranges::find_if(nodes_, [&](const Watched& other) {
    return other.node != nullptr && other.term == node.term && other.leads();
  });
  return found == nodes_.end() ? nullptr : &*found;
}

Instant SteadyProgress::SteadySince(const Watched& node, const Watched& leader,
                                    Instant now) const {
  Instant since =
      std::max(node.InTouchSince(leader, now), leader.works.Since(now));
  for (const Electorate voters : ElectoratesOf(leader.raft().members())) {
    std::vector<Instant> in_touch;
    for (size_t i = 0; i < nodes_.size(); ++i) {
      if ((voters >> i & 1) == 0 || nodes_[i].node == nullptr) continue;
      in_touch.push_back(nodes_[i].InTouchSince(leader, now));
    }
    if (in_touch.size() < MajorityOf(voters)) return now;
    std::ranges::sort(in_touch);
    since = std::max(since, in_touch[MajorityOf(voters) - 1]);
  }
  return since;
}

std::string SteadyProgress::OnSleep(uint32_t node, Instant now,
                                    IdleLanes idle) {
  Watched& one = nodes_[node];
  const Watched* leader = LeaderOf(one);
  if (idle.bulk) one.takes_snapshots.Note(now, 3 * one.heartbeat_us());
  if (!one.Works() ||
      (leader != nullptr && one.WaitsForSlowSnapshot(*leader, now))) {
    one.works = {};
  } else if (idle.log && (idle.bulk || one.node->behavior().reads_log_back())) {
    one.works.Note(now, 3 * one.heartbeat_us());
  }
  if (now - one.examined_at < one.heartbeat_us()) return "";
  one.examined_at = now;
  if (leader == nullptr) return "";
  const Instant since = SteadySince(one, *leader, now);
  if (now - since >= one.patience_us()) violations_->Judged("steady_progress");
  // A leader may have to wait until a follower has caught up.
  for (const Watched& other : nodes_) {
    if (!one.leads() || other.node == nullptr || &other == &one) continue;
    const bool lacks_committed =
        other.raft().last_index() < one.raft().commit();
    one.advanced_at =
        std::max(one.advanced_at,
                 lacks_committed ? other.advanced_at : other.fetched_at);
  }
  std::string why = one.WhyLogStands(*leader, now, since);
  if (why.empty()) why = one.WhyRequestWaits(*leader, now, since);
  if (why.empty()) return "";
  return why + " for " + std::to_string(one.patience_us() / 1000) +
         " ms, although it reaches a leader with a healthy majority";
}

}  // namespace raregistry::sim
