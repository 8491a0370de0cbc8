// The C++ client library of RaRegistry. A program can hold a name in a cluster,
// so that other programs can look the name up:
//
//   raregistry::Client cluster;
//   auto services = cluster.Unique("services");
//   auto me = services.Hold("orders", "10.0.0.5:8080");  // while `me` exists
//   if (!me) std::cerr << me.error() << '\n';
//
// A program can also run a server, which is a request handler under a name. One
// instance runs in the cluster, and any program can call it:
//
//   auto users = cluster.Unique("users");
//   auto ann = users.Start("ann", [](raregistry::Message message) {
//     return "you said " + message.text;
//   });
//   auto reply = users.Call("ann", "hello");  // from any program
//
// When a program is killed, the cluster releases its names:
// - A name from Hold is released immediately, so that a restarted service can
//   register it again.
// - A name from Lock, Start or Standby is released when the lease expires, or
//   after Options::grace, because a message or a job of the killed program may
//   still have an effect.
//
// A program that exits normally and destroys its Client releases all its names
// immediately. Ctrl-C and SIGTERM kill a program unless it waits for them:
//
//   raregistry::StopSignals stop;  // first in main, before the Client
//   ...
//   stop.Wait();  // then return from main
//
// Any number of threads may use these objects concurrently, except while an
// object is being moved, assigned or destroyed. No function throws, except that
// UniqueRegistry::Update passes on an exception from its callback. A function
// that sends a request to the cluster waits for the response for up to
// Options::timeout.
//
// All other callbacks run on the library's threads. The calls to one callback
// are made in order and never overlap, and a slow callback delays only its own
// calls. A callback may call anything in this library except ~Client. Callbacks
// can run until ~Client returns, so declare the variables that they refer to
// before the Client, or capture the variables by value, as in
// `[balance = 0](raregistry::Message message) mutable { ... }`.
//
// An object whose callbacks use `this` calls CancelAndWait on its Held, View,
// MonitorHandle, Subscription or ActorHost first in its destructor. After the
// result true, no callback of that handle is running or will run. If the call
// would wait for itself, directly or through a cycle of such calls, it only
// cancels and returns false. The caller must hold no mutex that the callbacks
// take.
//
// Include only this header. values.h defines Value, Registration, Error and
// Result, and server.h defines the arguments of Start and Standby.
// For actors and records, include <raregistry/actors.h> instead.
// docs/concepts.md explains sessions, leases and fencing tokens.
//
// Later versions may add members at the end of structs and values at the end of
// enums. Therefore initialize members by name, and give each switch a default.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_CLIENT_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_CLIENT_H_

#include <raregistry/member.h>
#include <raregistry/server.h>
#include <raregistry/stop_signals.h>
#include <raregistry/values.h>

#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <iosfwd>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

namespace raregistry {
// The version in the namespace increases with every change of the binary
// layout, so that old and new object files cannot be linked together.
inline namespace v1 {

// These types are defined inside the library.
namespace internal {
struct AsyncStart;
struct Client;
struct Held;
struct Registry;
struct View;
}  // namespace internal

// Holds a name for as long as this object exists. Each Held is a separate
// holder, so a second Held for the same unique name is refused even in the same
// program.
class [[nodiscard]] Held {
 public:
  // Holds no name. `x = {}` releases the name that x holds; do that before you
  // hold the same name again.
  Held() noexcept = default;
  // After a move, the source holds no name.
  Held(Held&&) noexcept = default;
  Held& operator=(Held&&) noexcept = default;
  // Releases the name without waiting. The next call of this client already
  // sees the name as released.
  ~Held() = default;

  // Returns whether the name is held now, judged by this machine's clock. The
  // result becomes false before the lease lets another program get the name.
  // It becomes false later than that if an operator removes the name, the whole
  // machine is paused, or a proxy closes the connection although
  // `name_release` is `early` (see Hold and Options::grace). A program can be
  // paused right after this check, so an action that must not happen twice has
  // to be protected by the fencing token.
  explicit operator bool() const&;
  // Deleted, because `if (!services.Hold("a"))` would release the name
  // immediately.
  explicit operator bool() const&& = delete;
  // The code is kOk while the name is held, and kWaiting while the library is
  // trying to register it. Any other code means that the name is lost
  // permanently, and that the library releases whatever is still registered.
  Error error() const&;
  // Deleted, because a temporary Held would release the name immediately.
  Error error() const&& = delete;
  // Calls `then` once, with kOk as soon as the name is held, or with the reason
  // when it is lost permanently. If this object is destroyed first, `then` gets
  // kUnavailable.
  void WaitThen(std::function<void(Error)> then) const&;
  void WaitThen(std::function<void(Error)> then) const&& = delete;
  // Calls `then` once, with the reason, when this object turns from true to
  // false, or immediately if it has done so and is still false. That needs no
  // cluster, and precedes the next holder, with the exceptions of operator
  // bool. `then` is also called if the name can never be acquired, if this
  // program releases it, and when ~Client begins. The code is never kOk or
  // kWaiting; error() says whether the library registers the name again.
  //
  // A lock whose loss has been announced in this way never becomes true again.
  // If its session survives, the library releases the lock an eighth of a lease
  // later, which leaves the program time to stop its work.
  void LostThen(std::function<void(Error)> then) const&;
  void LostThen(std::function<void(Error)> then) const&& = delete;
  // Returns a token that is stopped when LostThen would call its function, with
  // the same effect on a lock. A std::stop_callback runs as that function does.
  // A stopped token stays stopped, so get another once the name is held again.
  std::stop_token stop_token() const&;
  std::stop_token stop_token() const&& = delete;
  // Returns the fencing token of the latest registration, or 0 before the first
  // registration.
  uint64_t token() const;
  // Changes the value of the name without waiting. If several updates follow
  // each other quickly, readers may see only the last value.
  void Update(Value value);
  // Changes the value and waits until the change is committed. The value is
  // written after earlier updates and before later updates from any thread, and
  // no other update replaces it before it is written. While error() is
  // kWaiting, the call also waits for the name. The errors are:
  // - kInvalid: The value is too large, and nothing has changed.
  // - kOutcomeUnknown: The timeout expired, and the value is now treated as if
  //   it had been passed to Update. The code also means that the name was lost
  //   while the value was being written.
  // - The code of error(): The name is lost. A missing permission also causes
  //   the loss of the name.
  [[nodiscard]] Error UpdateAndWait(Value value, Timeout timeout = {});
  // Releases the name as the destructor does. Then waits for each pending
  // `then` and until the server has stopped and been destroyed, but not for the
  // cluster. error() becomes kNotFound. The top of this file gives the rules.
  bool CancelAndWait();

 private:
  friend class UniqueRegistry;
  friend class DuplicateRegistry;
  friend class Records;
  friend struct internal::AsyncStart;
  explicit Held(std::shared_ptr<internal::Held> held) noexcept
      : held_(std::move(held)) {}

  std::shared_ptr<internal::Held> held_;
};

// A local copy of the names in a registry, which the library keeps up to date.
// Copies of this object share one watch, which stops when the last copy is
// destroyed.
class [[nodiscard]] View {
 public:
  // Returns the registrations that the cluster had at one moment, oldest first.
  // It does not wait, so the result is empty until the initial list has
  // arrived. The last contents remain readable after ~Client.
  std::vector<Registration> List(std::string_view prefix = {}) const;
  // Like List, but returns only the registrations of exactly this key.
  std::vector<Registration> Lookup(std::string_view key) const;
  // Returns whether the initial list has arrived and the cluster has responded
  // within the last Options::lease. It does not wait.
  bool current() const;
  // The code is kOk if the view is current, and kWaiting if it is not current
  // and the library keeps trying. Any other code means that the watch has
  // stopped permanently, for example because a permission is missing.
  Error error() const;
  // Waits for a change that no earlier Next has reported, or until current()
  // changes. The first call waits for the initial list. Returns false if no
  // more changes will arrive; error() gives the reason.
  bool Next();
  // Like Next, but also returns true when `timeout` expires.
  bool NextWithin(std::chrono::milliseconds timeout);
  // Stops the watch for all copies, and waits for a running callback, which the
  // destructor does not. The contents remain readable, and error() becomes
  // kNotFound. The top of this file gives the rules.
  bool CancelAndWait();

 private:
  friend class UniqueRegistry;
  friend class DuplicateRegistry;
  explicit View(std::shared_ptr<internal::View> view) noexcept
      : view_(std::move(view)) {}

  std::shared_ptr<internal::View> view_;
};

// Monitors a registration for as long as this object exists.
class [[nodiscard]] MonitorHandle {
 public:
  // Monitors nothing. `x = {}` cancels the monitor of x.
  MonitorHandle() noexcept = default;
  MonitorHandle(MonitorHandle&&) noexcept = default;
  MonitorHandle& operator=(MonitorHandle&&) noexcept = default;
  // Cancels the monitor, but does not wait for a running callback.
  ~MonitorHandle() = default;

  // Cancels the monitor, and waits until its callback has been destroyed. The
  // top of this file gives the rules.
  bool CancelAndWait();

 private:
  friend class UniqueRegistry;
  explicit MonitorHandle(std::shared_ptr<internal::View> view) noexcept
      : view_(std::move(view)) {}

  std::shared_ptr<internal::View> view_;
};

// A registry in which each key has at most one holder.
class UniqueRegistry {
 public:
  // Registers the name for as long as the returned object exists. Fails if
  // another program holds the name. If the name is lost in an outage, the
  // library registers it again with the value of the last Update, unless
  // another program holds it by then.
  // The name of a killed program is released as soon as its connection closes,
  // so that a restarted service can register the name again. If the connection
  // is not closed, as after a power failure, the name is released when the
  // lease expires.
  Held Hold(std::string_view key, Value value = {}) const;
  // Acquires the name as a lock. Unlike Hold, it waits until the name is
  // available, even through outages. Programs get the lock in the order of
  // their requests. A lost lock is never acquired again automatically; see
  // Held::LostThen. The lock of a killed program is released when the lease
  // expires, or after Options::grace.
  Held Lock(std::string_view key, Value value = {}, Timeout timeout = {}) const;
  // Deleted, because 5000 would be the value, not the timeout.
  Held Lock(std::string_view key, internal::Number auto) = delete;
  // Like Hold and Lock, but these return immediately, and keep trying through
  // outages. Until then, Held::error() is kWaiting; see Held::WaitThen.
  // BeginHold fails if another program holds the name.
  Held BeginHold(std::string_view key, Value value = {}) const;
  Held BeginLock(std::string_view key, Value value = {}) const;
  // Returns the holder of the name. The lookup is linearizable: the result was
  // true at some moment during the call.
  Result<Registration> Lookup(std::string_view key) const;
  // Like Lookup, but returns immediately and calls `then` exactly once.
  void LookupThen(std::string_view key,
                  std::function<void(Result<Registration>)> then) const;
  // Like Lookup, but the response may be as old as `max_staleness`, and may
  // lack this client's own writes. A node that is cut off or has no leader can
  // still respond if it has served a read within `max_staleness`. The read is
  // necessary because only a read tells a node how recent its state is.
  Result<Registration> LookupStale(
      std::string_view key, std::chrono::milliseconds max_staleness) const;
  // Atomically replaces the value with `change(value)`, even if another program
  // holds the name, and returns the new value. `change` runs on the calling
  // thread, and runs again whenever another write came first, so it should have
  // no side effects. If it throws, nothing is written and the exception reaches
  // the caller. The update is applied once with kOk, at most once with
  // kOutcomeUnknown, and not at all with any other code.
  // The holder is not notified. Its next Held::Update overwrites the result. If
  // the holder has to register the name again, it restores its own last value.
  Result<Value> Update(std::string_view key,
                       std::function<Value(const Value&)> change,
                       Timeout timeout = {}) const;
  // Adds `difference` to the integer value of the name, even if another program
  // holds the name, and returns the sum. The sum is lost if the holder has to
  // register the name again.
  Result<int64_t> Add(std::string_view key, int64_t difference) const;
  // Waits until a program holds the name, and returns the registration. Fails
  // with kNotFound if no program holds the name before the timeout.
  Result<Registration> Wait(std::string_view key, Timeout timeout = {}) const;
  // Returns the registrations whose keys begin with `prefix`, oldest first. The
  // list shows the registry at a single moment during the call.
  Result<std::vector<Registration>> List(std::string_view prefix = {}) const;
  // Returns the number of holders of exactly this key, which is 0 or 1.
  Result<size_t> Count(std::string_view key) const;
  // Returns the number of names that begin with `prefix`. Fails with kInvalid
  // if a nonempty prefix matches more than 100,000 names.
  Result<size_t> CountAll(std::string_view prefix = {}) const;
  // Returns the keys that begin with `prefix`, in byte order. The keys are read
  // in pages of up to 1,000, and each page has its own timeout. A key that is
  // registered or released during the call may or may not be listed.
  Result<std::vector<std::string>> Keys(std::string_view prefix = {}) const;
  // Metadata is stored with the registry, separately from the names, and
  // outlives every program. A registry has room for 64 KiB of metadata.
  // Changing it requires the `admin` permission. SetMetadata creates the
  // registry if necessary.
  [[nodiscard]] Error SetMetadata(std::string_view key, Value value) const;
  // Fails with kNotFound if the key does not exist.
  Result<Value> Metadata(std::string_view key) const;
  // Succeeds even if the key does not exist.
  [[nodiscard]] Error RemoveMetadata(std::string_view key) const;
  // Returns a local copy of the names that begin with `prefix`, without
  // waiting. The registry need not exist yet.
  View Watch(std::string_view prefix = {}) const;
  // Like Watch above, but also calls `each` for every existing name and then
  // for every change, in order. After a long outage, `each` receives only the
  // differences between the old and the new state, and Options::report is told
  // that changes may be missing.
  View Watch(std::string_view prefix,
             std::function<void(const Change&)> each) const;
  // Calls `ended` once, when this registration is removed, unless the monitor
  // is canceled first. If the registration has been removed already, `ended` is
  // called immediately, and the reason may be kUnknown.
  MonitorHandle StartMonitor(const Registration& registration,
                             std::function<void(const Change&)> ended) const;
  // Like StartMonitor, but the monitor runs until `ended` is called or the
  // Client is destroyed.
  void Monitor(const Registration& registration,
               std::function<void(const Change&)> ended) const;
  // Runs one instance of `server` in the cluster. Fails if the name is taken.
  // As with Hold, the name is registered again after an outage. Each time this
  // program acquires the name, it starts a fresh copy of `server`.
  //
  // The server handles calls from any program, one at a time. If it throws,
  // only that call fails, with kOutcomeUnknown. For a message from Send, the
  // failure goes to the sender's Options::report.
  //
  // When the Held or the Client is destroyed, the running call finishes, the
  // server is destroyed, and then the name is released. Calls that have not
  // started go to the next server under this name.
  //
  // A ServerSpec adds a value, a factory, and callbacks for start and stop. A
  // server that also takes a Reply receives the next message as soon as it
  // returns, so it can have several calls in progress. A call counts as running
  // until it is answered.
  Held Start(std::string_view key, AnyServer server) const;
  // Like Start, but returns immediately and starts the server in the background
  // as soon as the name is available. Until then, Held::error() is kWaiting. If
  // another instance starts during an outage, this standby waits again. To run
  // code at the moment when you get the name, use Lock.
  Held Standby(std::string_view key, AnyServer server) const;
  // Calls the server that holds this name, wherever it runs, and returns its
  // reply. A server's call to itself is refused. Servers that call each other
  // in a cycle wait until the timeout.
  Result<std::string> Call(std::string_view key, std::string_view message,
                           Timeout timeout = {}) const;
  // Like Call, but returns immediately and passes the result to `then`. `then`
  // is called exactly once, whatever happens.
  void CallThen(std::string_view key, std::string_view message,
                std::function<void(Result<std::string>)> then) const;
  // Like CallThen, but uses `timeout` instead of Options::timeout.
  void CallThenWithin(std::chrono::milliseconds timeout, std::string_view key,
                      std::string_view message,
                      std::function<void(Result<std::string>)> then) const;
  // Sends a message without waiting for the server. kOk means only that the
  // library has accepted the message, and is returned even if nobody holds the
  // name. The messages from one thread to one server may be lost, but are never
  // reordered.
  Error Send(std::string_view key, std::string_view message) const;
  // Returns whether ~Client has begun, or the Client belongs to a parent
  // process. Stop retrying after kUnavailable once this is true.
  bool client_closed() const;

 private:
  friend class Client;
  friend class DuplicateRegistry;
  friend struct internal::AsyncStart;
  explicit UniqueRegistry(std::shared_ptr<internal::Registry> registry)
      : registry_(std::move(registry)) {}

  std::shared_ptr<internal::Registry> registry_;
};

// A registry in which each key can have any number of holders. For a key
// without holders, a lookup returns an empty list instead of kNotFound.
class DuplicateRegistry {
 public:
  // Like UniqueRegistry::Hold, but never fails because of another holder.
  // Readers see a Held::Update as a single step.
  Held Hold(std::string_view key, Value value = {}) const;
  // Returns all holders of the key, oldest first.
  Result<std::vector<Registration>> Lookup(std::string_view key) const;
  // Waits until the key has a holder, and returns all its holders. Fails with
  // kNotFound if the key has no holder before the timeout.
  Result<std::vector<Registration>> Wait(std::string_view key,
                                         Timeout timeout = {}) const;
  // Calls `ended` once, when the holder of this registration loses or releases
  // the key. A Held::Update does not trigger the callback, and `ended` receives
  // the last value. There is one exception: if an Update replaced
  // `registration` before this call and the node no longer remembers that
  // change, `ended` is called with kUnknown.
  MonitorHandle StartMonitor(const Registration& registration,
                             std::function<void(const Change&)> ended) const;
  // Like StartMonitor, but without a handle.
  void Monitor(const Registration& registration,
               std::function<void(const Change&)> ended) const;
  // Returns the number of holders of exactly this key. If their values exceed
  // 768 KiB in total, it counts registrations, as CountAll does.
  Result<size_t> Count(std::string_view key) const;
  // Returns the number of registrations whose keys begin with `prefix`. During
  // an update, a holder briefly has two registrations.
  Result<size_t> CountAll(std::string_view prefix = {}) const;
  // Returns each key once, however many holders it has.
  Result<std::vector<std::string>> Keys(std::string_view prefix = {}) const;
  // These functions behave like those of UniqueRegistry.
  bool client_closed() const;
  Held BeginHold(std::string_view key, Value value = {}) const;
  void LookupThen(
      std::string_view key,
      std::function<void(Result<std::vector<Registration>>)> then) const;
  Result<std::vector<Registration>> LookupStale(
      std::string_view key, std::chrono::milliseconds max_staleness) const;
  [[nodiscard]] Error SetMetadata(std::string_view key, Value value) const;
  Result<Value> Metadata(std::string_view key) const;
  [[nodiscard]] Error RemoveMetadata(std::string_view key) const;
  Result<std::vector<Registration>> List(std::string_view prefix = {}) const;
  View Watch(std::string_view prefix = {}) const;
  // `each` sees a Held::Update as a new registration, followed by the removal
  // of the old registration.
  View Watch(std::string_view prefix,
             std::function<void(const Change&)> each) const;
  // Like UniqueRegistry::Start, but any number of servers can share the key.
  Held Start(std::string_view key, AnyServer server) const;
  // Like Start, but returns immediately, and keeps trying through outages.
  Held Standby(std::string_view key, AnyServer server) const;
  // One server's response to CallAll.
  struct Answer {
    Registration holder;
    Result<std::string> reply;  // what UniqueRegistry::Call would return
  };
  // Calls all servers under this key concurrently, so a server that does not
  // respond delays no other server. It returns one Answer for each server.
  Result<std::vector<Answer>> CallAll(std::string_view key,
                                      std::string_view message,
                                      Timeout timeout = {}) const;
  // Sends the message to all servers under this key, and returns their number.
  // It waits for the cluster to list the servers, but not for the servers.
  Result<size_t> SendAll(std::string_view key, std::string_view message) const;

 private:
  friend class Client;
  friend struct internal::AsyncStart;
  explicit DuplicateRegistry(std::shared_ptr<internal::Registry> registry)
      : registry_(std::move(registry)) {}

  std::shared_ptr<internal::Registry> registry_;
};

// The settings of a Client.
struct Options {
  // The client addresses of one or more nodes, as in "a:7201,b:7201". If empty,
  // the client uses the first of these that is available: RAREGISTRY_ENDPOINTS,
  // the endpoints of an existing Member (member.h), RAREGISTRY_CLUSTER, and
  // 127.0.0.1:7200.
  // "memory:x" creates a cluster inside this program, for tests. All clients
  // that use the name x share that cluster, which is destroyed with its last
  // client.
  std::string endpoints = {};
  // How long this program's names stay registered after the program loses
  // contact with the cluster.
  std::chrono::milliseconds lease = std::chrono::seconds(10);
  // The timeout of every call that waits for the cluster. With 0, no such call
  // succeeds.
  std::chrono::milliseconds timeout = std::chrono::seconds(5);
  // Called with the reason when a name is lost permanently, a value is refused,
  // or a subscription, view or monitor ends with an error. A failure of
  // BeginHold, BeginLock or Standby is reported unless a WaitThen is pending.
  // It is not called for a name that the library registers again. A report with
  // kWaiting is only a notice: for example, an outage delays the callback of a
  // View or Monitor, many callbacks are blocked, or a ServerSpec without
  // on_stop was replaced and lost its state. If empty, reports go to std::cerr.
  std::function<void(const Error&)> report = {};
  // How long this program's names from Lock, Start and Standby stay registered
  // after its connection closes, as when the program is killed. If empty, they
  // stay until the lease expires. A proxy can close the connection of a running
  // program, so this option has no effect behind a proxy or NAT, nor if the
  // nodes have `name_release = lease`.
  std::optional<std::chrono::milliseconds> grace = {};
  // The address at which this program accepts calls to its servers, as in
  // "10.0.0.5:4000". Other programs must be able to reach the address, and each
  // program needs its own. In a container or behind a router, use a host name.
  // If empty, RAREGISTRY_LISTEN is used. Without that variable, the program
  // listens on a free port of the address from which it reaches the cluster.
  std::string listen = {};
  // The certificate directory for a cluster that uses TLS. It contains ca.crt
  // with the trusted CAs, and also tls.crt and tls.key if this program has a
  // certificate. Replaced files take effect within seconds. If empty,
  // RAREGISTRY_TLS is used. Without that variable, connections are plaintext.
  std::string tls = {};
  // The secret of this program's account, for a cluster that requires
  // authentication. If empty, the secret is read from the file named by
  // RAREGISTRY_SECRET_FILE, or else from RAREGISTRY_SECRET.
  std::string secret = {};
  // Requires TLS with a certificate on both sides, for the calls that this
  // program makes and for the calls that it serves. Without a usable
  // certificate in `tls`, every operation fails with kInvalid. If false,
  // RAREGISTRY_MUTUAL_TLS decides.
  bool mutual_tls = false;
  // With `mutual_tls`, also serves calls that a node relays from HTTP. Such
  // calls have no Message::caller_names. If false, RAREGISTRY_RELAYED_CALLS
  // decides.
  bool relayed_calls = false;
  // The maximum number of servers that run concurrently; further servers wait.
  // With 0, every server that has a message gets a thread. A server that is
  // blocked in a call to this library does not count toward the limit, but a
  // server that is blocked on anything else does. One more thread is reserved
  // for stopping servers.
  size_t max_server_threads = 0;
  // The values that other programs see in Registration::machine and
  // Registration::program for this client's names, up to 128 bytes each. An
  // empty `machine` means RAREGISTRY_MACHINE, or else the host name. An empty
  // `program` means RAREGISTRY_PROGRAM, or else the executable's name and the
  // process ID, as in "app[1234]".
  std::string machine = {};
  std::string program = {};
  // The lease of this program's actor hosts and durable actors (actors.h). If
  // the program is paused or unreachable for this long, other hosts take over
  // its durable actors. A lease that expires too early loses no state.
  std::chrono::milliseconds actor_lease = std::chrono::seconds(3);
  // A call to an actor ends with kOutcomeUnknown when so many hosts have
  // crashed while they had it, because it may be the cause. 0 means no limit.
  // With 1, a subscription whose host has crashed also waits while another
  // crash could cost the cluster its majority.
  size_t max_host_crashes = 3;
};

// A connection to a cluster. Objects that a Client has returned may outlive it,
// but their calls then fail with kUnavailable. In a forked child, all calls
// through the parent's Client fail with kUnavailable too.
// UniqueRegistry::client_closed tells these cases from an outage. If a
// destroyed Client's callbacks restart an asynchronous operation 100 times in a
// row, the operation fails with kInvalid. A callback that ignores that too is
// destroyed without a call when the stack is nearly full, and is reported once
// on standard error.
class Client {
 public:
  // Does not wait for the cluster, and cannot fail.
  explicit Client(Options options = {});
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;
  // Interrupts every Lock, Wait and Next, announces the loss of all names,
  // waits for running callbacks, and then releases the names immediately. It
  // waits for the cluster for at most Options::timeout.
  ~Client() = default;
  // These functions do not wait for the cluster. A registry is created when its
  // first name is registered. A cluster has room for 1,024 registries, so use
  // one registry for each kind of name, not one for each name.
  UniqueRegistry Unique(std::string_view name);
  DuplicateRegistry Duplicate(std::string_view name);
  // Returns the members of the cluster, ordered by node number. A majority of
  // the members must be available. If an election has just begun, no member is
  // marked as the leader.
  Result<std::vector<MemberInfo>> Members() const;

 private:
  friend class Actors;
  friend class Records;
  std::shared_ptr<internal::Client> client_;
};

}  // namespace v1
}  // namespace raregistry

#include <raregistry/client_inline.h>
#include <raregistry/queries_inline.h>

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_CLIENT_H_
