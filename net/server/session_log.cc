#include "net/server/session_log.h"

#include "net/runtime/simulation_events.h"
#include "net/tls/log_text.h"

namespace raregistry::net {

void SessionLog::Write(const registry::LostSessions& lost, raft::Time now,
                       const Log& log) {
  if (lost.sessions == 0 && unlisted_sessions_ == 0) return;
  if (now >= period_ends_) {
    if (unlisted_sessions_ > 0) {
      log.Info(
          "more sessions expired or disconnected in the last 10 s: sessions=",
          unlisted_sessions_, " names=", unlisted_names_);
    }
    *this = SessionLog();
    period_ends_ = now + kPeriod;
  }
  unlisted_sessions_ += lost.sessions;
  unlisted_names_ += lost.names;
  for (const registry::SessionDeparture& one : lost.listed) {
    if (one.cause == registry::RemovalCause::kEvicted) continue;
    if (one.cause == registry::RemovalCause::kExpired) {
      TellSimulation(SimulationEvent::kLeaseExpired, one.session.value());
    }
    if (lines_ == registry::LostSessions::kListedMax) continue;
    ++lines_;
    --unlisted_sessions_;
    unlisted_names_ -= one.names;
    log.Info("session ", one.session.value(), " ended because its ",
             one.cause == registry::RemovalCause::kExpired
                 ? "lease expired"
                 : "connection closed",
             ": names=", one.names, " revision=", one.revision.value(),
             " program=\"", EscapeForLog(one.identity.program), "\" machine=\"",
             EscapeForLog(one.identity.machine), "\"");
  }
}

}  // namespace raregistry::net
