// Applicant is the enrolling node's side of enrollment. It runs next to the
// node's Replica, and polls the other nodes until it knows which identity the
// data directory must get. The host then stops the Replica, calls
// raft::storage::Relabel, and boots the Replica again.
//
// The applicant has no clock, and does no I/O except through the Transport.
#ifndef RAREGISTRY_REGISTRY_ENROLLMENT_APPLICANT_H_
#define RAREGISTRY_REGISTRY_ENROLLMENT_APPLICANT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/founding/enrollment.h"
#include "raft/storage/format/identity.h"
#include "raft/wire/codec.h"
#include "raft/wire/frame.h"
#include "registry/protocol/protocol.h"
#include "registry/protocol/transport.h"

namespace raregistry::registry {

struct EnrollmentSettings {
  bool rejoin = false;  // The node may replace a voter that had its number.
  raft::Duration silence;
  std::vector<uint8_t> joiners;  // The listed nodes that found no cluster.
};

// The listed nodes that are not joiners.
std::vector<MemberStatus> InitialMembers(std::vector<MemberStatus> listed,
                                         const std::vector<uint8_t>& joiners);

// The contents of the files `identity` and `disk`.
struct DirectoryLabel {
  raft::storage::Identity identity;
  raft::DiskRecord disk;
};

// The label of a newly formatted directory whose node will enroll.
DirectoryLabel UnenrolledLabel(raft::ClusterId token, uint8_t slot,
                               raft::DiskId disk);

// Why the node has not enrolled yet, for the diagnostic log.
struct EnrollmentWait {
  raft::EnrollmentResponse response;  // The most informative one.
  bool cluster_exists = false;
  std::vector<raft::NodeId> unreachable;
  std::vector<raft::NodeId> without_data;
  bool operator==(const EnrollmentWait&) const = default;
};

class Applicant : public TransportHandler {
 public:
  static constexpr raft::Duration kPollPause = raft::Millis(200);
  static constexpr raft::Duration kResponseTimeout = raft::Millis(2'000);

  struct Options {
    raft::ClusterId token;
    raft::NodeId self;                 // As the data directory states it.
    std::vector<MemberStatus> listed;  // As configured, with this node.
    EnrollmentSettings settings;
    uint64_t boot = 0;  // The Replica's boot id.
  };

  // Whether a node with this state needs an applicant. An initial member needs
  // one until it votes, because it may find that the cluster exists already.
  static bool IsNeeded(const Options& options, const raft::Introduction& own,
                       raft::Term term);

  // `transport` outlives the applicant.
  Applicant(Options options, Transport* transport);

  // The calls of a turn come in the same order as for a Replica. `own` and
  // `term` are the Replica's current values.
  void OnTime(raft::Time now) { now_ = now; }
  void OnAccepted(ConnectionId, Listener) override {}
  void OnOpened(ConnectionId connection) override;
  void OnBytes(ConnectionId connection, std::string_view bytes) override;
  void OnClosed(ConnectionId connection) override;
  void OnTurnEnd(const raft::Introduction& own, raft::Term term);
  raft::Time NextDeadline() const;

  // Whether the applicant, rather than the Replica, has dialed the connection.
  bool Owns(ConnectionId connection) const;
  // True once there is an outcome, or the node no longer needs an applicant.
  bool finished() const { return finished_; }
  const std::optional<DirectoryLabel>& outcome() const { return outcome_; }
  EnrollmentWait wait() const;

 private:
  struct Target {
    raft::NodeId node;  // kNobody for a leader that is not listed.
    std::string address;
    ConnectionId connection;  // 0 between requests.
    raft::FrameDecoder decoder{raft::kHelloFrameBytesMax};
    raft::Time due;  // The timeout of this request, or the start of the next.
    // The response to the last completed request, and when it becomes too old
    // to justify founding a cluster.
    std::optional<raft::EnrollmentResponse> response;
    raft::Time fresh_until;
  };

  Target* Find(ConnectionId connection);
  void OnResponse(Target* target, const raft::Hello& hello);
  void FollowLeader(const std::string& address);
  void EndRequest(Target* target);
  std::optional<DirectoryLabel> Decide(const raft::Introduction& own) const;
  bool MayFound() const;

  const Options options_;
  Transport* const transport_;
  // Each process requests its own disk id. With the stored id, an image of the
  // empty directory would get the same incarnation each time it is restored.
  const raft::DiskId disk_;
  std::string own_address_;
  std::vector<Target> targets_;
  raft::Time now_;
  bool cluster_exists_ = false;
  // The cluster of the last member that responded, and its assignment.
  std::optional<raft::FoundingId> cluster_;
  uint32_t assigned_ = 0;
  bool finished_ = false;
  std::optional<DirectoryLabel> outcome_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ENROLLMENT_APPLICANT_H_
