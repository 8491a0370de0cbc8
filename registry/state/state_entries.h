// The entries that the replicated state is a set of, as they enter its digest.
#ifndef RAREGISTRY_REGISTRY_STATE_STATE_ENTRIES_H_
#define RAREGISTRY_REGISTRY_STATE_STATE_ENTRIES_H_

#include <string>
#include <string_view>

#include "raft/base/version.h"
#include "registry/protocol/command.h"
#include "registry/state/accounts.h"
#include "registry/state/registry.h"
#include "registry/state/saved_state.h"
#include "registry/state/session.h"
#include "registry/state/state_digest.h"

namespace raregistry::registry {

// Release 1.0 knew of no version, and members of both compare their states.
inline StateDigest DigestOf(raft::Version version) {
  if (version == raft::kFirstVersion) return StateDigest();
  return EntryDigest(DigestDomain::kVersion, version);
}
inline StateDigest DigestOf(const Registry& registry) {
  return EntryDigest(DigestDomain::kRegistry, registry.created(),
                     registry.name(), registry.kind());
}
inline StateDigest DigestOf(const Record& record) {
  return EntryDigest(DigestDomain::kRegistration, record.registry(),
                     record.key(), record.view());
}
// A place in a queue, and a text about the registry.
inline StateDigest QueuedDigest(const Registry& registry, std::string_view key,
                                const Registration& place) {
  return EntryDigest(DigestDomain::kQueued, registry.created(), key, place);
}
inline StateDigest MetadataDigest(const Registry& registry,
                                  std::string_view key,
                                  const Registration& entry) {
  return EntryDigest(DigestDomain::kMetadata, registry.created(), key, entry);
}
inline StateDigest DigestOf(SessionId id, const Session& session) {
  return EntryDigest(DigestDomain::kSession, id, session.nonce(),
                     session.ttl());
}
inline StateDigest LowWaterDigest(SessionId id, Sequence mark) {
  return EntryDigest(DigestDomain::kLowWater, id, mark);
}
// Nothing for a session that is not silent, so that it enters the digest with
// the first mark, which is of version 2.
inline StateDigest SilenceDigest(SessionId id, uint32_t silent) {
  if (silent == 0) return StateDigest();
  return EntryDigest(DigestDomain::kSilence, id, silent);
}
// Nothing for one that no connection ever held, as above.
inline StateDigest HeldDigest(SessionId id, Revision since) {
  if (since == Revision(0)) return StateDigest();
  return EntryDigest(DigestDomain::kHeld, id, since);
}
// One share for each listed process and one for the floor, so that a release
// changes three shares at most. A session that released nothing has none.
inline StateDigest ReleasedDigest(SessionId id, uint64_t process) {
  return EntryDigest(DigestDomain::kReleased, id, process);
}
inline StateDigest ReleasedFloorDigest(SessionId id, uint64_t floor) {
  if (floor == 0) return StateDigest();
  return EntryDigest(DigestDomain::kReleasedFloor, id, floor);
}
inline StateDigest DigestOf(SessionId id, const ReleasedProcesses& released) {
  StateDigest sum = ReleasedFloorDigest(id, released.floor);
  for (const uint64_t process : released.above) {
    sum += ReleasedDigest(id, process);
  }
  return sum;
}
// Nothing for one without an address, as above.
inline StateDigest HostDigest(SessionId id, std::string_view address) {
  if (address.empty()) return StateDigest();
  return EntryDigest(DigestDomain::kHost, id, address);
}
// Nothing for one without an identity, as above.
inline StateDigest IdentityDigest(SessionId id, const Session& session) {
  if (session.identity() == nullptr) return StateDigest();
  return EntryDigest(DigestDomain::kIdentity, id, *session.identity());
}
// Nothing for `anonymous` as long as it may do all, nor for its sessions, as
// above.
inline StateDigest DigestOf(AccountId id, const Account& account) {
  if (id == AccountId() && account.MayAll()) return StateDigest();
  return EntryDigest(DigestDomain::kAccount, id, account);
}
inline StateDigest OwnerDigest(SessionId id, AccountId owner) {
  if (owner == AccountId()) return StateDigest();
  return EntryDigest(DigestDomain::kOwner, id, owner);
}
inline StateDigest TakenDigest(const std::string& sha256) {
  return EntryDigest(DigestDomain::kTakenSecret, sha256);
}
inline StateDigest DigestOf(SessionId id, Sequence sequence,
                            const CommandReply& reply) {
  return EntryDigest(DigestDomain::kReply, id, sequence, reply);
}
// For a patched record, this trusts its `word_sum`.
inline StateDigest DigestOf(const RecordKey& place,
                            const StoredRecord& record) {
  const auto& [registry, key] = place;
  if (record.patched) {
    return EntryDigest(DigestDomain::kPatchedRecord, registry, key,
                       record.value.size(), record.word_sum, record.modified);
  }
  return EntryDigest(DigestDomain::kStoredRecord, registry, key, record.value,
                     record.modified);
}
inline StateDigest DigestOf(const ReceiptKey& key, const Receipt& receipt) {
  const auto& [session, registry, slot] = key;
  return EntryDigest(DigestDomain::kReceipt, session, registry, slot,
                     receipt.sequence, receipt.failed, receipt.response,
                     receipt.modified);
}
inline StateDigest DigestOf(Revision type, std::string_view key,
                            const ActorMessage& message) {
  return EntryDigest(DigestDomain::kMessage, type, key, message);
}
inline StateDigest DigestOf(Revision type, const Interruption& last) {
  return EntryDigest(DigestDomain::kInterruption, type, last.session, last.time,
                     last.cautious);
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_STATE_ENTRIES_H_
