// Restores a checkpoint (checkpoint.cc). Only a replay does that, so this file
// belongs to the library :replay, which registryd does not compile.
#include <string>

#include "absl/strings/str_cat.h"
#include "raft/base/types.h"
#include "registry/replica/field_bytes.h"
#include "registry/replica/replica.h"

namespace raregistry::registry {

absl::Status Replica::Resume(const wire::TraceCheckpoint& checkpoint,
                             const std::string& release) {
  const uint32_t layout = LayoutOf(checkpoint, release);
  if (layout > kCheckpointLayout) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the trace's checkpoint has layout ", layout,
        ", but this program reads only layouts up to ", kCheckpointLayout,
        "; replay the trace with release ", release, " or later"));
  }
  if (node_.state().applied().value() > checkpoint.applied() ||
      checkpoint.applied() > checkpoint.commit() ||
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
  if (layout == 0) {
    return absl::FailedPreconditionError(
        "the trace begins at a checkpoint of a release before 1.5, so only the "
        "build that recorded it can replay it");
  }
  FieldReader reader(checkpoint.fields(), layout);
  EachField(reader);
  if (!reader.fits()) {
    return absl::DataLossError(absl::StrCat(
        "the trace's checkpoint does not match layout ", layout,
        "; it is corrupt, or comes from an unreleased build of ", release));
  }
  // The fields have brought the uncommitted entries, which may change accounts.
  node_.CatchUp(raft::Index(checkpoint.applied()));
  EndTurn();
  return absl::OkStatus();
}

}  // namespace raregistry::registry
