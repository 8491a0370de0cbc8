// SnapshotLoader: a state out of the bytes of StateMachine::TakeSlice. The head
// names the cluster version in force, which says what may follow.
//
// FORMAT: records, each a length (u32, little-endian) and a
// wire::SnapshotRecord (registry.proto): the head first, the end last, and
// between them each entry of the state once, in any order. A snapshot is a set:
// two replicas may write the same state as different bytes, and what makes it
// the same is the digest.
#ifndef RAREGISTRY_REGISTRY_STATE_SNAPSHOT_LOADER_H_
#define RAREGISTRY_REGISTRY_STATE_SNAPSHOT_LOADER_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "registry/protocol/command.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

namespace wire {
class SnapshotEnd;
class SnapshotHead;
class SnapshotRegistration;
class SnapshotRegistry;
class SnapshotAccount;
class SnapshotReplyKept;
class SnapshotSession;
class SnapshotStoredRecord;
class SnapshotReceipt;
class SnapshotMessage;
class SnapshotInterruption;
}  // namespace wire

inline constexpr size_t kSnapshotLengthBytes = 4;
// A kept reply holds two values at most; a registration one, and a key.
inline constexpr size_t kSnapshotRecordBytesMax = 256 << 10;
static_assert(kSnapshotRecordBytesMax > 3 * kValueBytesMax + 2 * kKeyBytesMax);
static_assert(kSnapshotRecordBytesMax >
              kSavedResponsesBytesMax + kSavedCallsMax * kRegistrationBytes);

class SnapshotLoader {
 public:
  // The next bytes, in any pieces. DataLoss, with the reason and the number of
  // the record: these bytes are of no state. FailedPrecondition: of a newer
  // version. After an error nothing more is taken.
  absl::Status Add(std::string_view bytes);

  // The state, at the snapshot's index. DataLoss unless it is whole and has the
  // digest that the head says. Once.
  absl::StatusOr<StateMachine> Finish();

  uint64_t bytes() const { return bytes_; }  // that were added

 private:
  struct Loose {
    Revision registry;
    std::string key;
    Registration registration;
    bool queued = false;
  };
  struct LooseReply {
    SessionId session;
    Sequence sequence;
    CommandReply reply;
  };

  absl::Status OnRecord(std::string_view bytes);
  absl::Status On(const wire::SnapshotHead& head);
  absl::Status On(wire::SnapshotRegistry* registry);
  absl::Status On(wire::SnapshotRegistration* registration);
  absl::Status On(wire::SnapshotSession* session);
  absl::Status On(wire::SnapshotReplyKept* kept);
  absl::Status On(wire::SnapshotAccount* account);
  absl::Status On(wire::SnapshotStoredRecord* in);
  absl::Status On(wire::SnapshotReceipt* in);
  absl::Status On(wire::SnapshotMessage* in);
  absl::Status On(const wire::SnapshotInterruption& in);
  absl::Status On(const wire::SnapshotEnd& end);
  absl::Status Place(Loose registration);
  absl::Status PlaceInQueue(Loose place);
  absl::Status PlaceMetadata(Loose entry);
  absl::Status Place(LooseReply reply);
  // Records, receipts and messages may precede their registries and sessions.
  absl::Status CheckSavedState() const;
  absl::Status Wrong(std::string_view why) const;

  std::string rest_;  // of a record that has not come whole
  uint64_t bytes_ = 0;
  uint64_t records_ = 0;
  bool ended_ = false;
  absl::Status failed_;
  StateMachine state_;
  StateDigest digest_;  // as it must come out
  StateDigest placed_;  // of the registrations so far
  // What came before that to which it belongs.
  std::vector<Loose> loose_;
  std::vector<LooseReply> loose_replies_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_SNAPSHOT_LOADER_H_
