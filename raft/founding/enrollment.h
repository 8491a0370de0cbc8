// The messages with which a node without data asks the other nodes for an
// identity. Both are part of a hello. registry/enrollment describes the
// protocol.
#ifndef RAREGISTRY_RAFT_FOUNDING_ENROLLMENT_H_
#define RAREGISTRY_RAFT_FOUNDING_ENROLLMENT_H_

#include <cstdint>
#include <string>

#include "raft/base/disk.h"
#include "raft/base/fields.h"
#include "raft/base/types.h"
#include "raft/base/version.h"

namespace raregistry::raft {

// The first cluster version whose memberships can hold assignments.
inline constexpr Version kEnrollmentVersion{4};

// A node has incarnation 0 until it has enrolled. Such a node exchanges no Raft
// messages.
constexpr bool IsUnenrolled(NodeId node) {
  return node.valid() && node.incarnation == 0;
}

struct EnrollmentRequest {
  uint8_t slot = 0;
  DiskId disk;  // The id that the node will store with its new incarnation.
  bool may_replace_voter = false;
  Duration silence;  // How long the earlier incarnation must have been silent.

  bool operator==(const EnrollmentRequest&) const = default;
  RAREGISTRY_FIELDS(slot, disk, may_replace_voter, silence)
};

// FORMAT.
enum class EnrollmentVerdict : uint8_t {
  kNone = 0,  // The hello is not a response, or is from an older release.
  // The responses of a node without data:
  kBlank = 1,     // It knows of no cluster.
  kLostData = 2,  // It knows that a cluster exists.
  // The responses of a member:
  kNoMajority = 3,
  kNotLeader = 4,
  kOldVersion = 5,
  kNotMember = 6,      // The number was never added, or was removed.
  kWrongAddress = 7,   // The log has another address for the number.
  kNeedsRejoin = 8,    // The number votes, and may_replace_voter is false.
  kNotSilent = 9,      // The earlier incarnation has responded too recently.
  kNotAtAddress = 10,  // The leader does not reach this process there.
  kInProgress = 11,    // A membership change is not committed yet.
  kLimitReached = 12,  // There are too many learners or incarnations.
  kAssigned = 13,
};

struct EnrollmentResponse {
  EnrollmentVerdict verdict = EnrollmentVerdict::kNone;
  uint32_t incarnation = 0;  // With kAssigned.
  // The leader's peer address with kNotLeader, and the recorded peer address
  // with kWrongAddress.
  std::string address;

  bool operator==(const EnrollmentResponse&) const = default;
  RAREGISTRY_FIELDS(verdict, incarnation, address)
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_FOUNDING_ENROLLMENT_H_
