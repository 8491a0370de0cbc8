// CopyPast saves the past of a node, which may be running, to a directory that
// PastReader can read and from which no node can start. README.md describes the
// steps.
#ifndef RAREGISTRY_REGISTRY_PAST_PAST_COPIER_H_
#define RAREGISTRY_REGISTRY_PAST_PAST_COPIER_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/storage/format/vfs.h"
#include "registry/past/node_room.h"
#include "registry/past/past_reader.h"

namespace raregistry::registry {

// A text file that tells people what the directory is. It is written first.
inline constexpr char kPastCopyNote[] = "PAST-COPY.txt";

struct PastCopyOptions {
  std::string from;
  std::string to;  // an empty directory
  NodeRoom room;
  // Receives the bytes written so far. An error stops the copy.
  std::function<absl::Status(uint64_t)> progress;
  // Gives the node a moment to write a mark. Returns false if the copy has
  // waited long enough.
  std::function<bool()> pause;
  uint64_t piece_bytes = 1 << 20;
};

struct PastCopy {
  enum class Loss : uint8_t {
    kNone,
    kOldest,  // The oldest part expired, so the copy begins later.
    kGap,     // The node overtook the copy, which keeps what it could save.
  };

  PastReader reader;  // of the copy
  Loss loss = Loss::kNone;
  uint64_t bytes = 0;  // of the segments and snapshots
  // For each file with a read error, the error and how much was copied.
  std::vector<std::string> unreadable;
};

// Returns AlreadyExists, and changes nothing, if `to` is not empty. After any
// other error, it deletes the files that it has written.
absl::StatusOr<PastCopy> CopyPast(raft::storage::Vfs* vfs,
                                  const PastCopyOptions& options);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PAST_PAST_COPIER_H_
