// Saves, lists and reads the flight recorder's files, which are named
// DATA_DIR/traces/TIME-REASON.trace.
#ifndef RAREGISTRY_NET_SERVER_RECORDING_FILES_H_
#define RAREGISTRY_NET_SERVER_RECORDING_FILES_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "net/server/posix_vfs.h"
#include "raft/base/types.h"
#include "registry/protocol/protocol.h"

namespace raregistry::net {

struct RecordingFile {
  std::string path;
  uint64_t bytes = 0;
  raft::Duration length;  // the time span that it covers
};

// Writes a trace from a recorder's memory (registry/ports/recorder.h). All
// recordings in the directory may take `saved_bytes` together, and the oldest
// are deleted first. Returns ResourceExhausted if the Raft log needs the
// remaining space. Other errors come from registry::SaveRecording.
absl::StatusOr<RecordingFile> SaveRecordingFile(std::string_view memory,
                                                PosixVfs* vfs,
                                                const std::string& data_dir,
                                                std::string_view reason,
                                                uint64_t saved_bytes);

// Lists the IDs (TIME-REASON) of the newest recordings.
registry::FetchReply ListRecordings(const std::string& data_dir);
// Reads one piece of a recording.
registry::FetchReply ReadRecording(const std::string& data_dir,
                                   const std::string& id, uint64_t offset);

// The number of recordings, and the age in seconds of the newest one with that
// reason (INT64_MAX if there is none).
uint64_t CountRecordings(const std::string& data_dir);
int64_t SecondsSinceRecording(const std::string& data_dir,
                              std::string_view reason);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_RECORDING_FILES_H_
