// LeaderCheck finds the successor of a leader that hangs or has lost power, and
// so closes no connection. While the leader is silent, it asks another member
// who leads, on a link of its own. The client's requests stay where they are
// until a successor is known, so a slow leader sees none of them twice.
#ifndef RAREGISTRY_REGISTRY_CLIENT_LEADER_CHECK_H_
#define RAREGISTRY_REGISTRY_CLIENT_LEADER_CHECK_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "registry/client/client_io.h"
#include "registry/client/client_options.h"

namespace raregistry::registry {

class LeaderCheck {
 public:
  // The state of the client's link to the leader.
  struct Leader {
    raft::Time now;
    raft::Time waiting_since;  // Never: no request is outstanding
    bool responded = false;    // on this link
    raft::Duration round_trip;
    const ClientRoute& route;
    const std::optional<Detour>& detour;
  };
  struct Verdict {
    bool still_leads = false;
    std::string successor;  // its address; empty if none is known
  };

  explicit LeaderCheck(const ClientOptions& options)
      : after_(options.leader_check.value_or(raft::Duration())),
        pause_(options.backoff_min),
        next_member_(options.seed) {}

  raft::Time NextDeadline(const Leader& leader) const;
  bool Owns(LinkId link) const;
  // Whether no other member has responded during this silence either.
  bool IsUnanswered(const Leader& leader) const {
    return link_ != LinkId() && first_named_.first != SilentSince(leader);
  }

  // The check draws the IDs of its links and requests from the client's.
  void OnTick(const Leader& leader, LinkId* last_link, uint64_t* last_request,
              ClientEffects* effects);
  void Ask(const Leader& leader, LinkId link, uint64_t request,
           ClientEffects* effects);
  void OnClosed(const Leader& leader, LinkId link, ClientEffects* effects);
  Verdict OnStatus(const Leader& leader, LinkId link, const StatusReply& status,
                   ClientEffects* effects);
  // The client has moved to the leader of this term.
  void OnFollowed(raft::Term term) { followed_ = term; }
  void Close(ClientEffects* effects);

 private:
  raft::Time SilentSince(const Leader& leader) const;
  raft::Duration Silence(const Leader& leader) const;
  raft::Duration Patience(const Leader& leader) const;

  raft::Duration after_;
  raft::Duration pause_;
  uint64_t next_member_;
  LinkId link_;  // to another member; 0: none
  // To members that were asked before, and have not responded yet.
  std::vector<LinkId> earlier_;
  bool idle_ = false;  // link_ is open, and has responded
  raft::Time next_;    // the earliest time for the next step
  raft::Time close_at_ = raft::Time::Never();
  // The first leader that was named during the silence since this time.
  std::pair<raft::Time, raft::NodeId> first_named_;
  raft::Term followed_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_LEADER_CHECK_H_
