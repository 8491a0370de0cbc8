// Defines servers, which are the request handlers that Start and Standby run
// under a name. Include <raregistry/client.h> instead of this file.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_SERVER_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_SERVER_H_

#include <raregistry/values.h>

#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace raregistry {
inline namespace v1 {

// These types are defined inside the library.
namespace internal {
struct Held;
struct LaterReply;
struct Registry;
struct ServerPlan;
}  // namespace internal

// A request to a server. The request and the reply can each have up to
// 1,000,000 bytes.
struct Message {
  std::string text = {};
  // The fencing token of the name under which the server runs.
  uint64_t token = 0;
  // The subject alternative names (DNS names, URIs and IP addresses) in the
  // caller's verified certificate. Empty if the caller has none, or if the call
  // may have been relayed from HTTP. See Options::mutual_tls.
  std::vector<std::string> caller_names = {};
};
using Server = std::function<std::string(Message)>;

// Lets a server reply to a message later, while it continues with the next
// message. A Reply may be copied and may be called on any thread. Only the
// first call has an effect. If the last copy is destroyed without having been
// called, the caller immediately gets kOutcomeUnknown.
class Reply {
 public:
  void operator()(std::string_view text) const;
  // Rejects the message instead of replying. Use it only if the message has had
  // no effect. The caller gets kUnavailable with this reason, and may try again
  // later.
  void Refuse(std::string_view why) const;

 private:
  friend class AnyServer;
  explicit Reply(std::shared_ptr<internal::LaterReply> reply)
      : reply_(std::move(reply)) {}

  std::shared_ptr<internal::LaterReply> reply_;
};

struct ServerSpec;

// The argument of Start and Standby. It accepts a Server, a function
// void(Message, Reply), or a ServerSpec.
class AnyServer {
 public:
  AnyServer() = default;
  template <typename F>
  requires(!std::same_as<std::remove_cvref_t<F>, AnyServer> &&
           (std::constructible_from<Server, F> ||
            std::constructible_from<std::function<void(Message, Reply)>, F>))
      AnyServer(F&& function);
  AnyServer(ServerSpec spec);

 private:
  friend class UniqueRegistry;
  friend class DuplicateRegistry;
  using Later = std::function<void(Message, Reply)>;
  static void RunLater(void* copy, std::string_view text, uint64_t token,
                       internal::LaterReply* reply);
  std::shared_ptr<internal::Held> Start(internal::Registry* registry,
                                        std::string_view key, bool waits) &&;
  static internal::ServerPlan* PlanOf(ServerSpec spec);

  // At most one of these is set.
  Server server_;
  Later later_;
  std::shared_ptr<const ServerSpec> spec_;
};

namespace internal {
template <typename S>
concept ReturnsReply = std::is_invocable_r_v<std::string, S&, Message>;
template <typename F>
concept MakesServer = ReturnsReply<std::invoke_result_t<F&>> ||
                      std::invocable < std::invoke_result_t<F&>
&, Message, Reply > ;
}  // namespace internal

// A function without parameters that returns a server by value. The server may
// take a Message, or a Message and a Reply, and need not be copyable or
// movable. If the function itself cannot be copied, all copies of this object
// share it.
class ServerFactory {
 public:
  ServerFactory() = default;
  template <internal::MakesServer F>
  ServerFactory(F factory);

 private:
  friend class AnyServer;

  // At most one of these is set.
  std::function<Server()> make_;
  std::function<std::function<void(Message, Reply)>()> make_later_;
};

enum class StopReason {
  // The Held was destroyed or assigned to.
  kReleased,
  // The Client is being destroyed.
  kClientClosed,
  // After kLeaseExpired and kSessionEnded, a new instance starts if the program
  // gets the name again.
  // The cluster was unreachable until the lease expired by this machine's
  // clock.
  kLeaseExpired,
  // An operator closed the session, or the cluster did so after Options::grace.
  kSessionEnded,
  // An operator removed the name, or the cluster refused a Held::Update.
  kTakenAway,
  // on_start threw an exception.
  kStartFailed,

  // Actors (actors.h) stop only for the following reasons, and servers never
  // do.
  // The actor had no calls for HostOptions::idle.
  kIdle,
  // The actor moves to another host.
  kRebalance,
  // Its ActorHost is draining, or the Client is being destroyed.
  kShutdown,
  // The activation lost its name or could not commit. Another activation may
  // already be running.
  kLost,
};

struct ServerStart {
  std::string key = {};
  uint64_t token = 0;
};

struct ServerStop {
  std::string key = {};
  // The same fencing token as in the ServerStart of this instance.
  uint64_t token = 0;
  StopReason reason = StopReason::kReleased;
  // If true, another program may already run a server under this name, so write
  // nothing that the fencing token does not protect. If false, the name is
  // still held as far as this program knows, and is released only after the
  // server has been destroyed. The lease can still expire during a slow stop.
  bool successor_may_run = false;
};

// Describes a server that has a value, a factory or callbacks:
//
//   users.Start("ann", raregistry::ServerSpec{
//       .factory = [] { return Account(); },
//       .value = "v1",
//       .on_stop = [](const raregistry::ServerStop& stop) { ... }});
//
// With a factory or a callback, an instance is created as soon as the name is
// held, and is stopped as soon as the lease expires. The steps of an instance
// run in this order and never overlap: factory, on_start, messages, on_stop,
// destructor. Each on_start is followed by exactly one on_stop. All steps run
// on the library's threads and may call the library. Start does not wait for
// them.
//
// If the factory or on_start throws, the name is released permanently, so that
// a standby can take over. Held::error() and Options::report then give the
// reason, with kInvalid. An exception from on_stop is reported and has no other
// effect.
struct ServerSpec {
  // Set either `factory` or `server`, but not both. Each instance is a result
  // of `factory` or a copy of `server`.
  ServerFactory factory = {};
  AnyServer server = {};
  // The value of the name. Held::Update changes it.
  Value value = {};
  std::function<void(const ServerStart&)> on_start = {};
  std::function<void(const ServerStop&)> on_stop = {};
};

}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_SERVER_H_
