// Certificates: who this process is, and whom it trusts, as the files of one
// folder say.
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
#include "net/tls/revocations.h"

namespace raregistry::net {

// A folder has the files of a Kubernetes secret:
//   tls.crt, tls.key   who we are, with the chain; optional for a client
//   ca.crt             whom we trust: one or several, one after the other
//   crl.pem            whose certificates are revoked; optional
struct CertificateFiles {
  std::string folder;
  std::string certificate, key, trusted, revoked;  // their bytes; empty: none
  bool has_list_file = false;  // crl.pem exists, even if it is empty
  bool operator==(const CertificateFiles&) const = default;
};

// Files that are missing are empty; InvalidArgument when there is no such
// folder.
absl::StatusOr<CertificateFiles> ReadCertificateFiles(
    const std::string& folder);

struct Certificates {
  CertificateFiles files;
  std::shared_ptr<SSL_CTX> context;
  bool own = false;     // there is a tls.crt
  bool trusts = false;  // there is a ca.crt
  // The first ends; seconds since 1970, 0: there is none.
  int64_t own_ends = 0;
  int64_t trusted_ends = 0;
  int64_t revoked_ends = 0;  // a newer list was promised for then
  Revocations revocations;
};

// What is wrong with the files, for an operator: which file, and why.
absl::StatusOr<std::shared_ptr<const Certificates>> UseCertificates(
    CertificateFiles files);

// The verify callback's part: returns `fine`, or 0 if `chain` is revoked.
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

// As `certificate` says itself: DNS names, URIs and IP addresses. Never its
// subject.
std::vector<std::string> NamesOf(const X509* certificate);
// Whether it is that of `host`, a name or an IP address; or has the URI `host`.
bool IsOf(X509* certificate, const std::string& host);

// "2026-12-23 04:50 UTC".
std::string DateText(int64_t seconds);
int64_t EndOf(const X509* certificate);
int64_t BeginOf(const X509* certificate);
// What OpenSSL has complained of last in this thread, and forgets; "": nothing.
std::string TakeSslError();

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_CERTIFICATES_H_
