// HttpClients holds the cluster clients through which the HTTP front sends
// requests to members, one client for each secret that HTTP callers present.
// Members therefore authorize a request as if it came directly from the caller,
// and the front needs no permissions of its own.
#ifndef RAREGISTRY_NET_HTTP_CLIENTS_H_
#define RAREGISTRY_NET_HTTP_CLIENTS_H_

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/caller.h"
#include "net/client.h"
#include "net/http/dial_pacer.h"
#include "net/http/secret_checks.h"
#include "net/runtime/event_loop.h"
#include "raft/base/types.h"
#include "registry/client/client.h"

namespace raregistry::net {

inline constexpr std::string_view kNoRoomForSecret =
    "too many secrets that this node cannot verify are in use";

class HttpClients {
 public:
  // `loop` and `secrets` outlive this.
  HttpClients(EventLoop* loop, registry::ClientOptions options,
              std::shared_ptr<Gate> gate, const std::string& directory,
              const SecretChecks* secrets);

  // Like AsyncClient::Start. `secret` is empty for a caller without a secret.
  // `in_session` means that the call needs a session.
  void Start(const std::string& secret, bool in_session,
             registry::CallBody body, AsyncClient::Done done,
             raft::Duration timeout);
  // A message to a server or an actor: see Caller::Call.
  struct Message {
    std::string secret;
    CallTarget target;
    std::string text;
    raft::Duration timeout;
    Caller::Done done;
  };
  void Send(Message message) { messages_.push_back(std::move(message)); }
  // Counts a call that the front has denied, for `registryctl top`.
  void CountDenial(const std::string& secret, CallTarget target);
  // See Caller::Subscribe.
  void SetSubscriber(Caller::Each each) { each_ = std::move(each); }
  void Subscribe(std::string secret, registry::Subscribe subscribe);
  void Unsubscribe(const std::string& secret, registry::SubscriptionId id);

  // The next Sweep closes all clients, so that their unfinished calls fail
  // instead of reaching another cluster.
  void ForgetCluster() { cluster_changed_ = true; }

  // `gate` is for members. The certificates in `directory` are for servers.
  void SetTls(std::shared_ptr<Gate> gate, const std::string& directory);

  // Returns an estimate of the clients' memory without their calls. Above
  // `wanted`, idle clients are closed sooner.
  uint64_t LimitMemory(uint64_t wanted);

  // Opens and closes clients. Call it between event-loop iterations.
  void Sweep();
  // The latest time for the next Sweep.
  raft::Time NextDeadline() const {
    return waiting_.empty() ? raft::Time::Never() : pacer_.due();
  }

 private:
  // The client and other state that belong to one secret.
  struct Entry {
    uint64_t number = 0;  // identifies it to `pacer_`
    std::string sha256;   // empty: no secret
    std::unique_ptr<AsyncClient> client;
    std::unique_ptr<Caller> caller;  // from the first message on
    bool has_session = false;
    std::array<bool, kLinksOfClient> link_used = {};  // by LinkFor
    raft::Time last_used;

    bool busy() const {
      return client->unfinished() > 0 ||
             (caller != nullptr && caller->unfinished() > 0);
    }
  };
  struct Waiting {
    std::string secret;
    bool in_session = false;
    registry::CallBody body;
    AsyncClient::Done done;
    raft::Duration timeout;
    raft::Time waits_until = {};
    bool verified = false;
  };

  bool IsVerified(const std::string& sha256) const;
  bool Evict(bool adds_unverified);
  Entry* FindOrAdd(const std::string& secret);
  bool HasLinkFor(const Waiting& call) const;
  void Ask(Entry* entry, Waiting call);
  bool MayDial() const;
  void StartWaitingCalls();
  void CloseAll();
  void Refuse(AsyncClient::Done done, std::string_view why);
  // Returns null if there is no room.
  Caller* CallerOf(const std::string& secret);
  void SendNow(Message message);
  void SubscribeNow(const std::string& secret, registry::Subscribe subscribe);

  EventLoop* const loop_;
  const registry::ClientOptions options_;
  const SecretChecks* const secrets_;
  std::shared_ptr<Gate> gate_;
  std::string folder_;
  std::shared_ptr<Gate> to_programs_;
  DialPacer pacer_;
  uint64_t last_entry_ = 0;
  std::map<std::string, Entry> entries_;  // by secret
  std::vector<Waiting> waiting_;          // for a client or a link
  std::vector<Message> messages_;         // for the end of the turn
  // Also for the end of the turn, with their secrets.
  std::map<registry::SubscriptionId,
           std::pair<std::string, registry::Subscribe>>
      subscriptions_;
  Caller::Each each_;
  raft::Time evict_at_;
  bool short_of_memory_ = false;
  bool cluster_changed_ = false;
  std::vector<Entry> closing_;  // until their calls have failed
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_CLIENTS_H_
