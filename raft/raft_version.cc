// The cluster version (base/version.h): what the log needs, and when a leader
// lets it rise.
#include <algorithm>
#include <variant>

#include "raft/raft.h"

namespace raregistry::raft {

// A member whose log needs more than `from` understands counts none of its
// answers, and asks it nothing (the host withholds that: Withheld). Otherwise:
//   n1 appends the version; n2 and n3 go back to the older release
//   they answer n1's heartbeats, and never follow: n1 leads for ever, and
//   commits nothing
// Its own questions are answered, so that the others can elect one of them:
// then the entry that they do not know is overwritten.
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

// The newest that every member, learners too, follows, as it has told this
// leader: by an answer in this term, over a connection whose hello said so, or
// by PeerUnenrolled.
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
