// SessionLog writes a line for each session that loses its names by an expired
// lease or a disconnection. Beyond ten lines in ten seconds, it writes a total.
#ifndef RAREGISTRY_NET_SERVER_SESSION_LOG_H_
#define RAREGISTRY_NET_SERVER_SESSION_LOG_H_

#include <cstddef>
#include <cstdint>

#include "net/server/log.h"
#include "registry/node/lost_sessions.h"

namespace raregistry::net {

class SessionLog {
 public:
  static constexpr raft::Duration kPeriod = raft::Millis(10'000);

  // Call it in every turn.
  void Write(const registry::LostSessions& lost, raft::Time now,
             const Log& log);
  raft::Time NextDeadline() const {
    return unlisted_sessions_ > 0 ? period_ends_ : raft::Time::Never();
  }

 private:
  raft::Time period_ends_;
  size_t lines_ = 0;
  uint64_t unlisted_sessions_ = 0;
  uint64_t unlisted_names_ = 0;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_SESSION_LOG_H_
