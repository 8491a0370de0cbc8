// Loads and verifies the certificates in one directory: this process's own
// certificate, and those of the CAs that it trusts.
#ifndef RAREGISTRY_NET_TLS_CERTIFICATES_H_
#define RAREGISTRY_NET_TLS_CERTIFICATES_H_

#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "net/tls/expiry.h"
#include "net/tls/revocations.h"

namespace raregistry::net {

// The contents of a certificate directory, which is laid out like a Kubernetes
// secret:
//   - tls.crt, tls.key: our certificate chain and key; optional for a client
//   - ca.crt: one or more trusted CA certificates
//   - crl.pem: revocation lists; optional
struct CertificateFiles {
  std::string folder;
  std::string certificate, key, trusted;  // their bytes; empty: none
  std::shared_ptr<const RevocationFile> revoked = nullptr;
  bool operator==(const CertificateFiles&) const = default;
};

// A missing file is returned as empty. Returns InvalidArgument if the directory
// does not exist.
absl::StatusOr<CertificateFiles> ReadCertificateFiles(
    const std::string& folder);

struct Certificates {
  CertificateFiles files;
  std::shared_ptr<SSL_CTX> context;
  bool own = false;          // there is a tls.crt
  bool trusts = false;       // there is a ca.crt
  bool server_only = false;  // tls.crt does not allow client authentication
  Expiry own_expiry;
  AuthorityExpiry trusted_expiry;
  int64_t revoked_ends = 0;  // when the next revocation list is due; 0: never
  Revocations revocations;
};

// Parses the files. An error tells the operator which file is wrong, and why.
absl::StatusOr<std::shared_ptr<const Certificates>> UseCertificates(
    CertificateFiles files);

// Reads and parses a directory. Returns null if it cannot be used.
std::shared_ptr<const Certificates> CertificatesOnDisk(
    const std::string& folder);

// For OpenSSL's verify callback. Returns 0 if `chain` is revoked, and otherwise
// `fine`. Notes the CA of an accepted chain as being in use.
int CheckRevocation(const Certificates& trust, int fine, X509_STORE_CTX* chain);

// These return X509_V_OK, or the reason why `trust` rejects the certificate.
// VerifyPeer ignores dates, because it is for connections that are open.
// Between programs, a server's certificate need not allow server use.
int VerifyPeer(const Certificates& trust, const SSL* connection,
               bool between_programs);
// `purpose` is X509_PURPOSE_SSL_SERVER or X509_PURPOSE_SSL_CLIENT.
int VerifyOwn(const Certificates& trust, int purpose);

// Explains an error of verification against the ca.crt of `folder`.
std::string VerifyErrorText(int error, const std::string& folder);

// The DNS names, URIs and IP addresses in `certificate`, but never its subject.
std::vector<std::string> NamesOf(const X509* certificate);
// Whether `certificate` has `host` as a DNS name, an IP address or a URI.
bool IsOf(X509* certificate, const std::string& host);

// "2026-12-23 04:50 UTC".
std::string DateText(int64_t seconds);
int64_t EndOf(const X509* certificate);
int64_t BeginOf(const X509* certificate);
// Returns and clears this thread's last OpenSSL error; empty if there is none.
std::string TakeSslError();

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_CERTIFICATES_H_
