// A file that registryctl writes: a backup, a secret or a list of addresses.
#ifndef RAREGISTRY_TOOLS_CTL_TARGET_FILE_H_
#define RAREGISTRY_TOOLS_CTL_TARGET_FILE_H_

#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace raregistry::tools::registryctl {

// Writes to a temporary file with a unique name, which replaces the target only
// when it is complete and durable. A nightly job that fails therefore leaves
// the previous backup, and a program never reads half a secret. Only the owner
// may read the file, unless KeepAccess is called.
//
// Standard output, other open descriptors (/dev/fd/N), pipes and devices cannot
// be replaced, so they are written in place.
//
// The exit status tells whether the file is complete. Until Finish, SIGINT,
// SIGTERM and SIGHUP remove the temporary file and end the process with status
// 128 + N; afterwards they are ignored. A process therefore has only one
// TargetFile, and creates it before it starts a thread.
class TargetFile {
 public:
  // "-" is standard output.
  explicit TargetFile(const std::string& path) : TargetFile(path, true) {}
  TargetFile(const TargetFile&) = delete;
  TargetFile& operator=(const TargetFile&) = delete;
  ~TargetFile();  // Without Finish, the target stays as it was.

  // Keeps the owner, group and mode of the file that is replaced, if there is
  // one. Write reports a failure.
  void KeepAccess();
  absl::Status Write(std::string_view bytes);
  absl::Status Finish();

  // From now on the first signal does not end the process, because the cluster
  // is about to make a change that needs this file. Any thread may call this.
  static void DeferSignal();

  const absl::Status& trouble() const { return trouble_; }
  uint64_t bytes_written() const { return bytes_written_; }
  bool is_standard_output() const { return standard_output_; }
  bool is_terminal() const;
  // Whether the target is an open regular file that has content, as after `>>`.
  bool has_earlier_content() const { return earlier_content_; }
  // The stream on which a summary does not mix with the file: stdout, else
  // stderr, else null.
  std::FILE* SummaryStream() const;

 private:
  friend absl::Status ReplaceFile(const std::string& path,
                                  std::string_view bytes);
  TargetFile(const std::string& path, bool handles_signals);
  void OpenInPlace();
  void CreateTemporary();
  absl::Status SyncDirectory() const;
  absl::Status WriteError() const;

  const bool handles_signals_;
  std::string path_;
  std::string temporary_;  // Empty if the target is written in place.
  int file_ = -1;
  bool standard_output_ = false;
  bool earlier_content_ = false;
  bool make_private_ = false;  // The first Write sets mode 0600.
  uint64_t bytes_written_ = 0;
  absl::Status trouble_;
};

// Replaces a regular file in the same way, but leaves signals alone, so that a
// process can do so repeatedly. The file keeps its access, or follows the
// umask.
absl::Status ReplaceFile(const std::string& path, std::string_view bytes);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_TARGET_FILE_H_
