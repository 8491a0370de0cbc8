// Downloads the flight recordings of a cluster's members into one directory.
#ifndef RAREGISTRY_TOOLS_CTL_RECORDING_DOWNLOAD_H_
#define RAREGISTRY_TOOLS_CTL_RECORDING_DOWNLOAD_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "raft/base/types.h"

namespace raregistry::tools::registryctl {

struct DownloadOptions {
  std::string directory;
  bool saved = false;  // earlier recordings instead of a new recording
  std::string match;   // what their IDs must contain
  raft::Duration response_timeout;
  raft::Duration disk_timeout;  // for a node to save a file or to read a piece
};

// Either a complete local file or an error.
struct Download {
  std::string node;
  std::string id;
  std::string file;
  uint64_t bytes = 0;
  std::string error;
};

// `members` maps node names to endpoints. All members are contacted at once, so
// that their recordings cover the same time even if a member does not respond.
std::vector<Download> DownloadRecordings(
    const std::map<std::string, std::string>& members,
    const DownloadOptions& options);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_RECORDING_DOWNLOAD_H_
