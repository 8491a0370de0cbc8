// The parts of replay.cc that have no state.
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLAY_PARTS_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLAY_PARTS_H_

#include <string>
#include <vector>

#include "raft/storage/storage.h"
#include "registry/ports/trace.h"

namespace raregistry::registry::replay_parts {

using Kind = wire::TraceRecord::KindCase;

// A disk whose work is never run: the trace says how it went.
class NoStorage : public raft::storage::Storage {
 public:
  absl::Status Append(const std::vector<raft::Persist>&) override {
    return absl::UnimplementedError("a replay writes nothing");
  }
  absl::Status Release(raft::Index) override {
    return absl::UnimplementedError("a replay removes nothing");
  }
  absl::StatusOr<std::vector<raft::Entry>> Read(raft::Index, raft::Index,
                                                uint64_t) override {
    return absl::UnimplementedError("a replay has no directory");
  }
  absl::Status Seal() override { return Append({}); }
  bool more_to_release() const override { return false; }
  bool short_of_room() const override { return false; }
  absl::Status Remember(const raft::DiskRecord&) override {
    return absl::UnimplementedError("a replay has no directory");
  }
  raft::Version version() const override { return raft::kFirstVersion; }
  absl::Status Raise(raft::Version) override {
    return absl::UnimplementedError("a replay has no directory");
  }
};

// The kind of record that must come next in a trace.
enum class Expect { kInput, kConnected, kQueued, kStep, kTurn };

inline Expect Kindof(const wire::TraceRecord& record) {
  switch (record.kind_case()) {
    case Kind::kConnected:
      return Expect::kConnected;
    case Kind::kQueued:
    case Kind::kStillQueued:
      return Expect::kQueued;
    case Kind::kStep:
      return Expect::kStep;
    case Kind::kTurn:
    case Kind::kCheckpoint:
      return Expect::kTurn;
    default:
      return Expect::kInput;
  }
}

inline std::string Doing(Expect expected) {
  switch (expected) {
    case Expect::kInput:
      return "waits for its next input";
    case Expect::kConnected:
      return "dials a peer";
    case Expect::kQueued:
      return "sends bytes";
    case Expect::kStep:
      return "steps its node";
    case Expect::kTurn:
      return "ends its turn";
  }
  return "";
}

}  // namespace raregistry::registry::replay_parts

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLAY_PARTS_H_
