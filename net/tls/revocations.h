// Revocations: which certificates the lists in crl.pem revoke.
//
// OpenSSL's own check rejects a valid chain if it selects the list of another
// CA with the same name, if a list is dated in the future, or if the trusted CA
// is an intermediate one. Here a list can only revoke: its dates do not matter,
// and it applies to the certificates of the CA whose key signed it.
#ifndef RAREGISTRY_NET_TLS_REVOCATIONS_H_
#define RAREGISTRY_NET_TLS_REVOCATIONS_H_

#include <openssl/x509.h>

#include <cstddef>
#include <memory>
#include <vector>

namespace raregistry::net {

// Any thread may call the const methods.
class Revocations {
 public:
  // Both share the ownership of their argument.
  void AddAuthority(X509* authority);
  void AddList(X509_CRL* list);

  size_t list_count() const { return lists_.size(); }
  // `chain` is verified, and begins with the leaf.
  bool Revokes(const STACK_OF(X509) * chain) const;
  // Whether a list names a trusted CA, although no list of that name has the
  // signature of a trusted CA. Such a list is corrupt, or its CA was replaced.
  bool HasUnverifiedList() const;

 private:
  bool IsListed(X509* certificate, const X509* issuer) const;
  X509* TrustedIssuerOf(X509* certificate) const;

  std::vector<std::shared_ptr<X509>> authorities_;
  std::vector<std::shared_ptr<X509_CRL>> lists_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_REVOCATIONS_H_
