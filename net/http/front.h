// HttpFront is the HTTP server of a node. It runs on its own thread, so that
// neither parsing nor thousands of open streams can delay the node's
// heartbeats. It talks to the cluster as an ordinary client.
#ifndef RAREGISTRY_NET_HTTP_FRONT_H_
#define RAREGISTRY_NET_HTTP_FRONT_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "net/http/duration_histogram.h"
#include "net/http/node_health.h"
#include "registry/client/cluster_ids.h"
#include "registry/meters/http_load.h"

namespace raregistry::net {

class Gate;

// The TLS requirements for HTTP clients. Health checks are exempt from them.
struct HttpAccessPolicy {
  bool plaintext_here = true;  // programs on this machine, without TLS
  bool plaintext_elsewhere = true;
  bool certificate = false;         // clients must present a certificate
  std::shared_ptr<Gate> gate = {};  // for HTTP clients; null: no TLS
  // For connections to members; null: no TLS.
  std::shared_ptr<Gate> to_members = {};
  std::string folder = {};  // the certificate directory for calls to servers
};

struct HttpFrontOptions {
  std::string listen;  // "127.0.0.1:7280"
  std::string node;    // "n1"; every response states it
  std::string release;
  std::string data_dir;
  std::vector<std::string> endpoints;  // client addresses, this node's first
  // The lowercase host names under which the node may be addressed, in addition
  // to IP addresses and localhost.
  std::vector<std::string> hosts;
  const DurationHistogram* syncs = nullptr;  // of the log; outlives the front
  HttpAccessPolicy access = {};
  size_t connections_max = 10'000;
  size_t descriptor_max = SIZE_MAX;  // see TcpOptions
  registry::ClusterIds ids = {};     // as far as known before the first Tell
  bool detects_proxies = true;       // see TcpOptions
  bool lease_only = false;           // see RequestDispatcher
  // The memory for all open requests and unread responses; see HttpShareOf.
  uint64_t memory_bytes = UINT64_MAX;
};

class HttpFront {
 public:
  // Binds the port and starts serving. Until the first Tell, responses say that
  // the node is starting.
  static absl::StatusOr<std::unique_ptr<HttpFront>> Start(
      const HttpFrontOptions& options);
  ~HttpFront();

  const std::string& address() const;
  // Passes the node's current figures to the front. Thread-safe.
  void Tell(NodeMetrics figures);
  // Returns the requests since the last call. Thread-safe.
  registry::HttpLoad TakeLoad();
  // Whether a request is waiting for a newer copy of the accounts.
  bool AwaitsFigures() const;
  void SetHosts(std::vector<std::string> hosts);  // see HttpFrontOptions
  void SetAccessPolicy(const HttpAccessPolicy& access);
  // Refuses new calls to servers and actors. `done` runs on the front's thread
  // when the other calls have their responses, or after 5 s.
  void FinishCalls(std::function<void()> done);

 private:
  class Impl;
  explicit HttpFront(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_FRONT_H_
