// Backups sends snapshots to clients, piece by piece, through the disk job that
// also reads snapshots for followers. A slow client delays nobody, because the
// snapshot is on the disk and only one piece is in flight. The caller checks
// permissions.
#ifndef RAREGISTRY_REGISTRY_NODE_BACKUPS_H_
#define RAREGISTRY_REGISTRY_NODE_BACKUPS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "raft/io/raft_io.h"
#include "registry/node/node_io.h"
#include "registry/protocol/protocol.h"
#include "registry/protocol/transport.h"

namespace raregistry::registry {

class Backups {
 public:
  // Begins a backup that includes the index `applied`. `newest` is the node's
  // newest snapshot. Returns false if the request was refused because there are
  // too many backups.
  bool Begin(ConnectionId connection, uint64_t request, raft::Index applied,
             raft::EntryId newest, Effects* effects);
  // Requests a piece from the disk. OnRead sends that piece to the client.
  void Read(ConnectionId connection, uint64_t request, const Backup& asked,
            Effects* effects);
  void OnRead(const raft::ClusterId& cluster, const raft::SnapshotRead& read,
              Effects* effects);
  // A snapshot is durable. nullopt: it could not be written.
  void OnSnapshot(std::optional<raft::EntryId> taken, Effects* effects);
  // Fails the backups that wait for a snapshot.
  void OnDiskTooSlow(Effects* effects);
  void Drop(ConnectionId connection);

  bool NeedSnapshot() const { return !waiting_.empty(); }

  template <typename F>
  void EachField(F& f) {
    f(waiting_, readers_);
  }

 private:
  struct WaitingBackup {
    ConnectionId connection;
    uint64_t request = 0;
    raft::Index at_least;
  };
  struct BackupReader {
    ConnectionId connection;
    uint64_t request = 0;
  };

  std::vector<WaitingBackup> waiting_;            // for a snapshot
  std::map<raft::NodeId, BackupReader> readers_;  // waiting for a piece
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_BACKUPS_H_
