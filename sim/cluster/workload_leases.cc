// Checks the leaders' decisions about the sessions of the clients.
#include <string>
#include <variant>

#include "sim/cluster/workload_internal.h"

namespace raregistry::sim {

void Workload::OnLeases(const registry::Command& command, raft::Term term) {
  if (const auto* expire =
          std::get_if<registry::ExpireSessions>(&command.operation)) {
    effects_.expired_together += expire->sessions.size() > 1;
    for (const registry::SessionId session : expire->sessions) {
      CheckLease(session, term);
    }
  } else if (const auto* close =
                 std::get_if<registry::CloseSessions>(&command.operation)) {
    for (const registry::SessionId session : close->sessions) {
      CheckClosed(session);
    }
  } else if (const auto* mark =
                 std::get_if<registry::MarkSessions>(&command.operation)) {
    (mark->eighths > 0 ? effects_.sessions_marked : effects_.sessions_back) +=
        mark->sessions.size();
  } else if (const auto* forget =
                 std::get_if<registry::ForgetReplies>(&command.operation)) {
    effects_.replies_forgotten += forget->acknowledged.size();
  }
}

// A session may end as closed only if its client's process has died. A client
// that reconnects or loses its leader keeps its names.
void Workload::CheckClosed(registry::SessionId closed) {
  ++effects_.sessions_closed;
  for (size_t i = 0; i < clients_.size(); ++i) {
    const Client& client = *clients_[i];
    if (!client.self.up() || client.self->client().session() != closed) {
      continue;
    }
    violations_->Add(Violation::Kind::kSafety, "grace",
                     "session " + std::to_string(closed.value()) +
                         " ends as if its connection were closed, but client " +
                         std::to_string(i) + " lives");
  }
}

// A lease never ends early: when its end is decided, its client must have
// stopped to believe in it, by its own clock.
void Workload::CheckLease(registry::SessionId expired, raft::Term term) {
  ++effects_.sessions_expired;
  for (const auto& client : clients_) {
    if (!client->self.up() || client->self->client().session() != expired) {
      continue;
    }
    const raft::Time until = client->self->client().session_valid_until();
    const LeaseVerdict verdict = JudgeLeaseEnd(
        {until, client->self->client().options().session_ttl,
         client->self.turns().clock()},
        scheduler_->now(),
        lease_clocks_ ? lease_clocks_(expired, term) : NodeClock::kNeverBeyond);
    effects_.leases_not_judged += verdict == LeaseVerdict::kNotJudged;
    if (verdict != LeaseVerdict::kNotJudged) violations_->Judged("lease");
    if (verdict != LeaseVerdict::kEarly) {
      DemandService(
          *client, "names_kept",
          "its session " + std::to_string(expired.value()) + " expires");
      continue;
    }
    violations_->Add(
        Violation::Kind::kSafety, "lease",
        "session " + std::to_string(expired.value()) + " expires " +
            std::to_string(until.micros() - client->self.now().micros()) +
            " us before its client stops to believe in it");
  }
}

}  // namespace raregistry::sim
