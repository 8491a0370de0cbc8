// Caller sends messages to servers and actors, which it finds by name. It runs
// the client library's state machine (registry/program) on its owner's event
// loop, and has no thread of its own. It reads neither a secret nor TLS
// settings from the environment.
#ifndef RAREGISTRY_NET_CALLER_H_
#define RAREGISTRY_NET_CALLER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "net/runtime/event_loop.h"
#include "net/runtime/tcp_transport.h"
#include "raft/base/types.h"
#include "registry/program/program_link.h"

namespace raregistry::net {

class TlsGate;

// Returns the gate (Gates::programs) with which a node relays the calls of HTTP
// clients, using the certificates in `directory`. Null if `directory` is empty.
std::shared_ptr<Gate> GateForRelayedCalls(const std::string& directory);

// If `done` reports an unreachable server, appends the last TLS failure of
// `gate` at that address. `gate` may be null. Returns whether it did.
bool AddTlsFailure(const TlsGate* gate, registry::MessageDone* done);

// A server, or with `method` the actor `key` of the type `registry`.
struct CallTarget {
  std::string registry;
  std::string key;
  std::optional<std::string> method;
  std::optional<registry::RelayedCall> relayed = std::nullopt;
  std::optional<uint64_t> host_crashes_max = std::nullopt;
  bool denied = false;  // see registry::StartMessage
};

// The first actor call without `relayed` opens a session for the receipts.
// The session ends with Close, with its connection, or when its lease expires.
//
// Use a Caller only on the loop's thread. Create and destroy it between
// iterations of the loop.
class Caller {
 public:
  // The errors are those of registry::Calls, and kPermissionDenied. Any other
  // refusal of the name or the message is kInvalid. Actor calls have the errors
  // that registry/actors/actors_io.h lists.
  using Done = std::function<void(const registry::MessageDone&)>;

  // `loop` outlives this. `gates.dialled` is for members, and `gates.programs`
  // for servers. Only members get the secret.
  Caller(EventLoop* loop, registry::ClientOptions options, const Gates& gates,
         std::function<std::string()> secret);

  // `done` is called once, inside a later turn, unless this is destroyed first.
  void Call(CallTarget target, std::string message, raft::Duration timeout,
            Done done);
  // `each` gets the results of all subscriptions, inside later turns. It may
  // name subscriptions that have just been canceled.
  using Each = std::function<void(const registry::SubscriptionChanged&)>;
  void SetSubscriber(Each each) { each_ = std::move(each); }
  void Subscribe(registry::Subscribe subscribe);
  void Unsubscribe(registry::SubscriptionId id);
  void SetGates(const Gates& gates) {
    programs_ = gates.programs;
    transport_.SetGates(gates);
  }
  size_t unfinished() const { return calls_.size() + subscriptions_.size(); }

  // Ends the session. closed() becomes true within `timeout`.
  void Close(raft::Duration timeout);
  bool closed() const { return link_.program().ended(); }

 private:
  class Turns : public TurnAdapter<registry::ProgramLink> {
   public:
    explicit Turns(Caller* caller)
        : TurnAdapter(&caller->link_), caller_(caller) {}
    void OnTime(raft::Time now) override;

   private:
    Caller* const caller_;
  };

  struct OpenCall {
    Done done;
    bool to_actor = false;
  };

  void OnEffect(registry::ProgramEffect effect);

  std::shared_ptr<Gate> programs_;
  TcpTransport transport_;
  registry::ProgramLink link_;
  Turns turns_;
  registry::MessageId last_message_;
  // These start in the next turn, when the machine knows the time.
  std::vector<registry::ProgramEvent> queued_;
  std::map<registry::MessageId, OpenCall> calls_;
  Each each_;
  std::set<registry::SubscriptionId> subscriptions_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_CALLER_H_
