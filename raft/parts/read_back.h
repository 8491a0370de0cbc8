// ReadBack holds the evicted entries that were read from the disk for one
// reader: a follower, or this node's own state machine. A reader has one piece
// of the log, and at most one request in flight.
#ifndef RAREGISTRY_RAFT_PARTS_READ_BACK_H_
#define RAREGISTRY_RAFT_PARTS_READ_BACK_H_

#include "raft/base/types.h"
#include "raft/io/raft_io.h"

namespace raregistry::raft {

struct ReadBack {
  LogPiece piece;
  bool asked = false;
  Time retry_at;  // after a failure; otherwise 0

  // Null unless the piece has that entry.
  const Entry* Find(Index index) const {
    if (piece == nullptr || index < piece->front().index ||
        index > piece->back().index) {
      return nullptr;
    }
    return &(*piece)[index - piece->front().index];
  }
  bool idle() const { return piece == nullptr && !asked && retry_at == Time(); }
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_PARTS_READ_BACK_H_
