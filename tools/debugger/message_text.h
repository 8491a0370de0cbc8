// Formats the messages of members and clients as readable text.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_MESSAGE_TEXT_H_
#define RAREGISTRY_TOOLS_DEBUGGER_MESSAGE_TEXT_H_

#include <string>
#include <string_view>

#include "raft/io/message.h"
#include "registry/protocol/command.h"
#include "registry/protocol/protocol.h"
#include "tools/debugger/turn.h"

namespace raregistry::tools {

// Texts of users are escaped, so that they stay text on a terminal.
std::string Name(std::string_view registry, std::string_view key);  // "r/k"
std::string Words(const registry::Value& value);
std::string Words(const registry::Pid& pid);  // "17:0"
std::string Words(const registry::ActorMessage& message);
std::string Words(const registry::ReadOperation& operation);
std::string Words(const registry::ClientResponse& response);
// `founding` is the first part of a call ID, which reads "?" if it is unknown.
std::string Words(const registry::Operation& operation,
                  raft::FoundingId founding = {});
std::string Words(const registry::ClientRequest& request,
                  raft::FoundingId founding);
std::string Words(const raft::Message& message, raft::FoundingId founding);
// "30, no-op of the new leader".
std::string Words(const raft::Entry& entry, raft::FoundingId founding);
// Why the save was refused, and which calls that concerns.
std::string RefusalWords(const registry::SaveRecord& save,
                         const registry::CommandReply& reply,
                         raft::FoundingId founding);
// "17:0 (billing on host-a)", or "17:0" if the session has no identity.
std::string HolderWords(const NameChange& name);
// "session 17 (billing on host-a)", or "session 17".
std::string SessionWords(registry::SessionId session,
                         const registry::ProgramIdentity& identity);

// Whether a host has released the name of one of its actors.
bool IsDeactivation(const registry::RegistrationChange& change);

// The name that an operation is about, as REGISTRY/KEY; empty: about none.
std::string NameOf(const registry::Operation& operation);
std::string NameOf(const registry::ReadOperation& operation);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_MESSAGE_TEXT_H_
