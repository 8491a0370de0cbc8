// After a failure has moved the client's reads, NodeSurvey measures round trips
// to all nodes at once, on links of its own, until the client has returned to a
// much nearer node, or no such node can exist.
#ifndef RAREGISTRY_REGISTRY_CLIENT_NODE_SURVEY_H_
#define RAREGISTRY_REGISTRY_CLIENT_NODE_SURVEY_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "registry/client/client_io.h"

namespace raregistry::registry {

class NodeSurvey {
 public:
  // No node can be much nearer than this round trip.
  static constexpr raft::Duration kNear = raft::Millis(10);
  static constexpr raft::Duration kRound = raft::Millis(2'000);

  struct Advice {
    bool keep_looking = false;
    std::string nearer;  // the address of a node that serves; may be empty
  };

  // When a round must begin or end.
  raft::Time NextDeadline() const { return due_; }
  bool in_round() const { return in_round_; }

  // Begins a round, and draws the IDs of its links from the client's.
  void Measure(raft::Time now, const std::vector<std::string>& addresses,
               LinkId* last_link, ClientEffects* effects);
  void EndRound(ClientEffects* effects);

  // These ignore the links of others.
  void OnOpened(raft::Time now, const LinkOpened& event, raft::FoundingId own,
                uint64_t* last_request, ClientEffects* effects);
  void OnClosed(const LinkClosed& event);
  void OnResponse(raft::Time now, const ResponseReceived& event,
                  ClientEffects* effects);

  // A failure has moved the client to a node that may be distant.
  void OnMoved(raft::Time now);
  // For a client at `address`, from the last two rounds.
  Advice Advise(const std::string& address) const;
  void OnReturned(raft::Time now) { returned_at_ = now; }
  void ScheduleRound(raft::Time now);

 private:
  struct Probe {
    std::string address;
    raft::Time asked_at = {};
  };
  struct Result {
    raft::Duration round_trip = kRound;
    bool responded = false;
    bool serves = false;
  };
  using Results = std::map<std::string, Result>;  // by address

  raft::Duration RoundTripTo(const std::string& address) const;

  raft::Time due_ = raft::Time::Never();
  bool in_round_ = false;
  std::map<LinkId, Probe> probes_;
  Results results_;
  Results previous_;
  raft::Time moved_at_;
  raft::Time returned_at_ = raft::Time::Never();  // Never: not so far
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_NODE_SURVEY_H_
