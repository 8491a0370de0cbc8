#include "registry/program/pending_sends.h"

#include <utility>

namespace raregistry::registry {
namespace {

constexpr raft::Duration kSendPause = raft::Millis(50);
// An attempt that the deadline cuts short has an unknown outcome, which is
// worse than the last refusal.
constexpr raft::Duration kLastSendAttempt = raft::Millis(250);

}  // namespace

bool PendingSends::OnResult(QuestionId question, const CallResult& result,
                            raft::Time now) {
  const auto send = sends_.find(question);
  if (send == sends_.end()) return true;
  const Error error = ErrorOf(result);
  const bool repeats =
      error == Error::kNotFound || error == Error::kSessionExpired;
  if (repeats && now + kLastSendAttempt < send->second.deadline) {
    paused_.emplace_back(now + kSendPause, question);
    return false;
  }
  sends_.erase(send);
  return true;
}

const StoreMessage* PendingSends::NextDue(raft::Time now) {
  if (NextDeadline() > now) return nullptr;
  const QuestionId question = paused_.front().second;
  paused_.pop_front();
  return &sends_.at(question);
}

std::vector<QuestionId> PendingSends::Abandon() {
  std::vector<QuestionId> paused;
  for (const auto& [time, question] : std::exchange(paused_, {})) {
    paused.push_back(question);
  }
  sends_.clear();
  return paused;
}

}  // namespace raregistry::registry
