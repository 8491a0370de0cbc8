#include "net/tls/expiry.h"

#include <algorithm>

#include "net/tls/revocation_list.h"

namespace raregistry::net {

// A certificate that lives for days is normally renewed by a program, and is
// always within 14 days of its end.
Expiry Expiry::Of(const X509* certificate) {
  constexpr int64_t kNotice = int64_t{14} * 86'400;
  constexpr int64_t kLogNotice = int64_t{30} * 86'400;
  const int64_t end = SecondsOf(X509_get0_notAfter(certificate));
  const int64_t life = end - SecondsOf(X509_get0_notBefore(certificate));
  return {.ends = end,
          .renew_by = end - std::min(kNotice, life / 5),
          .log_from = end - (life / 5 < kNotice ? life / 5 : kLogNotice)};
}

void Expiry::Include(const Expiry& other) {
  if (ends == 0) {
    *this = other;
  } else if (other.ends != 0) {
    *this = {std::min(ends, other.ends), std::min(renew_by, other.renew_by),
             std::min(log_from, other.log_from)};
  }
}

bool AreOneAuthority(const X509* one, const X509* other) {
  return X509_subject_name_cmp(one, other) == 0 &&
         ASN1_STRING_cmp(X509_get0_pubkey_bitstr(one),
                         X509_get0_pubkey_bitstr(other)) == 0;
}

void AuthorityExpiry::Add(X509* authority) {
  X509_up_ref(authority);
  authorities_.emplace_back(authority, &X509_free);
}

// A CA may have been issued again with the same key, which then takes over.
void AuthorityExpiry::NoteUse(const X509* anchor) const {
  Expiry longest;
  for (const std::shared_ptr<X509>& one : authorities_) {
    if (AreOneAuthority(one.get(), anchor)) {
      longest =
          std::ranges::max(longest, Expiry::Of(one.get()), {}, &Expiry::ends);
    }
  }
  const std::lock_guard lock(mutex_);
  in_use_.Include(longest);
}

void AuthorityExpiry::NoteUseOf(const AuthorityExpiry& other) const {
  const std::scoped_lock lock(mutex_, other.mutex_);
  in_use_.Include(other.in_use_);
}

Expiry AuthorityExpiry::Get() const {
  if (const std::lock_guard lock(mutex_); in_use_.ends != 0) {
    return in_use_;
  }
  Expiry longest;
  for (const std::shared_ptr<X509>& one : authorities_) {
    longest =
        std::ranges::max(longest, Expiry::Of(one.get()), {}, &Expiry::ends);
  }
  return longest;
}

}  // namespace raregistry::net
