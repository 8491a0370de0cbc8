#include "registry/node/ended_lives.h"

#include <algorithm>
#include <utility>

namespace raregistry::registry {
namespace {

// The least time that the holders of a program get to contact a leader, when
// their program seems to have been killed.
constexpr raft::Duration kHolderWait = raft::Millis(500);
constexpr raft::Duration kExtraWaitMax = raft::Millis(2'000);

}  // namespace

void EndedLives::Note(const std::string& life, bool ended, raft::Time now) {
  const raft::Duration extra = waits_ ? kEvidenceLasts : raft::Duration(0);
  std::erase_if(evidence_, [&](const Evidence& one) {
    return one.life == life || one.until + extra <= now;
  });
  if (!ended) return;
  evidence_.push_back({life, now + kEvidenceLasts});
  cursor_ = SessionId();
  finished_ = false;
}

// Distance and the back-off of clients both grow with the time that the
// election took, so the wait grows by that time.
raft::Time EndedLives::WaitEnd(const Leases& leases) const {
  raft::Time end;
  if (!waits_) return end;
  for (const Evidence& one : evidence_) {
    if (one.until <= leases.leading_since()) continue;
    const raft::Time noted(one.until.micros() - kEvidenceLasts.value());
    const raft::Time start = std::max(noted, leases.leading_since());
    end = std::max(
        end, start + kHolderWait + std::min(start - noted, kExtraWaitMax));
  }
  return end;
}

// Evidence that was valid at the election outlasts the wait.
bool EndedLives::IsValid(const Evidence& evidence, const Leases& leases,
                         raft::Time now) const {
  if (!waits_) return now < evidence.until;
  return leases.leading_since() < evidence.until &&
         now < evidence.until + kEvidenceLasts;
}

bool EndedLives::IsDue(const Leases& leases, raft::Time now) const {
  return !evidence_.empty() && IsValid(evidence_.back(), leases, now) &&
         (!finished_ || leadership_ != leases.leading_since()) &&
         now >= WaitEnd(leases);
}

std::vector<SessionId> EndedLives::Take(const StateMachine& state,
                                        const Leases& leases,
                                        const Links& links, raft::Time now,
                                        size_t page_items) {
  std::vector<SessionId> ended;
  if (!IsDue(leases, now)) return ended;
  if (std::exchange(leadership_, leases.leading_since()) !=
      leases.leading_since()) {
    cursor_ = SessionId();
  }
  const ReadReply page = state.Read(
      Sessions{.after = cursor_, .limit = static_cast<uint32_t>(page_items)});
  finished_ = !page.more;
  for (const SessionInfo& info : page.sessions) {
    cursor_ = info.session;
    const auto applies = [&](const Evidence& one) {
      return one.life == info.life && IsValid(one, leases, now);
    };
    // Links also knows the keep-alives from before the leader's first entry.
    const bool heard = leases.HeardAsLeader(info.session) ||
                       (waits_ && links.Has(info.session));
    if (!heard && std::ranges::any_of(evidence_, applies)) {
      ended.push_back(info.session);
    }
  }
  return ended;
}

}  // namespace raregistry::registry
