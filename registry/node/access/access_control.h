// AccessControl knows who is behind each connection. It signs commands, whose
// permissions the state machine checks, and authorizes the requests that do not
// enter the Raft log. It also collects the events for the audit log.
#ifndef RAREGISTRY_REGISTRY_NODE_ACCESS_ACCESS_CONTROL_H_
#define RAREGISTRY_REGISTRY_NODE_ACCESS_ACCESS_CONTROL_H_

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "raft/raft.h"
#include "registry/node/access/audit.h"
#include "registry/protocol/protocol.h"
#include "registry/protocol/transport.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

class AccessControl {
 public:
  // What a node knows about permissions; valid for one call.
  struct View {
    const raft::Raft& raft;
    const StateMachine& state;
    Revision accounts_seen;  // see pending_permissions.h
  };

  void SetCaller(ConnectionId connection, const Caller& caller);
  void Drop(ConnectionId connection);
  // A caller is a client that has presented credentials, valid or not.
  bool has_callers() const { return !callers_.empty(); }
  bool IsCaller(ConnectionId connection) const;

  // 0: the client is `anonymous`. nullopt: its credentials match no account.
  std::optional<Revision> SignatureOf(const StateMachine& state,
                                      ConnectionId connection) const;
  std::string AccountOf(const StateMachine& state,
                        ConnectionId connection) const;
  // Adds the signature to a command, or returns false and sets `failure`.
  // `leading` means that the leader has applied an entry of its own term.
  bool Sign(const StateMachine& state, ConnectionId connection, bool leading,
            Command* command, raft::Bytes* payload, Failure* failure) const;
  bool MayRenew(const StateMachine& state, ConnectionId connection,
                SessionId session) const;
  // Reads with the client's permissions.
  ReadReply Read(const StateMachine& state, ConnectionId connection,
                 const ReadOperation& operation, bool identities,
                 size_t page_bytes) const;
  // Whether the operation reads one name, which the client may not call.
  bool DeniesCall(const StateMachine& state, ConnectionId connection,
                  const ReadOperation& operation) const;
  // Why the request is refused; kOk if it is allowed.
  Failure Refusal(const View& view, ConnectionId connection,
                  const Need& need) const;
  Failure Refusal(const View& view, ConnectionId connection,
                  const ReadOperation& operation) const;

  // Sets the administrator's secret from the node's configuration.
  void SetAdminSecret(const std::string& secret_sha256);
  // What the leader must propose if the state lacks that secret. It is returned
  // once per term; the next leader proposes it again if the entry is lost.
  std::optional<TakeAdminSecret> TakeProposal(const StateMachine& state,
                                              raft::Term term);

  void Audit(const StateMachine& state, ConnectionId connection, Audited what);
  // The event to record when the command is applied to `state`, if any.
  static std::optional<Audited> ToAudit(const StateMachine& state,
                                        const Command& command);
  std::vector<Audited> TakeAudited();

  template <typename F>
  void EachField(F& f) {
    f(callers_, admin_secret_, admin_secret_proposed_);
  }

 private:
  std::map<ConnectionId, Caller> callers_;
  std::string admin_secret_;          // SHA-256; empty: none
  raft::Term admin_secret_proposed_;  // in this term
  std::vector<Audited> audited_;      // see kAuditedMax
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_ACCESS_ACCESS_CONTROL_H_
