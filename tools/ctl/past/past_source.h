// PastSource handles the flags with which the `past` commands choose a data
// directory, backup or recording, and a point in its history.
#ifndef RAREGISTRY_TOOLS_CTL_PAST_PAST_SOURCE_H_
#define RAREGISTRY_TOOLS_CTL_PAST_PAST_SOURCE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "net/server/posix_vfs.h"
#include "registry/past/node_room.h"
#include "registry/past/past_reader.h"
#include "registry/past/unpinned_view.h"
#include "tools/ctl/progress.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {

// A method that returns an exit code has printed the error.
class PastSource {
 public:
  // Declares --from and, with `has_point`, --at, --ago, --revision and
  // --uncommitted. Construct it before Invocation::Parse.
  explicit PastSource(Invocation* ctl, bool has_point = true);

  // Opens the source, computes the state at the chosen point, and prints its
  // time and revision on standard error. Only a backup needs no point.
  std::optional<int> Load();
  const registry::StateMachine& state() const { return past_.machine; }
  registry::Revision revision() const { return state().applied(); }
  raft::ClusterId cluster() const { return reader().contents().cluster; }

  // The steps of Load, for commands that read more than one point.
  std::optional<int> Open();
  std::optional<int> LoadAt(registry::Revision revision);
  std::optional<int> Advance(registry::Revision through,
                             const registry::PastReader::Visitor& visitor);

  // For `past copy`: fails unless --from is a data directory or a copy of one.
  std::optional<int> RequireDirectory();
  // Makes the copy at `path`, which `reader` has read, the source.
  void OpenCopy(std::string path, registry::PastReader reader);
  const std::string& from() const { return from_; }

  bool point_given() const { return at_ || ago_ || revision_; }
  // A revision that includes every change up to `time`.
  absl::StatusOr<registry::Revision> RevisionThrough(absl::Time time);
  // The last revision on offer. Fails if the log ends in a gap. Later entries
  // give a warning or, if `strict`, an error.
  absl::StatusOr<registry::Revision> Newest(bool strict = false);
  // Whether the node was running and up to date when the command began.
  bool IsCurrent();
  // The end of the gap that follows the last range, or 0.
  registry::Revision gap_end() const { return gap_end_; }
  // When the node noted that it had applied `revision`, in Unix milliseconds.
  // 0 means unknown.
  int64_t TimeOf(registry::Revision revision) const;
  // "revision 12 (2026-12-31T09:00:00.000+01:00)"
  std::string Describe(registry::Revision revision) const;
  // Fails if writing to `path` would replace the source or one of its files.
  std::optional<int> RefuseAsOutput(const std::string& path) const;
  // The limit for output to `path`. "-" is standard output.
  absl::StatusOr<registry::NodeRoom> RoomFor(const std::string& path);
  // Fails unless the state has this registry.
  std::optional<int> RequireRegistry(const std::string& name);
  void Say(const std::string& text);  // on standard error
  int Fail(const absl::Status& status);

  const registry::PastReader& reader() const { return *reader_; }
  registry::PastState& past() { return past_; }
  Progress& progress() { return progress_; }
  // Says what ends the coverage. The first is a word for scripts.
  std::pair<std::string, std::string> Limit();

 private:
  absl::StatusOr<registry::PastReader> OpenReader();
  bool IsCopy() const;
  absl::Status CheckDirectory();
  void IndexTimes();
  void InspectEnd();
  // Gives a running node a moment to prove `revision`, and to note `unix_ms`.
  void AwaitMark(registry::Revision revision, int64_t unix_ms = 0);
  absl::StatusOr<registry::Revision> RevisionAt(absl::Time time);

  const Invocation& ctl_;
  std::string from_;
  std::optional<absl::Time> at_;
  std::optional<absl::Time> ago_;
  std::optional<int64_t> revision_;
  bool uncommitted_ = false;
  int64_t opened_ms_ = 0;
  int polls_left_ = 0;          // 0 unless the node appears to run
  registry::Revision applied_;  // by the node, before the log was read
  registry::Revision gap_end_;
  enum class Kind : uint8_t {
    kDirectory,
    kBackup,
    kRecording
  } kind_ = Kind::kDirectory;
  net::PosixVfs vfs_;
  registry::UnpinnedView unpinned_{&vfs_};
  Progress progress_;
  std::optional<registry::PastReader> reader_;
  std::vector<std::pair<registry::Revision, int64_t>> times_;  // ascending
  registry::PastState past_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_PAST_PAST_SOURCE_H_
