// Reads the flight recordings of releases 1.2 to 1.4 without running them.
// Their checkpoints have layouts that only those releases can restore.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_OLD_TRACE_H_
#define RAREGISTRY_TOOLS_DEBUGGER_OLD_TRACE_H_

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/wire/frame.h"
#include "registry/ports/trace.h"

namespace raregistry::tools {

// For such a recording, names its release and the commit that replays it
// exactly. Returns an empty string for any other file.
std::string OldReleaseNotice(std::string_view file);

struct RecordedTurn {
  raft::Time at;
  // The sender of a message is unknown if its hello precedes the recording.
  std::vector<registry::Event> inputs;
  std::optional<registry::wire::TraceCheckpoint> checkpoint;
  raft::Role role = raft::Role::kFollower;
  raft::Term term;
  raft::Index commit;
  raft::Index last;
};

class OldTraceReader {
 public:
  // `file` must outlive the reader.
  explicit OldTraceReader(std::string_view file) : reader_(file) {}

  // Returns the next complete turn. The first turn has a checkpoint.
  std::optional<RecordedTurn> Next();
  raft::NodeId member() const { return member_; }
  const absl::Status& problem() const { return problem_; }
  size_t cut_off_bytes() const { return cut_off_bytes_; }

 private:
  struct Stream {
    std::optional<raft::FrameDecoder> decoder;  // once a frame has begun
    raft::NodeId peer;
  };
  void Decode(const registry::wire::TraceBytes& input, RecordedTurn* turn);

  registry::TraceReader reader_;
  raft::NodeId member_;
  std::map<uint64_t, Stream> streams_;  // by connection
  absl::Status problem_;
  size_t cut_off_bytes_ = 0;
};

// The entries that followed the commit index when the checkpoint was taken.
std::vector<raft::Entry> UncommittedEntries(
    const registry::wire::TraceCheckpoint& checkpoint);

// What the recordings of one cluster reveal about the Raft log of each leader.
// A recording has only inputs, so a leader's new entries appear only in the
// recordings of its followers.
class LeaderLogs {
 public:
  struct Linked {
    raft::Entry entry;
    raft::Term previous;  // the term of the entry before it
  };

  // Add all recordings before the first call of Find.
  void Add(std::string_view file);
  // The entry at `index` in the log of the leader of `term`; null if unknown.
  const Linked* Find(raft::Term term, raft::Index index) const;
  raft::NodeId LeaderOf(raft::Term term) const;

 private:
  void AddEntries(raft::Term previous, const std::vector<raft::Entry>& entries);
  void AddMessage(const raft::Message& message);

  std::map<std::pair<raft::Index, raft::Term>, Linked> entries_;
  // For each leader's term, the terms of its entries. Find fills the gaps.
  mutable std::map<raft::Term, std::map<raft::Index, raft::Term>> terms_;
  std::map<raft::Term, raft::NodeId> leaders_;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_OLD_TRACE_H_
