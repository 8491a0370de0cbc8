#include "net/server/cluster_logger.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "net/server/connection_limit.h"
#include "net/server/health_monitor.h"
#include "registry/protocol/forwarded.h"

namespace raregistry::net {
namespace {

constexpr raft::Duration kPatience = raft::Millis(500);
constexpr raft::Duration kSlowSync = raft::Millis(300);
// Between two lines about connections that found no room.
constexpr raft::Duration kSilence = raft::Millis(60'000);
constexpr raft::Duration kCountInterval = raft::Millis(2'000);
// A node that is far from full runs well with too many connections.
constexpr raft::Duration kMemoryWarningInterval = raft::Millis(3'600'000);

// Limits the warnings about a lasting condition to one per kSilence.
bool IsWarningDue(raft::Time now, raft::Time* next) {
  if (now < *next) return false;
  *next = now + kSilence;
  return true;
}

const char* StallText(raft::Stall stall) {
  switch (stall) {
    case raft::Stall::kNone:
      break;
    case raft::Stall::kDiskFull:
      return "this node is not ready, because its disk has no space for the "
             "Raft log; it resumes when you free some space";
    case raft::Stall::kSyncOverdue:
      return "this node is not ready, because a sync of its Raft log has taken "
             "more than 10 s; check the disk";
    case raft::Stall::kBehind:
      return "this node is not ready, because it stays behind the leader; if "
             "it does not catch up, check its disk and its connection to the "
             "leader's peer port";
  }
  return "this node keeps up with the cluster again";
}

}  // namespace

void ClusterLogger::Look(registry::Replica* replica,
                         const registry::LostSessions& lost, raft::Time begun,
                         raft::Time now) {
  sessions_.Write(lost, now, options_->log);
  for (registry::RefusedPeer& refused : replica->TakeRefused()) {
    if (options_->explain_refused == nullptr) continue;
    refused.address = EscapeForLog(refused.address);  // it is from a hello
    const auto line =
        refusal_log_.Filter(options_->explain_refused(refused), now);
    if (line.has_value()) options_->log.Warn(*line);
  }
  for (const auto& [node, moved] : replica->TakeMoved()) {
    if (moved.contact.empty()) {
      options_->log.Warn("cannot connect to ", ToString(node),
                         ", whose own address is a wildcard; list its real "
                         "address in this node's `cluster` setting");
      continue;
    }
    const raft::Member* member = replica->node().raft().members().Find(node);
    const bool learns = member != nullptr && !member->promote &&
                        member->after == raft::Standing::kLearner;
    options_->log.Warn(
        ToString(node),
        " is listed in `cluster` with another address than the recorded ",
        EscapeForLog(moved.recorded),
        "; if it has moved, run: registryctl member add ",
        ToString(node).substr(1), "=", moved.contact,
        learns ? " --learner" : "");
  }
  for (const registry::Audited& what : replica->TakeAudited()) {
    audit_.Tell(what, HostOf(what.connection), now);
  }
  audit_.Look(now);
  LookAtTrouble(*replica, now);
  LookAtRemoval(replica->node().raft(), now);
  LookAtConnections(*replica, now);
  LookAtConnectionMemory(now);
  LookAtLogMemory(replica->node(), now);
  LookAtLog(*replica, now);
  LookAtCatchUps(replica->node());
  LookAtNode(replica->node());
  LookAtLoad(replica->node(), begun, now);
  LookAtHealth(replica->node(), now);
  LookAtForwarding(now);
}

void ClusterLogger::LookAtHttp(const registry::HttpLoad& load, raft::Time now) {
  if (load.memory_refusals == 0 || !IsWarningDue(now, &tell_http_memory_at_)) {
    return;
  }
  options_->log.Warn(
      "refusing HTTP requests because clients hold too much of the front end's "
      "memory; `registryctl top` names a client that is refused for long. "
      "Reduce its open requests, or raise memory_mib");
}

std::string ClusterLogger::HostOf(registry::ConnectionId connection) const {
  return registry::IsForwarded(connection)
             ? absl::StrCat("n", int{registry::ForwarderOf(connection)})
             : transport_->WhoIs(connection).host;
}

void ClusterLogger::LookAtLoad(const registry::Node& node, raft::Time begun,
                               raft::Time now) {
  if (long_turns_.OnTurn(begun, now)) {
    const registry::WorkCause& cause = node.last_turn().cause;
    std::string client;
    if (cause.session != registry::SessionId()) {
      client = absl::StrCat("session ", cause.session.value());
    }
    if (const auto* who = node.state().FindIdentity(cause.session)) {
      absl::StrAppend(&client, " (", EscapeForLog(who->program), " on ",
                      EscapeForLog(who->machine), ")");
    }
    if (const std::string host = HostOf(cause.connection); !host.empty()) {
      absl::StrAppend(&client, client.empty() ? "a client" : "", " at ", host);
    }
    options_->log.Warn(
        LongTurns::Describe(now - begun, node.last_turn(), client));
  }
  if (node.watches_refused() != watches_refused_ &&
      IsWarningDue(now, &tell_watches_at_)) {
    options_->log.Warn(
        "refusing watches because this node has ", node.watchers(),
        "; it holds at most ", node.limits().watchers,
        ", and fewer with little memory. Let programs watch a common prefix "
        "instead of many keys");
  }
  watches_refused_ = node.watches_refused();
  if (std::exchange(snapshots_abandoned_, node.snapshots_abandoned()) !=
      node.snapshots_abandoned()) {
    options_->log.Warn(
        "abandoned a snapshot because writes were waiting for it; the node "
        "will try again. Check the disk, or give this node more memory");
  }
}

// A healthy follower waits briefly after each burst of large writes.
void ClusterLogger::LookAtLogMemory(const registry::Node& node,
                                    raft::Time now) {
  constexpr int64_t kLastingUs = 3'000'000;
  const int64_t passed = (now - std::exchange(memory_seen_at_, now)).value();
  const bool waited = std::exchange(waited_for_memory_, node.WaitsForMemory());
  memory_wait_us_ = std::clamp<int64_t>(
      memory_wait_us_ + (waited ? passed : -2 * passed), 0, kLastingUs);
  if (memory_wait_us_ == kLastingUs &&
      IsWarningDue(now, &tell_log_memory_at_)) {
    options_->log.Warn(
        "sending readers to the leader, because this node's snapshot cannot "
        "keep up with the writes. It still stores every write, and applies "
        "them later; give it more CPU time or memory, or a faster disk");
  }
}

void ClusterLogger::LookAtLog(const registry::Replica& replica,
                              raft::Time now) {
  const registry::Node& node = replica.node();
  if (std::exchange(reads_failed_, replica.disk().reads_failed()) !=
          replica.disk().reads_failed() &&
      IsWarningDue(now, &tell_read_error_at_)) {
    options_->log.Warn("the Raft log could not be read: ",
                       replica.disk().read_error(), "; check the disk");
  }
  if (node.room() == registry::Room::kEnough &&
      node.raft().QuorumIsUnder(raft::kShortOfRoom) &&
      IsWarningDue(now, &tell_space_at_)) {
    options_->log.Warn(
        "refusing writes that add data, because no majority of the voters has "
        "disk space for its Raft log and snapshots; see `registryctl status`");
  }
  if (now >= tell_long_log_at_ &&
      node.raft().QuorumIsUnder(raft::kLongLog | raft::kLongBacklog) &&
      IsWarningDue(now, &tell_long_log_at_)) {
    options_->log.Warn(
        "slowing large writes, because too many voters cannot apply or "
        "snapshot them fast enough; give them more CPU time or faster disks");
  }
}

void ClusterLogger::LookAtHealth(const registry::Node& node, raft::Time now) {
  const raft::Raft& raft = node.raft();
  if (std::exchange(stall_, raft.stall()) != raft.stall()) {
    options_->log.Warn(StallText(stall_));
  }
  if (node.room() == registry::Room::kShort &&
      IsWarningDue(now, &tell_space_at_)) {
    options_->log.Warn(
        "the disk is nearly full; free some space. Until then, this node leads "
        "only if no majority has space, and then refuses writes that add data");
  }
  if (raft.role() == raft::Role::kLeader && MajorityHasStalled(raft) &&
      IsWarningDue(now, &tell_majority_at_)) {
    options_->log.Warn(
        "no write can commit, because too many voters have stalled; see "
        "`registryctl status`");
  }
  const raft::Duration sync = raft.TimeOfSyncs(1);
  if (sync >= kSlowSync && raft.load().persists > 0 &&
      !long_turns_.Explain(sync, now) && IsWarningDue(now, &tell_slow_at_)) {
    options_->log.Warn(
        "the disk is slow: the last syncs of the Raft log took at least ",
        sync.value() / 1000,
        " ms, which delays writes and elections. To outlast a failover, a "
        "lease needs ten sync times");
  }
}

void ClusterLogger::LookAtForwarding(raft::Time now) {
  const int forwarder = std::exchange(forwarder_, 0);
  if (forwarder == 0 || !IsWarningDue(now, &tell_forwarding_at_)) return;
  options_->log.Warn(
      "node ", forwarder,
      " forwards requests of clients that cannot reach this node; if that "
      "continues, check this node's client address and the network");
}

void ClusterLogger::LookAtTrouble(const registry::Replica& replica,
                                  raft::Time now) {
  if (const auto trouble = replica.trouble(); trouble != trouble_) {
    trouble_ = trouble;
    tell_trouble_at_ = now + kPatience;
  } else if (trouble.has_value() && now >= tell_trouble_at_ &&
             options_->explain_trouble != nullptr) {
    tell_trouble_at_ = raft::Time::Never();
    std::string text = options_->explain_trouble(*trouble);
    if (!text.empty() && text != told_) options_->log.Warn(text);
    told_ = std::move(text);
  }
}

// A new node is not a member either until it has caught up, but it has an empty
// log or hears from a leader. The delay lets an election finish.
void ClusterLogger::LookAtRemoval(const raft::Raft& raft, raft::Time now) {
  const bool outside = !raft.leader().valid() &&
                       raft.members_index() > raft::Index(0) &&
                       raft.members().Find(raft.config().self) == nullptr;
  if (std::exchange(outside_, outside) != outside) {
    tell_removal_at_ =
        outside ? now + raft::Duration(4 * raft.config().election.value())
                : raft::Time::Never();
  }
  if (now < tell_removal_at_) return;
  tell_removal_at_ = raft::Time::Never();
  const std::string text =
      "this node was removed from the cluster; stop it, or add it again with "
      "`registryctl member add`";
  options_->log.Warn(text);
  if (options_->on_removed) options_->on_removed(text);
}

void ClusterLogger::LookAtConnections(const registry::Replica& replica,
                                      raft::Time now) {
  const uint64_t refused = replica.clients_refused();
  const uint64_t failed = connections_->accept_failed;
  const uint64_t all = refused + failed + connections_->accept_refused;
  if (all == turned_away_ || now < tell_turned_away_at_) return;
  turned_away_ = all;
  tell_turned_away_at_ = now + kSilence;
  std::string cause = absl::StrCat(
      "unfinished handshakes or operators have also used up the reserve; ",
      options_->replica.clients_max_text);
  if (std::exchange(accepts_failed_, failed) != failed) {
    cause = absl::StrCat("raise the file descriptor limit (currently ",
                         descriptors_,
                         ") with `ulimit -n` or systemd's LimitNOFILE=");
  } else if (std::exchange(clients_refused_, refused) != refused) {
    cause = options_->replica.clients_max_text;
  }
  options_->log.Warn("refusing new connections because too many are open; ",
                     cause);
}

// Counting visits every connection, so it is not done in each turn.
void ClusterLogger::LookAtConnectionMemory(raft::Time now) {
  if (now < count_connections_at_ || options_->memory_limit == 0) return;
  count_connections_at_ = now + kCountInterval;
  const size_t fit = ConnectionsThatFit(options_->memory_limit);
  if (connections_->accepted <= fit) return;
  const ListenerFigures clients =
      transport_->FiguresOf(registry::Listener::kClient);
  const size_t encrypted = clients.open - clients.plaintext;
  if (encrypted <= fit) return;
  count_connections_at_ = now + kMemoryWarningInterval;
  options_->log.Warn(
      encrypted, " TLS connections are open, but the memory limit of ",
      options_->memory_limit >> 20, " MiB leaves room for only ", fit,
      ", so a full node may exceed it; give the node more memory, or set "
      "max_connections");
}

void ClusterLogger::LookAtCatchUps(const registry::Node& node) {
  const registry::CatchUpLog& log = node.catch_up_log();
  if (log.abandoned() == catch_ups_abandoned_) return;
  catch_ups_abandoned_ = log.abandoned();
  for (const raft::NodeId follower : log.last_abandoned()) {
    options_->log.Warn(
        ToString(follower),
        " cannot catch up and needs another snapshot: its backlog of Raft log "
        "entries exceeds the ",
        node.limits().catch_up_bytes >> 20,
        " MiB that this node keeps for it; give that member a faster network "
        "or disk, or reduce writes");
  }
}

void ClusterLogger::LookAtNode(const registry::Node& node) {
  if (node.states_disputed() != disputed_) {
    disputed_ = node.states_disputed();
    if (disputed_) {
      options_->log.Error(
          "rejecting writes because the members' states have diverged and no "
          "majority agrees on one state; compare the members with `registryctl "
          "status`");
    } else {
      options_->log.Warn(
          "a majority of the members agree on the state again; accepting "
          "writes");
    }
  }
  const raft::Raft& raft = node.raft();
  const Seen now{raft.role(), raft.term(), raft.leader()};
  if (now == seen_) return;
  seen_ = now;
  // Tools match " leads term " and " follows " in the logs of every release.
  if (now.role == raft::Role::kLeader) {
    options_->log.Info("this node leads term ", now.term.value());
  } else if (now.leader.valid()) {
    options_->log.Info("this node follows ", ToString(now.leader), " in term ",
                       now.term.value());
  } else {
    options_->log.Info(std::string(ToString(now.role)), " in term ",
                       now.term.value(), ", no leader known");
  }
}

raft::Time ClusterLogger::NextDeadline() const {
  return std::min(
      {sessions_.NextDeadline(), tell_removal_at_,
       trouble_.has_value() ? tell_trouble_at_ : raft::Time::Never()});
}

void ClusterLogger::Hear(const registry::Event& event) {
  if (const auto* receive = std::get_if<raft::Receive>(&event)) {
    bool& up = up_.at(receive->from.slot);
    if (!up) options_->log.Info("peer ", ToString(receive->from), " is up");
    up = true;
  } else if (const auto* closed = std::get_if<raft::PeerClosed>(&event)) {
    bool& up = up_.at(closed->peer.slot);
    if (up) options_->log.Warn("peer ", ToString(closed->peer), " is down");
    up = false;
  } else if (const auto* request =
                 std::get_if<registry::ClientReceived>(&event);
             request != nullptr && registry::IsForwarded(request->connection)) {
    forwarder_ = registry::ForwarderOf(request->connection);
  }
}

}  // namespace raregistry::net
