// When the certificates in use expire. A file may also have certificates that
// no chain uses, such as the previous CA of a rotation.
#ifndef RAREGISTRY_NET_TLS_EXPIRY_H_
#define RAREGISTRY_NET_TLS_EXPIRY_H_

#include <openssl/x509.h>

#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

namespace raregistry::net {

// Of one or more certificates, as Unix times. All are 0 if there is none.
struct Expiry {
  static Expiry Of(const X509* certificate);
  void Include(const Expiry& other);  // takes the earlier times

  int64_t ends = 0;
  int64_t renew_by = 0;  // when the renewal becomes overdue
  int64_t log_from = 0;  // when the diagnostic log begins to warn
};

// The CAs of a ca.crt. Any thread may call the const methods.
class AuthorityExpiry {
 public:
  void Add(X509* authority);  // shares its ownership
  // `anchor` is a CA in this process's own chain, or has verified a peer.
  void NoteUse(const X509* anchor) const;
  // Requires that `other` has the same CAs.
  void NoteUseOf(const AuthorityExpiry& other) const;
  // If no CA is known to be in use, the CA that lasts longest counts.
  Expiry Get() const;

 private:
  std::vector<std::shared_ptr<X509>> authorities_;
  mutable std::mutex mutex_;
  mutable Expiry in_use_;
};

// Whether two certificates have the same subject and the same key.
bool AreOneAuthority(const X509* one, const X509* other);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_EXPIRY_H_
