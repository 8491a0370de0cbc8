// Certificates that a test makes for itself.
#ifndef RAREGISTRY_NET_TLS_CERTIFICATES_FOR_TESTS_H_
#define RAREGISTRY_NET_TLS_CERTIFICATES_FOR_TESTS_H_

#include <openssl/evp.h>
#include <openssl/x509.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace raregistry::net {

struct IssuedForTests {
  std::string certificate;  // PEM
  std::string key;
  int64_t number = 0;
};

class AuthorityForTests {
 public:
  explicit AuthorityForTests(const std::string& name);

  const std::string& certificate() const { return certificate_; }
  // `names` are hosts, IP addresses or URIs. `from` and `until` give the
  // validity in seconds from now.
  IssuedForTests Issue(const std::vector<std::string>& names,
                       int64_t from = -3600,
                       int64_t until = int64_t{30} * 24 * 3600);
  // A revocation list for these serial numbers, valid for `until` seconds.
  std::string Revoke(const std::vector<int64_t>& numbers,
                     int64_t until = 24 * 3600);

 private:
  std::shared_ptr<EVP_PKEY> key_;
  std::shared_ptr<X509> own_;
  std::string certificate_;
  int64_t last_ = 1;
};

// Creates or updates a certificate directory (see CertificateFiles). An empty
// string means that the file does not exist.
void WriteDirectoryForTests(const std::string& directory,
                            const IssuedForTests& issued,
                            const std::string& trusted,
                            const std::string& revoked = "");

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_CERTIFICATES_FOR_TESTS_H_
