// Checkpoints: what a running replica holds in memory beside its state and its
// log. With those from the data directory, a replay goes on from there as the
// replica did: so a recording of a member's last minutes need not begin with
// its start.
//
// A checkpoint is taken near the end of a turn, when the node has said all and
// the disk has nothing in hand: after Flush, and before anything of the turn is
// submitted or sent. Under load there are hundreds of such moments a second.
// None is taken
//   - during a snapshot, the rest of which it would have to hold
//   - before the names of ended sessions are freed: a loaded state has none
//   - before the cluster is founded
//
// Where more than 64 KiB of changes are kept for watches, a replay knows those
// since the snapshot alone. It tells a watch that asks for earlier ones that
// there were none, and may end there, as one that takes another course.
//
// Every class that holds a part of a replica names its fields in EachField. One
// that is forgotten shows in the simulator: replays take another course.
#include <string>

#include "raft/base/types.h"
#include "registry/replica/field_bytes.h"
#include "registry/replica/replica.h"

namespace raregistry::registry {

bool Replica::CanBeSaved() const {
  return !halted() && node_.CanBeSaved() && disk_.CanBeSaved() &&
         founding_.CanBeSaved();
}

template <typename F>
void Replica::EachField(F& f) {
  f(now_, node_, founding_, connections_, disk_, intake_, turns_,
    hand_over_until_);
}

void Replica::SaveCheckpoint() {
  const raft::StateDigest digest = node_.state().digest();
  wire::TraceCheckpoint checkpoint;
  checkpoint.set_time(now_.micros());
  checkpoint.set_base(node_.raft().base().index.value());
  checkpoint.set_base_term(node_.raft().base().term.value());
  checkpoint.set_snapshot(node_.raft().snapshot().index.value());
  checkpoint.set_commit(node_.raft().commit().value());
  checkpoint.set_applied(node_.state().applied().value());
  checkpoint.set_digest_high(digest.high);
  checkpoint.set_digest_low(digest.low);
  FieldWriter writer(checkpoint.mutable_fields());
  EachField(writer);
  trace_.Checkpoint(checkpoint);
}

absl::Status Replica::Resume(const wire::TraceCheckpoint& checkpoint) {
  if (node_.state().applied().value() > checkpoint.applied() ||
      node_.raft().last_index().value() != checkpoint.commit()) {
    return absl::DataLossError(
        "the Raft log in the trace does not match the trace's checkpoint");
  }
  node_.CatchUp(raft::Index(checkpoint.applied()));
  const raft::StateDigest digest = node_.state().digest();
  if (digest.high != checkpoint.digest_high() ||
      digest.low != checkpoint.digest_low()) {
    return absl::DataLossError(
        "replaying the Raft log in the trace gives a different state than the "
        "node recorded");
  }
  FieldReader reader(checkpoint.fields());
  EachField(reader);
  if (!reader.fits()) {
    return absl::FailedPreconditionError(
        "the trace begins at a checkpoint of a running node, so only the build "
        "that recorded it can replay it");
  }
  // The fields have brought the uncommitted entries, which may change accounts.
  node_.CatchUp(raft::Index(checkpoint.applied()));
  EndTurn();
  return absl::OkStatus();
}

}  // namespace raregistry::registry
