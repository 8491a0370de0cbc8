#include "registry/meters/upkeep_meter.h"

#include <algorithm>

#include "registry/meters/ranking.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kAbsenceSampleInterval = raft::Millis(500);
// A new leader reports a silent member only after an election and kLagMax.
constexpr raft::Duration kAbsenceMemory = raft::Millis(10'000);
// A member that returns for a shorter time continues its absence.
constexpr raft::Duration kLastingReturn = raft::Millis(3'000);
constexpr raft::Duration kNotableMessageWait = raft::Millis(300'000);
constexpr int kTroubledTypesMax = 20;
constexpr int kActorsExaminedPerEnd = 32;
// With the pauses between retries, these failures take 7 s and 31 s. Among many
// occasional errors, some message reaches the lower number by chance.
constexpr uint32_t kSuspiciousFailures = 4;
constexpr uint32_t kPersistentFailures = 6;

bool LeaderMisses(const raft::Raft& raft, const raft::Peer& peer,
                  raft::Time now) {
  const raft::Duration silence(3 * raft.config().heartbeat.value());
  return !peer.follower.answered || now - peer.follower.heard_at >= silence;
}

// Returns a message that keeps failing, or null. Such messages have the longest
// pauses, so they are last in their line until they are nearly due.
const ActorMessage* FindStuckMessage(const MessageStore& store, Revision type) {
  const ActorMessage* worst = nullptr;
  int failed = 0;
  int suspicious = 0;
  const auto examine = [&](const ActorMessage* message) {
    failed += message->failures > 0 ? 1 : 0;
    if (message->failures < kSuspiciousFailures) return;
    ++suspicious;
    if (worst == nullptr || message->failures > worst->failures) {
      worst = message;
    }
  };
  for (const auto line : {MessageStore::kRetries, MessageStore::kTaken}) {
    const MessageStore::Actors& actors = store.ActorsIn(type, line);
    auto front = actors.begin();
    auto back = actors.end();
    for (int i = 0; i < kActorsExaminedPerEnd && front != back; ++i) {
      examine((front++)->second.first);
      if (front != back) examine((--back)->second.first);
    }
  }
  const bool stuck =
      worst != nullptr &&
      (2 * suspicious >= failed || worst->failures >= kPersistentFailures);
  return stuck ? worst : nullptr;
}

raft::Duration WaitBehindDelivery(const MessageStore& store, Revision type,
                                  const MessageStore::Waiting& actor,
                                  ClusterTime now) {
  constexpr int kVisitsMax = 16;
  raft::Duration longest = {};
  int visits = 0;
  store.ForEachAfter(type, {*actor.key, actor.first->id},
                     [&](const std::string& key, const ActorMessage& next) {
                       if (key != *actor.key) return false;
                       if (next.IsDue(now)) {
                         longest = std::max(longest, now - next.waits_since());
                       }
                       return ++visits < kVisitsMax;
                     });
  return longest;
}

// Unlike in MessageTotals, a job that runs and delays no other does not count.
raft::Duration LongestMessageWait(const MessageStore& store, Revision type,
                                  ClusterTime now) {
  raft::Duration longest = {};
  for (uint8_t line = 0; line < MessageStore::kLines; ++line) {
    int examined = 0;
    for (const auto& [position, actor] :
         store.ActorsIn(type, static_cast<MessageStore::Line>(line))) {
      if (++examined > kActorsExaminedPerEnd) break;
      longest =
          std::max(longest, line == MessageStore::kTaken
                                ? WaitBehindDelivery(store, type, actor, now)
                                : now - actor.first->waits_since());
    }
  }
  return longest;
}

void AddMessageTrouble(const Node& node, top::Upkeep* out) {
  const MessageStore& store = node.state().messages();
  for (Revision type = store.TypeAfter(Revision());
       type != Revision() && out->messages_size() < kTroubledTypesMax;
       type = store.TypeAfter(type)) {
    MessageTotals totals = store.TotalsOf(type, node.cluster_time());
    if (totals.longest_wait >= kNotableMessageWait) {
      totals.longest_wait =
          LongestMessageWait(store, type, node.cluster_time());
    }
    const ActorMessage* stuck =
        totals.failing > 0 ? FindStuckMessage(store, type) : nullptr;
    if (stuck == nullptr && totals.parked == 0 &&
        totals.longest_wait < kNotableMessageWait) {
      continue;
    }
    top::MessageTrouble* added = out->add_messages();
    added->set_type(node.state().NameOf(type));
    added->set_parked(totals.parked);
    added->set_failing(totals.failing);
    added->set_longest_wait_micros(totals.longest_wait.value());
    if (stuck == nullptr) continue;
    added->set_failures(stuck->failures);
    added->set_error(Ranking::Shortened(stuck->error));
  }
}

}  // namespace

void UpkeepMeter::OnTurnEnd(const raft::Raft& raft, raft::Time now) {
  if (raft.leader().valid()) led_at_ = now;
  if (now < next_sample_) return;
  next_sample_ = now + kAbsenceSampleInterval;
  std::erase_if(missing_, [now](const auto& entry) {
    return now - entry.second.confirmed > kAbsenceMemory;
  });
  const auto note = [&](raft::NodeId member, raft::Time since) {
    missing_.try_emplace(member, Missing{since, now}).first->second.confirmed =
        now;
  };
  if (raft.role() != raft::Role::kLeader) {
    for (const raft::NodeId member : raft.StalledMembers()) {
      note(member, now + raft::Duration(-raft::kLagMax.value()));
    }
    return;
  }
  for (const raft::Peer& peer : raft.peers()) {
    if (LeaderMisses(raft, peer, now)) {
      note(peer.id, peer.follower.heard_at);
      continue;
    }
    const auto known = missing_.find(peer.id);
    if (known != missing_.end() &&
        now - known->second.confirmed >= kLastingReturn) {
      missing_.erase(known);
    }
  }
}

void UpkeepMeter::AddTo(const Node& node, raft::Time now,
                        top::Upkeep* out) const {
  const raft::Raft& raft = node.raft();
  out->set_leaderless_micros((now - led_at_).value());
  if (raft.role() != raft::Role::kLeader) return;
  for (const raft::Peer& peer : raft.peers()) {
    if (!LeaderMisses(raft, peer, now)) continue;
    // `now` is the end of the previous turn.
    raft::Time since = std::min(now, peer.follower.heard_at);
    if (const auto known = missing_.find(peer.id); known != missing_.end()) {
      since = std::min(since, known->second.since);
    }
    top::Absence* absence = out->add_absences();
    absence->set_node(peer.id.slot);
    absence->set_micros((now - since).value());
  }
  AddMessageTrouble(node, out);
}

}  // namespace raregistry::registry
