// TraceFile: raregistry::registry::TraceSink into a file of length-prefixed
// records.
#ifndef RAREGISTRY_NET_SERVER_TRACE_FILE_H_
#define RAREGISTRY_NET_SERVER_TRACE_FILE_H_

#include <cstdio>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "net/server/log.h"
#include "net/server/posix_vfs.h"
#include "registry/ports/ports.h"

namespace raregistry::net {

// FORMAT: each record is u32 length, u32 crc32c of the record (both
// little-endian), then the record's bytes. A reader stops at the first record
// that is cut off or damaged: the tail of a process that was killed.
//
// Writes go to the page cache through a buffer and are never synced: a trace
// must not cost the node what it records. What was flushed outlives the
// process, however it ends. Not thread-safe.
class TraceFile : public registry::TraceSink {
 public:
  // Creates `path`, replacing what was there. Errors are those of `vfs`. A
  // later write error ends the recording with a warning, but not the node.
  static absl::StatusOr<std::unique_ptr<TraceFile>> Create(
      PosixVfs* vfs, const std::string& path, unsigned mode, Log log);
  ~TraceFile() override;

  void Append(std::string_view record) override;
  void Flush();

 private:
  TraceFile(FILE* file, std::string path, Log log);
  void Check(bool written);

  const std::string path_;
  const Log log_;
  std::unique_ptr<char[]> buffer_;  // of file_, which ends first
  FILE* const file_;
  bool ok_ = true;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_TRACE_FILE_H_
