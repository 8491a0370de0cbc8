// The cluster version (base/version.h): what the log needs, and when a leader
// lets it rise.
#include <algorithm>
#include <variant>

#include "raft/raft.h"

namespace raregistry::raft {

// If this member's log needs a newer version than the sender understands, the
// member ignores the sender's responses, and the host withholds its requests to
// the sender (see Withheld). Otherwise:
//   1. n1 appends the new version, and n2 and n3 are downgraded.
//   2. They respond to n1's heartbeats, but never accept the entry. n1 leads
//      forever and commits nothing.
// The member still responds to the sender's requests, so that the older members
// can elect a leader among themselves, which overwrites the unknown entry.
bool Raft::Counts(const Receive& receive) const {
  if (receive.versions.understands >= needs()) return true;
  return !IsAnswer(receive.message) &&
         !std::holds_alternative<ReadIndexRequest>(receive.message);
}

bool Raft::Withheld(const Message& message, Versions versions) const {
  return versions.understands < needs() && !IsAnswer(message);
}

// An entry that is in the log now.
void Raft::NoteVersion(const Entry& entry) {
  if (entry.kind != EntryKind::kVersion) return;
  const Version version =
      DecodeVersion(entry.payload.view()).value_or(kFirstVersion);
  set_versions_.push_back({entry.index, std::max(needs(), version)});
}

// The entries from there on are gone.
void Raft::ForgetVersions(Index from) {
  while (set_versions_.size() > 1 && set_versions_.back().index >= from) {
    set_versions_.pop_back();
  }
}

// Otherwise the version and the enrollment would wait for each other:
//   n4 is added while the cluster version is below kEnrollmentVersion
//   the version waits for a response of n4, which must enroll before it
//   responds
void Raft::On(const PeerUnenrolled& found) {
  Peer* peer = FindPeer(found.peer);
  if (role_ == Role::kLeader && peer != nullptr) {
    peer->follower.versions = found.versions;
  }
}

// The newest version that all members support, including learners. The leader
// learns a member's version from a response in this term, over a connection
// whose hello stated the version, or from PeerUnenrolled.
Version Raft::VersionOfAll() const {
  Version all = std::min(config_.versions.understands, config_.versions.allows);
  for (const Peer& peer : peers_) {
    all = std::min(all, peer.follower.versions.allows);
  }
  return all;
}

std::vector<VersionHeld> Raft::version_held() const {
  std::vector<VersionHeld> held;
  if (role_ != Role::kLeader || !CommittedInTerm()) return held;
  const Version newest = config_.versions.understands;
  if (needs() >= newest) return held;
  if (config_.versions.allows < newest) {
    held.push_back({config_.self, config_.versions});
  }
  for (const Peer& peer : peers_) {
    if (peer.follower.versions.allows < newest) {
      held.push_back({peer.id, peer.follower.versions});
    }
  }
  return held;
}

void Raft::RaiseVersion() {
  if (role_ != Role::kLeader || !CommittedInTerm() || transferring()) return;
  const Version version = VersionOfAll();
  if (version <= needs()) return;
  EmitProbe(ProbeId::kVersionRaised);
  AppendOwn(EntryKind::kVersion, Bytes(EncodeVersion(version)));
}

}  // namespace raregistry::raft
