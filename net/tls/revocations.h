// Revocations: which certificates the lists in crl.pem revoke.
//
// OpenSSL's own check rejects a valid chain if it selects the list of another
// CA with the same name, if a list is dated in the future, or if the trusted CA
// is an intermediate one. Here a list can only revoke: its dates do not matter,
// and it applies to the certificates of the CA whose key signed it.
#ifndef RAREGISTRY_NET_TLS_REVOCATIONS_H_
#define RAREGISTRY_NET_TLS_REVOCATIONS_H_

#include <openssl/x509.h>

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "net/tls/revocation_file.h"

namespace raregistry::net {

// Any thread may call the const methods.
class Revocations {
 public:
  // Both share the ownership of their argument.
  void AddAuthority(X509* authority);
  void AddOwnIssuer(X509* issuer);
  void SetFile(const RevocationFile* file);  // or null

  // Returns `anchor`, followed by the trusted CAs above it.
  std::vector<X509*> TrustedChainFrom(X509* anchor) const;

  // `chain` is verified, and begins with the leaf.
  bool Revokes(const STACK_OF(X509) * chain, bool of_peer) const;
  // Whether a list names a trusted CA, although no list of that name has the
  // signature of a trusted CA. Such a list is corrupt, or its CA was replaced.
  bool HasUnverifiedList() const;

  // Each text below follows the name of the file.
  std::string Summary() const;
  // What has no effect, as far as the chains so far have shown. A peer may send
  // the CA of a list, so a caller can have that judgment wait for a peer.
  std::vector<std::string> Warnings(bool waits_for_peer) const;
  // Says which lists have disappeared. It is empty if none has.
  std::string LossSince(const Revocations& before) const;

 private:
  using Lists = std::vector<std::shared_ptr<const RevocationList>>;

  const Lists& lists() const;
  // `issuer` is null if it is unknown, or if the certificate is a root.
  bool IsListed(const X509* certificate, const X509* issuer) const;
  // The files or a peer's chain have shown its CA.
  bool IsFromKnownCa(const RevocationList& list) const;
  X509* TrustedIssuerOf(X509* certificate) const;
  // Whether the lists have the same issuer, and no known CA tells them apart.
  bool AreOfOneCa(const RevocationList& one, const RevocationList& other) const;

  std::vector<std::shared_ptr<X509>> authorities_;
  std::vector<std::shared_ptr<X509>> own_issuers_;
  const RevocationFile* file_ = nullptr;
  // Each list's `ignored_count` at SetFile. The count also rises with the peers
  // of other gates, such as those for calls between programs.
  std::map<const RevocationList*, uint64_t> ignored_before_;
  mutable std::mutex mutex_;  // for the rest
  mutable bool met_peer_ = false;
  mutable std::set<const RevocationList*> verified_;  // by a chain
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_REVOCATIONS_H_
