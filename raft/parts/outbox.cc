#include "raft/parts/outbox.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "raft/base/check.h"

namespace raregistry::raft {
namespace {

// Whether `known` can say what `next`, to the same node, says as well; then it
// does. Acknowledgements of one term are cumulative.
bool Join(const AppendReply& next, AppendReply* known) {
  if (!known->accepted || !next.accepted || known->term != next.term) {
    return false;
  }
  known->match = std::max(known->match, next.match);
  known->applied = std::max(known->applied, next.applied);
  known->round = std::max(known->round, next.round);
  return true;
}

bool Join(const HeartbeatReply& next, HeartbeatReply* known) {
  if (known->term != next.term) return false;
  known->round = std::max(known->round, next.round);
  known->low_on_space = next.low_on_space;
  known->stalled = next.stalled;
  known->pressure = next.pressure;
  return true;
}

// The response to a later request also serves the earlier requests.
bool Join(const ReadIndexRequest& next, ReadIndexRequest* known) {
  if (known->term != next.term) return false;
  known->id = std::max(known->id, next.id);
  return true;
}

template <typename Other>
bool Join(const Other&, Other*) {
  return false;
}

}  // namespace

void Outbox::Add(NodeId to, Message&& message, PersistToken needs) {
  turn_.push_back(Held{needs, to, std::move(message)});
}

void Outbox::AddAck(NodeId to, const AppendReply& reply, PersistToken needs) {
  if (!turn_.empty() && turn_.back().to == to) {
    auto* last = std::get_if<AppendReply>(&turn_.back().message);
    if (last != nullptr && Join(reply, last)) {
      turn_.back().needs = std::max(turn_.back().needs, needs);
      return;
    }
  }
  turn_.push_back(Held{needs, to, reply});
}

// A disk may stand still for hours, and a leader asks on. What says the same as
// a message that waits already, for the same Persist, becomes one with it.
bool Outbox::JoinsWaiting(const Held& held) {
  for (auto known = waiting_.rbegin();
       known != waiting_.rend() && known->needs >= held.needs; ++known) {
    if (known->to != held.to || known->needs != held.needs) continue;
    if (known->message == held.message) return true;
    const bool joined = std::visit(
        [&known](const auto& next) {
          using Same = std::decay_t<decltype(next)>;
          auto* before = std::get_if<Same>(&known->message);
          return before != nullptr && Join(next, before);
        },
        held.message);
    if (joined) return true;
  }
  return false;
}

// The turn's single Persist covers the decisions of an earlier step, even if a
// later step overrode them. Nothing from the turn is visible before the
// Persist, and everything is visible afterward, as if each step had been
// persisted separately without a crash in between.
void Outbox::EndTurn(PersistToken persisted, PersistToken issued,
                     Outputs* outputs) {
  for (Held& held : turn_) {
    CHECK_LE(held.needs, issued);
    if (held.needs <= persisted) {
      outputs->emplace_back(Send{held.to, std::move(held.message)});
      continue;
    }
    const auto* vote = std::get_if<VoteReply>(&held.message);
    const auto* ack = std::get_if<AppendReply>(&held.message);
    if (vote != nullptr && vote->granted) {
      outputs->emplace_back(Probe{ProbeId::kVoteWaitedForPersist});
    } else if (ack != nullptr && ack->accepted) {
      outputs->emplace_back(Probe{ProbeId::kAckWaitedForPersist});
    }
    if (!JoinsWaiting(held)) waiting_.push_back(std::move(held));
  }
  turn_.clear();
}

void Outbox::Release(PersistToken persisted, Outputs* outputs) {
  size_t kept = 0;
  for (Held& held : waiting_) {
    if (held.needs <= persisted) {
      outputs->emplace_back(Send{held.to, std::move(held.message)});
    } else {
      // Never onto itself: a self-move would empty the message's vector.
      if (&waiting_[kept] != &held) waiting_[kept] = std::move(held);
      ++kept;
    }
  }
  waiting_.resize(kept);
}

}  // namespace raregistry::raft
