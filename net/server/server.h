// Server: one member of a cluster on real sockets, disks and time. Glue only:
// everything that decides is in raregistry::registry::Replica.
#ifndef RAREGISTRY_NET_SERVER_SERVER_H_
#define RAREGISTRY_NET_SERVER_SERVER_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "net/server/log.h"
#include "net/server/posix_vfs.h"
#include "net/server/server_gates.h"
#include "raft/base/types.h"
#include "registry/enrollment/applicant.h"
#include "registry/replica/replica.h"

namespace raregistry::registry {
struct Rival;
}  // namespace raregistry::registry

namespace raregistry::net {

struct ServerOptions {
  // `boot` is drawn by Start. In `members`, port 0 in this node's own addresses
  // is replaced by the port that was taken.
  registry::ReplicaOptions replica;
  raft::NodeId self;  // one of replica.members
  registry::EnrollmentSettings enrollment;
  // Where to listen; empty: what the member's own address means here (BindAll
  // in net/runtime/listening.h).
  std::string peer_listen;
  std::string client_listen;
  // A host on which to listen at the listed ports too, where they differ.
  std::string also_listen;
  std::string http_listen;  // empty: nothing is offered over HTTP
  // By which names browsers may reach that, beside the members' own hosts.
  std::vector<std::string> http_names;
  TlsSettings tls;
  std::string admin_secret_sha256;  // 32 bytes; empty: none
  std::string record_dir;           // write a node trace there; empty: none
  // The flight recorder, for which there is no need beside a whole trace:
  // memory for the last turns, 0: none, and what all saved recordings may take.
  uint64_t recorder_bytes = 0;
  uint64_t recordings_bytes = 0;
  // The text for the log: why this node takes no part in its cluster, and why
  // it refuses another node. May be null.
  std::function<std::string(const registry::FoundingTrouble&)> explain_trouble;
  std::function<std::string(const registry::RefusedPeer&)> explain_refused;
  // The text for the log: why the node has not enrolled yet. May be null.
  std::function<std::string(const registry::EnrollmentWait&)> explain_wait;
  // The error of Start when a restored node yields to a rival. May be null.
  std::function<std::string(const registry::Rival&)> explain_rival;
  // What SIGHUP does, after StopOnSignals. Null: it stops the node, unless the
  // process was started to ignore it (nohup).
  std::function<void()> on_hangup;
  // Called about once a second by the loop that serves. May be null.
  std::function<void()> on_alive;
  // Called by that loop when the node becomes ready, which means that it knows
  // a leader and has caught up, and when that ends. May be null.
  std::function<void(bool ready)> on_ready;
  // Called by that loop when the node finds that it is no longer a member. May
  // be null.
  std::function<void(const std::string& text)> on_removed;
  Log log;
  // The data directory, if the host has locked it. Otherwise Start locks it.
  std::optional<PosixVfs> directory;
  // The node runs inside an application. The node leaves the limit of
  // descriptors as it is, and gives at most half of them to clients.
  bool embedded = false;
  bool detects_proxies = true;  // see TcpOptions
  // See ConnectionResources.
  size_t max_connections = 0;
  uint64_t memory_limit = 0;
  uint64_t http_memory = UINT64_MAX;  // see HttpFrontOptions::memory_bytes
  // The limits of the archive of past states. 0 in either deletes the archive.
  raft::Duration past_age;
  uint64_t past_bytes = 0;
  uint64_t past_snapshots = 0;  // see ArchiveLimits::snapshots
};

class Server {
 public:
  // Takes the ports, recovers the data directory (blocking), and opens the
  // listeners: nobody can connect to a node that cannot serve. Errors are those
  // of TcpTransport::Bind and Replica::Boot; FailedPrecondition also when the
  // directory is of another node than `self`. A restored or recovered node that
  // has never served runs its registry::RivalCheck here, for a few seconds;
  // FailedPrecondition if it yields.
  static absl::StatusOr<std::unique_ptr<Server>> Start(
      const ServerOptions& options);
  ~Server();

  // The addresses taken, with the real ports.
  const std::string& peer_address() const;
  const std::string& client_address() const;
  std::string http_address() const;  // empty: none
  // As last applied on the loop's thread; for use before Run and after it.
  const registry::Replica& replica() const;

  // Serves until Stop or one of the signals of StopOnSignals, then finishes the
  // disk jobs at hand, sends what is due for them and closes: OK. Returns the
  // reason when the node halted: Aborted if its state is not the others',
  // FailedPrecondition if it must not run on its disk, else what the disk did.
  // Unavailable: the data directory was replaced before the node served, so the
  // host may start a new server.
  absl::Status Run();
  // Whether the node has known a leader, so that clients may hold leases.
  bool has_served() const;
  // The data directory. It stays locked as long as the result exists.
  PosixVfs directory() const;

  // Whether Run may return because the node has enrolled.
  bool enrolling() const;
  // After Run: the label that the host must give the data directory, after it
  // has destroyed this server and before it starts the next one.
  std::optional<registry::DirectoryLabel> next_label() const;

  // After Run: the disk has not finished what it was given, so that the
  // destructor will wait for it, however long it hangs.
  bool disk_busy() const;
  // After Run: the disk is busy because the write of a clean stop timed out.
  bool disk_hung() const;

  // A node that leads hands over first, and serves until another leads: for two
  // election timeouts at most. A second call does not wait for that.
  void Stop();  // any thread
  // Other hosts than ServerOptions::http_names. Loop's thread.
  void SetHttpNames(std::vector<std::string> names);
  // Others than ServerOptions::tls. Loop's thread. On an error, which names the
  // wrong file, everything stays as it is.
  absl::Status SetTls(const TlsSettings& settings);
  // See registry::TakeAdminSecret. Loop's thread, or before Run.
  void SetAdminSecret(const std::string& sha256);
  // Whether the newest configuration is in use, for the metrics. Loop's thread.
  void SetConfigCurrent(bool current);
  // Writes out what the trace holds back. Loop's thread, or a dying process.
  void FlushTrace();
  // SIGTERM and SIGINT; SIGHUP as ServerOptions says, even if it was blocked.
  // Also makes the process ignore SIGPIPE.
  void StopOnSignals();

 private:
  struct Impl;
  explicit Server(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_SERVER_H_
