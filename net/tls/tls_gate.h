// TlsGate performs the TLS handshakes for one kind of connection, with the
// certificates in one directory.
#ifndef RAREGISTRY_NET_TLS_TLS_GATE_H_
#define RAREGISTRY_NET_TLS_TLS_GATE_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "net/runtime/gate.h"

namespace raregistry::net {

struct Certificates;

// Who may connect without TLS.
enum class PlaintextFrom { kNobody, kThisMachine, kEverybody };

struct TlsOptions {
  std::string folder;  // see CertificateFiles
  PlaintextFrom plaintext_from = PlaintextFrom::kNobody;
  // Retries a failed TLS dial in plaintext; see RetriesInPlaintext. An attacker
  // on the network path can force that.
  bool dials_plaintext = false;
  // Periodically checks whether such an address accepts TLS by now, and reports
  // the addresses that it reaches with TLS.
  bool looks_again = false;
  // Requires a certificate from the side that connects.
  bool both_certified = false;
  bool serves = false;  // needs a tls.crt
  // The host that others dial, which tls.crt must contain.
  std::string own_host = {};
  bool verifies_own = true;                          // see TlsNeeds
  std::function<bool()> needs_client_use = nullptr;  // likewise
  // Dials without a certificate if tls.crt is for server authentication only.
  bool withholds_server_only = false;
  // A dialed peer's certificate must contain the dialed host or `name`. If
  // `name` is set, a connecting peer's certificate must contain it.
  std::string name = {};
  // For calls between programs. Any name will do, because the cluster tells
  // only a server's address. The certificate of an accepted connection
  // identifies its caller only with the mark of direct_mark.h.
  bool between_programs = false;
  bool marks_direct = false;  // on the connections that it dials
  bool old_clients = false;   // TLS 1.2 as well
  // Receives messages for the operator, on another thread. `trouble` marks a
  // problem. May be null.
  std::function<void(bool trouble, const std::string&)> tell = {};
  bool tells_connections = true;  // false: `tell` hears only about the files
  bool tells_only_lists = false;  // see TlsNeeds
};

// The outcome of a handshake. The metrics report these by name.
enum class Handshake : uint8_t {
  kOk,
  kPlaintext,  // no handshake, where plaintext is allowed
  kExpired,    // or not valid yet
  kRevoked,
  kUntrusted,  // of no CA in ca.crt, or no certificate
  kWrongName,
  kFailed,  // everything else: no TLS, broken off, refused by the other side
};
inline constexpr size_t kHandshakes = 7;

struct TlsFigures {
  std::array<uint64_t, kHandshakes> handshakes = {};
  // The earliest expiry that is in use in each file, as Unix time; 0 if there
  // is none.
  int64_t own_ends = 0;
  int64_t trusted_ends = 0;
  int64_t revoked_ends = 0;
  bool current = true;  // the files on the disk are those in use
  // When the renewal becomes overdue, unless the file's expiry is 0.
  int64_t own_renew_by = 0;
  int64_t trusted_renew_by = 0;
};

class TlsGate : public Gate {
 public:
  // Fails with the reason if the files cannot be used. `previous` are the files
  // that a replaced gate used for this directory: see TlsFiles::ReadAfter.
  static absl::StatusOr<std::shared_ptr<TlsGate>> Open(
      const TlsOptions& options,
      std::shared_ptr<const Certificates> previous = nullptr);
  // Like Open, but never fails. The gate admits nobody until the files are
  // valid.
  static std::shared_ptr<TlsGate> OpenLater(const TlsOptions& options);
  ~TlsGate() override;

  void Accept(Socket socket, GivenUp given_up, Done done) override;
  void Evict(GivenUp accepted) override;
  void Dial(Socket socket, const std::string& address, GivenUp given_up,
            Done done) override;
  uint64_t edition() const override;
  bool Trusts(const Socket& socket, const std::string& dialled) override;

  // Thread-safe. The files are also read again every few seconds.
  void ReadFilesAgain();
  void SetPlaintext(PlaintextFrom from, bool dials);
  void SetBothCertified(bool both);
  TlsFigures figures() const;
  // The files in use; null if there were no valid ones yet.
  std::shared_ptr<const Certificates> certificates() const;
  // Why the last dial failed; empty if it succeeded.
  std::string trouble() const;
  // Why a dial of `address` failed in the last seconds; empty if none did.
  std::string RecentFailureAt(const std::string& address) const;

 private:
  class Impl;
  explicit TlsGate(std::shared_ptr<Impl> impl);
  const std::shared_ptr<Impl> impl_;
};

// RAREGISTRY_TLS, without the quotation marks that `docker run --env-file`
// passes on literally.
std::string TlsDirectoryOfEnvironment();

// A gate for that directory, shared by all clients of this process. nullptr if
// the variable is not set.
std::shared_ptr<TlsGate> TlsOfEnvironment();

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_TLS_GATE_H_
