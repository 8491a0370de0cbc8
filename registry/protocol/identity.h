// The identity of a session: the machine and the program that opened it. The
// client declares both, and nobody verifies them. They never change.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_IDENTITY_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_IDENTITY_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/fields.h"
#include "raft/base/version.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

// FORMAT: the limit of each of the two fields.
inline constexpr size_t kIdentityFieldBytesMax = 128;
// The registrations and identities of one response together, each counted as
// kRegistrationBytes plus its texts.
inline constexpr size_t kIdentifiedBytesMax = kLookupBytesMax + (96 << 10);

struct ProgramIdentity {
  // A command that opens a session carries the fields at every cluster version.
  // Below this one, all nodes ignore them: older releases do not decode them,
  // and StateMachine::Apply removes them before it validates the command.
  static constexpr raft::Version kSince{4};

  std::string machine;
  std::string program;

  bool empty() const { return machine.empty() && program.empty(); }
  // An upper bound of its size in a response.
  size_t bytes() const {
    return kRegistrationBytes + machine.size() + program.size();
  }
  bool operator==(const ProgramIdentity&) const = default;
  RAREGISTRY_FIELDS(machine, program)
};

inline const ProgramIdentity kNoIdentity;

// Returns "program@machine", or the one field that is set.
std::string DisplayName(const ProgramIdentity& identity);
// The name of the clients through which a node serves HTTP requests.
inline constexpr std::string_view kHttpFrontEndName = "HTTP front end";

struct SessionIdentity {
  SessionId session;
  ProgramIdentity identity;
  bool operator==(const SessionIdentity&) const = default;
  RAREGISTRY_FIELDS(session, identity)
};

// Sorted by session, each session once. A session without an identity is
// absent.
using SessionIdentities = std::vector<SessionIdentity>;

// Returns an empty identity if the session is absent.
const ProgramIdentity& IdentityOf(const SessionIdentities& all,
                                  SessionId session);
// Does nothing if the identity is empty or the session is present.
void AddIdentity(SessionId session, const ProgramIdentity& identity,
                 SessionIdentities* all);
void AddIdentities(const SessionIdentities& more, SessionIdentities* all);

// The longest prefix of at most `bytes_max` that splits no UTF-8 character.
std::string_view TruncatedAtCharacter(std::string_view text, size_t bytes_max);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_IDENTITY_H_
