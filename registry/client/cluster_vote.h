// ClusterVote chooses a client's cluster, so that one wrong address cannot
// grant a name that is held in the right cluster. It asks all endpoints at
// once, on links of its own, and chooses the cluster to which most of them
// lead. Only nodes that know a leader count, because the remains of an earlier
// cluster have none.
#ifndef RAREGISTRY_REGISTRY_CLIENT_CLUSTER_VOTE_H_
#define RAREGISTRY_REGISTRY_CLIENT_CLUSTER_VOTE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "registry/client/backoff.h"
#include "registry/client/client_io.h"
#include "registry/client/client_options.h"
#include "registry/client/cluster_ids.h"

namespace raregistry::registry {

class ClusterVote {
 public:
  // How long a silent address delays a choice that no majority has settled.
  static constexpr raft::Duration kSilenceMax = raft::Millis(500);
  // How long nodes without a leader delay the choice of another cluster that
  // has no more nodes. They may only be in an election.
  static constexpr raft::Duration kElectionMax = raft::Millis(2'000);

  // There is no vote without `compares_endpoints`, or with a single address.
  explicit ClusterVote(const ClientOptions& options);

  // While the vote is open, the client opens no session.
  bool open() const { return !voters_.empty() && !choice_.has_value(); }
  // Its other requests wait too, unless all responses come from one cluster
  // without a leader. Its nodes still report their status and serve stale
  // reads.
  bool holds_requests() const { return open() && !leaderless_; }
  const std::optional<ClusterIds>& choice() const { return choice_; }
  // An address of the chosen cluster.
  const std::string& address() const { return address_; }
  // Whether this cluster has responded beside the chosen one.
  bool HasLost(raft::FoundingId founding) const;
  // Why the vote is still open; may be empty.
  const std::string& trouble() const { return trouble_; }

  // Whether Advance may have anything to do.
  bool active() const { return open() || !probes_.empty(); }
  // `wanted` means that the client has something to send.
  raft::Time NextDeadline(bool wanted) const;
  // Returns true once, when it chooses. The IDs of its links come from the
  // client's.
  bool Advance(raft::Time now, bool wanted, LinkId* last_link,
               ClientEffects* effects);
  // These also take the links of others.
  void OnOpened(raft::Time now, const LinkOpened& event,
                ClientEffects* effects);
  void OnClosed(raft::Time now, const LinkClosed& event);
  // The members of a cluster that has responded at an endpoint. Together they
  // can give it one vote, in case its endpoints are cut off or down.
  void Learn(const std::vector<std::string>& addresses,
             raft::FoundingId founding);
  void Close(ClientEffects* effects);

 private:
  struct Voter {
    std::string address;
    // In this round:
    bool settled = false;  // It has responded, or its link has failed.
    std::optional<ClusterIds> ids = {};
    bool has_leader = false;
    bool lost = false;  // Another cluster than its own was chosen.
  };
  struct Probe {
    size_t voter = 0;
    raft::Time until;
  };
  struct Candidate {
    ClusterIds ids;
    std::vector<std::string> addresses = {};
    size_t votes = 0;
  };

  bool in_round() const { return round_end_ != raft::Time::Never(); }
  void BeginRound(raft::Time now, LinkId* last_link, ClientEffects* effects);
  void EndRound(raft::Time now, const std::vector<Candidate>& candidates);
  void Settle(raft::Time now, Voter* voter);
  // The candidate with the most votes comes first.
  std::vector<Candidate> Count() const;
  bool Wins(raft::Time now, const std::vector<Candidate>& candidates) const;
  void ReportLosers(ClientEffects* effects);

  raft::Duration dial_timeout_;
  Backoff pause_;  // between rounds
  raft::Duration election_max_;
  uint64_t seed_;
  std::vector<Voter> voters_;  // The endpoints come first.
  size_t endpoints_ = 0;
  raft::FoundingId learned_;        // the cluster of the other voters
  std::map<LinkId, Probe> probes_;  // A slow one outlasts its round.
  uint64_t rounds_ = 0;
  raft::Time round_end_ = raft::Time::Never();  // Never between rounds
  raft::Time next_round_;
  bool leaderless_ = false;  // in the last round; see holds_requests
  raft::Time election_end_ = raft::Time::Never();
  std::optional<ClusterIds> choice_;
  std::string address_;
  std::string trouble_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_CLUSTER_VOTE_H_
