// Downloads the flight recordings of a cluster's members into one directory.
#ifndef RAREGISTRY_TOOLS_CTL_RECORDING_DOWNLOAD_H_
#define RAREGISTRY_TOOLS_CTL_RECORDING_DOWNLOAD_H_

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "raft/base/types.h"

namespace raregistry::tools::registryctl {

struct DownloadOptions {
  std::string directory;
  bool saved = false;      // earlier recordings instead of a new recording
  std::string match;       // what their IDs must contain
  raft::Duration timeout;  // for a node to save a file or to send a piece
};

// Either a complete local file or an error.
struct Download {
  std::string node;
  std::string id;
  std::string file;
  uint64_t bytes = 0;
  std::string error;
  bool ends_early = false;  // the recorder was paused at the request
  std::optional<raft::Time> captured_at;
};

// Saving and sending a recording load a node's disk, so only one member at a
// time saves, and only one sends.
struct DownloadTurns {
  std::mutex saving;
  std::mutex sending;
};

// Call this for all members at once, each on its own thread. Every member then
// captures its recording immediately, so that they cover the same time.
std::vector<Download> DownloadRecordings(const std::string& node,
                                         const std::string& endpoint,
                                         const DownloadOptions& options,
                                         DownloadTurns* turns);

std::string NoResponseFrom(const std::string& endpoint);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_RECORDING_DOWNLOAD_H_
