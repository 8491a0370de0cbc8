// ProgramMeter remembers which programs have recently lost a session with names
// while this node led. It keeps 32 bytes for each session that it has seen
// renewed, and bounded tables of programs and of names that have expired.
#ifndef RAREGISTRY_REGISTRY_METERS_PROGRAM_METER_H_
#define RAREGISTRY_REGISTRY_METERS_PROGRAM_METER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "raregistry/registry/meters/top.pb.h"
#include "registry/node/node.h"

namespace raregistry::registry {

// Turns the default name "program[PID]@machine" into one that survives a
// restart.
std::string WithoutProcessId(std::string name);
std::string NameOfSession(const StateMachine& state, uint64_t session);

class ProgramMeter {
 public:
  explicit ProgramMeter(const Node* node) : node_(*node) {}

  // Returns whether the session is known to be renewed.
  bool OnKeepAlive(const KeepAliveRequest& request, raft::Time now);
  // The command at `index` has found no session to act on.
  void OnNoSession(Revision index);
  void OnLost(const SessionDeparture& lost, raft::Time now);
  // The sessions that ended in this turn have been passed to OnLost.
  void OnTurnEnd() {
    ended_twice_.clear();
    if (sweep_owed_ > 0) Sweep();
  }
  void OnSecond(raft::Time now);
  void AddTo(raft::Time now, top::NodeReport* out) const;

 private:
  // "program@machine", or else the digest of a nonce, which an HTTP client uses
  // again for its next session.
  using Program = std::pair<std::string, uint64_t>;
  struct Renewals {
    uint64_t nonce_digest = 0;
    raft::Time first;
    bool regular = false;
  };
  struct Expiries {
    std::vector<raft::Time> at;
    bool renewed = false;  // the last session
    top::ExpiringName row;
  };
  struct Loss {
    SessionId session;
    Revision ended;
    bool expired = false;
    raft::Time at;
    uint64_t hold = 0;  // the nonce's digest, if an HTTP `hold` has closed
  };

  // The nonce's digest if that entry ends an HTTP session, and otherwise 0.
  uint64_t SessionEndedBy(Revision index, bool of_hold) const;
  void OnExpired(const SessionDeparture& lost, bool renewed, raft::Time now);
  void Sweep();

  const Node& node_;
  // Sweep removes the sessions that have ended.
  absl::btree_map<SessionId, Renewals> renewed_;
  SessionId swept_;
  size_t sweep_owed_ = 0;
  std::vector<uint64_t> ended_twice_;  // in this turn; see OnNoSession
  std::map<Program, std::vector<Loss>> losses_;
  std::map<uint64_t, Expiries> expiries_;  // by name and holder
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_PROGRAM_METER_H_
