// The machine and the program of each session, and how responses get them.
#include <cstddef>
#include <string>
#include <utility>
#include <variant>

#include "raft/base/limits.h"
#include "registry/protocol/rules.h"
#include "registry/state/state_entries.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {
namespace {

static_assert(kIdentifiedBytesMax + kHostsBytesMax + (16 << 10) <=
              raft::kFrameBytesMax);

// With the allocations of the identity and of its two texts.
uint64_t MemoryOf(const ProgramIdentity& identity) {
  return identity.bytes() + sizeof(ProgramIdentity);
}

size_t ResponseBytesAt(const ReadReply& reply, size_t i) {
  const auto* text = std::get_if<std::string>(&reply.registrations[i].value);
  return kRegistrationBytes + (text != nullptr ? text->size() : 8) +
         (reply.keys.empty() ? 0 : reply.keys[i].size());
}

void EndPageAt(size_t size, ReadReply* reply) {
  reply->registrations.resize(size);
  if (!reply->keys.empty()) reply->keys.resize(size);
  reply->more = true;
}

}  // namespace

void StateMachine::SetIdentity(Session* session, ProgramIdentity identity) {
  if (identity.empty()) return;
  identity_bytes_ += MemoryOf(identity);
  session->set_identity(std::move(identity));
}

void StateMachine::RemoveIdentity(SessionId id, const Session& session) {
  if (session.identity() == nullptr) return;
  digest_ -= IdentityDigest(id, session);
  identity_bytes_ -= MemoryOf(*session.identity());
  if (telling_ && session.has_registered()) {
    ended_identities_.push_back({id, applied_, *session.identity()});
  }
}

const ProgramIdentity* StateMachine::FindIdentity(SessionId session) const {
  const auto found = sessions_.find(session);
  return found == sessions_.end() ? nullptr : found->second.identity();
}

void StateMachine::Identify(Revision by, const ReadOperation& operation,
                            ReadReply* reply) const {
  if (!has_identities()) return;
  for (const SessionInfo& info : reply->sessions) {
    // Another client may read only the lease of a session of `anonymous`.
    const ProgramIdentity* const identity = FindIdentity(info.session);
    if (identity != nullptr &&
        (Owns(by, info.session) ||
         WhyDenied(by, Permission::Cluster().need()).empty())) {
      reply->identities.push_back({info.session, *identity});
    }
  }
  // A lookup has no next page, so all its registrations must stay.
  const bool paged = !std::holds_alternative<Lookup>(operation);
  const size_t count = reply->registrations.size();
  size_t bytes = 0;
  for (size_t i = 0; !paged && i < count; ++i) {
    bytes += ResponseBytesAt(*reply, i);
  }
  for (size_t i = 0; i < count; ++i) {
    const SessionId session = reply->registrations[i].pid.session;
    const ProgramIdentity* const identity =
        IdentityOf(reply->identities, session).empty() ? FindIdentity(session)
                                                       : nullptr;
    if (paged) bytes += ResponseBytesAt(*reply, i);
    if (identity != nullptr) bytes += identity->bytes();
    if (bytes > kIdentifiedBytesMax) {
      if (paged) EndPageAt(i, reply);
      return;
    }
    if (identity != nullptr) {
      AddIdentity(session, *identity, &reply->identities);
    }
  }
}

// No permission is checked: a reply has a holder only if the command was
// allowed to write the key, and `write` includes `read`.
void StateMachine::IdentifyHolder(CommandReply* reply) const {
  if (!reply->current.has_value()) return;
  const SessionId holder = reply->current->pid.session;
  // The command has written this registration, so it is no obstacle.
  if (reply->error == Error::kOk &&
      reply->current->modified == reply->revision) {
    return;
  }
  if (const ProgramIdentity* const identity = FindIdentity(holder)) {
    reply->identities.push_back({holder, *identity});
  }
}

}  // namespace raregistry::registry
