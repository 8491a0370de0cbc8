// Runs a node of the cluster inside this program. Include <raregistry/client.h>
// instead of this file.
//
//   raregistry::Member member;   // this machine's node, if it has one
//   raregistry::Client cluster;  // connects to that node first
//
// Without settings, all processes of a user on one machine share one node. With
// RAREGISTRY_CLUSTER, each listed machine has a node, and all other machines
// are only clients. On each machine, the process that holds the lock on the
// data directory runs the node. When that process exits, another process takes
// over.
//
// A process must keep running on each listed machine, so a program that would
// exit when Start is refused should use Standby instead. A program that only
// makes a few calls needs no Member, because a Client also reads
// RAREGISTRY_CLUSTER. docs/embedding.md has the details.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_MEMBER_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_MEMBER_H_

#include <raregistry/values.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

namespace raregistry {
inline namespace v1 {

namespace internal {
struct Member;
}  // namespace internal

enum class LogLevel {
  kInfo,
  kWarning,
  kError,
};

// These options override the configuration file, which overrides the
// RAREGISTRY_<KEY> environment variables. An empty string and node 0 count as
// not set.
struct MemberOptions {
  // The number, peer address and client address of each node, as in
  // "1=a:7101/a:7201,2=b:7101/b:7201,3=c:7101/c:7201". For "memory:x", see
  // Options::endpoints. The default is a single node at 127.0.0.1:7200. No
  // default node runs if RAREGISTRY_ENDPOINTS is set or another Member of this
  // process has a cluster.
  std::string cluster = {};
  // The data directory. It is formatted if it is missing or empty at startup.
  // The default is a directory for this node under ~/.local/share/raregistry.
  std::string data_dir = {};
  // Nodes with different tokens refuse each other's connections. Setting a
  // token requires `cluster`.
  std::string cluster_token = {};
  // The path of a registryd configuration file.
  std::string config = {};
  // The number of this machine's node in `cluster`. The default is the node
  // that `data_dir` belongs to, or else the node whose peer address belongs to
  // this machine.
  int node = 0;
  // Any other registryd settings, as in {{"http_listen", "127.0.0.1:7280"}}.
  std::map<std::string, std::string> settings = {};
  // Receives the node's diagnostic log messages in order, on a separate thread,
  // until ~Member returns. The callback must not destroy the Member. If empty,
  // warnings, errors and the audit log go to std::cerr.
  std::function<void(LogLevel, std::string_view)> log = {};
};

// Runs a node of the cluster inside this program.
//
// Declare StopSignals first, then the Member, then the Client. If neither
// Options::endpoints nor RAREGISTRY_ENDPOINTS is set, a new Client uses the
// endpoints() of the newest existing Member. In a forked child, the Member has
// no node, and its destructor does nothing.
class Member {
 public:
  // Does not wait for the node, and cannot fail.
  explicit Member(MemberOptions options = {});
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;
  // Transfers leadership, stops the node and releases the data directory. It
  // waits for at most two election timeouts plus 5 seconds, and also waits for
  // the `log` callback to return.
  ~Member() = default;

  // Waits until this machine's node knows the leader and has caught up,
  // whichever process runs the node, and returns true. It also returns true if
  // the machine has no node. It returns false when the timeout expires, and
  // immediately after a permanent error. An empty timeout means no limit.
  // Use it as a readiness check. A Client does not need it, because its calls
  // wait for the cluster anyway.
  bool Wait(Timeout timeout = {}) const;
  // Returns the state of the node:
  // - kOk: This process runs the node.
  // - kWaiting: The node is starting, or another process runs it.
  // - kNotFound: This machine has no node.
  // - kInvalid: The settings are wrong. A Client that relies on them fails too.
  // - kUnavailable: The node cannot start, was refused by its cluster, or has
  //   halted, for example after a disk failure.
  Error error() const;
  // Returns the client addresses of the cluster, with this machine's node
  // first. If host names must be resolved to identify that node, the order is
  // final only after Wait has returned true.
  std::string endpoints() const;

 private:
  std::shared_ptr<internal::Member> member_;
};

}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_MEMBER_H_
