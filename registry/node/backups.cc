#include "registry/node/backups.h"

#include <string>
#include <string_view>
#include <utility>

namespace raregistry::registry {

namespace {

// The disk job knows readers by node. No node has the slot 0.
raft::NodeId ReaderOf(ConnectionId connection) {
  return {.incarnation = static_cast<uint32_t>(connection.value())};
}

Failure Unavailable(std::string_view why) {
  return {.error = Error::kUnavailable, .detail = std::string(why)};
}

void AnswerBackup(ConnectionId connection, uint64_t request,
                  decltype(ClientResponse::body) body, Effects* effects) {
  effects->emplace_back(
      Reply{connection, ClientResponse{request, std::move(body)}});
}

}  // namespace

bool Backups::Begin(ConnectionId connection, uint64_t request,
                    raft::Index applied, raft::EntryId newest,
                    Effects* effects) {
  if (waiting_.size() + readers_.size() >= kBackupsMax) {
    AnswerBackup(connection, request, Unavailable(kOverloaded), effects);
    return false;
  }
  if (newest.index == applied) {
    Read(connection, request, {.snapshot = newest}, effects);
  } else {
    waiting_.push_back({connection, request, applied});
  }
  return true;
}

void Backups::Read(ConnectionId connection, uint64_t request,
                   const Backup& asked, Effects* effects) {
  const raft::NodeId reader = ReaderOf(connection);
  const BackupReader one{connection, request};
  if (readers_.size() >= kBackupsMax || !readers_.emplace(reader, one).second) {
    return AnswerBackup(connection, request, Unavailable(kOverloaded), effects);
  }
  effects->emplace_back(raft::ReadSnapshot{
      .to = reader, .snapshot = asked.snapshot, .at = asked.at});
}

void Backups::OnRead(const raft::ClusterId& cluster,
                     const raft::SnapshotRead& read, Effects* effects) {
  const auto found = readers_.find(read.to);
  if (found == readers_.end()) return;  // it has hung up
  const BackupReader reader = found->second;
  readers_.erase(found);
  if (read.failed) {
    return AnswerBackup(reader.connection, reader.request,
                        Unavailable("the snapshot cannot be read"), effects);
  }
  const raft::SnapshotRequest& in = read.piece;
  BackupPiece piece{.cluster = cluster,
                    .snapshot = in.snapshot,
                    .members = in.configuration,
                    .version = in.version,
                    .at = in.at,
                    .slices = in.more,
                    .end = in.end || in.last};
  if (!in.payload.empty()) {
    piece.slices.insert(piece.slices.begin(), {in.checksum, in.payload});
  }
  ReadReply reply{.revision = in.snapshot.last.index};
  reply.backup = std::move(piece);
  AnswerBackup(reader.connection, reader.request, std::move(reply), effects);
}

void Backups::OnSnapshot(std::optional<raft::EntryId> taken, Effects* effects) {
  std::vector<WaitingBackup> waiting = std::exchange(waiting_, {});
  for (const WaitingBackup& backup : waiting) {
    if (!taken.has_value()) {
      AnswerBackup(backup.connection, backup.request,
                   Unavailable("there is no room for a snapshot"), effects);
    } else if (taken->index >= backup.at_least) {
      Read(backup.connection, backup.request, {.snapshot = *taken}, effects);
    } else {
      waiting_.push_back(backup);
    }
  }
}

// A client would retry after a Failure, but passes a ReadReply to its caller.
void Backups::OnDiskTooSlow(Effects* effects) {
  const ReadReply reply{
      .error = Error::kUnavailable,
      .detail =
          "the disk is too slow to finish a snapshot at this rate of writes"};
  for (const WaitingBackup& backup : std::exchange(waiting_, {})) {
    AnswerBackup(backup.connection, backup.request, reply, effects);
  }
}

void Backups::Drop(ConnectionId connection) {
  std::erase_if(waiting_, [&](const WaitingBackup& backup) {
    return backup.connection == connection;
  });
  readers_.erase(ReaderOf(connection));
}

}  // namespace raregistry::registry
