// ServerGates builds the TLS gates of a node's ports from its settings. The
// gates decide who may connect, and whether TLS is required.
#ifndef RAREGISTRY_NET_SERVER_SERVER_GATES_H_
#define RAREGISTRY_NET_SERVER_SERVER_GATES_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "net/http/front.h"
#include "net/runtime/tcp_transport.h"
#include "net/server/log.h"
#include "net/tls/tls_gate.h"

namespace raregistry::net {

struct TlsSettings {
  // Certificate directories (see CertificateFiles). Empty means plaintext.
  std::string peers;
  std::string clients;  // and HTTP
  // The hosts at which others reach this node. Its certificate must name them.
  std::string peer_host, client_host;
  // The peer hosts of all nodes in the `cluster` setting.
  std::vector<std::string> cluster_hosts;
  std::map<uint8_t, std::string> listed_hosts;  // the same, by node number
  // The node serves HTTP, and so is a client of the client port itself.
  bool serves_http = false;
  // A name that every member's certificate must have, instead of its host.
  std::string peer_name;
  bool certificates_required = false;  // of clients
  // The ports that accept plaintext from other machines too.
  bool plaintext_peers = false;
  bool plaintext_clients = false;
  bool plaintext_http = false;
  // Refuses plaintext even from programs on this machine.
  bool plaintext_nowhere = false;
};

class ServerGates {
 public:
  // Validates the settings without opening gates. Like Open, it returns
  // InvalidArgument with the file that cannot be used and the cause.
  static absl::Status Check(const TlsSettings& settings);
  // Why connections will fail although the settings pass Check.
  static std::vector<std::string> CertificateFaults(
      const TlsSettings& settings);
  // These faults, and the settings that protect less than they seem to.
  static std::vector<std::string> Warnings(const TlsSettings& settings);
  // The parts of each crl.pem that have no effect. Open gates log these.
  static std::vector<std::string> ListWarnings(const TlsSettings& settings);
  // For a directory that `replaced` also uses, the loaded files stay in use
  // unless the files on disk are acceptable replacements.
  static absl::StatusOr<std::unique_ptr<ServerGates>> Open(
      const TlsSettings& settings, const Log& log,
      const ServerGates* replaced = nullptr);

  const TlsSettings& settings() const { return settings_; }
  Gates gates() const { return {peers_, clients_, peers_, nullptr}; }
  HttpAccessPolicy http_door() const;
  std::vector<std::pair<std::string_view, TlsFigures>> figures() const;

  // Fails if `next` replaces a working TLS directory with a directory that
  // locks this node out.
  absl::Status CheckNewFolders(const TlsSettings& next) const;
  // Fails if `next` switches TLS off for a port, unless `plaintext` includes
  // that port now or in `next`. A truncated configuration file looks like that.
  absl::Status CheckTlsStaysOn(const TlsSettings& next) const;
  // Describes each protection that is in effect and that `next` removes.
  std::vector<std::string> LostProtections(const TlsSettings& next) const;
  // Applies other settings and reads the files again. Returns false, and
  // changes nothing, if the settings need new gates.
  bool Change(const TlsSettings& settings);

 private:
  // The files in use for `folder`, or null. If both ports use that directory,
  // `of_peers` selects the port.
  std::shared_ptr<const Certificates> FilesInUse(const std::string& folder,
                                                 bool of_peers) const;

  TlsSettings settings_;
  std::function<void(bool trouble, const std::string&)> say_;
  const std::shared_ptr<std::atomic<bool>> needs_client_use_ =
      std::make_shared<std::atomic<bool>>();
  std::shared_ptr<TlsGate> peers_, clients_, http_, to_members_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_SERVER_GATES_H_
