#include "net/tls/revocations.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>

namespace raregistry::net {
namespace {

bool NamesIssuer(const X509_CRL* list, const X509* issuer) {
  return X509_NAME_cmp(X509_CRL_get_issuer(list),
                       X509_get_subject_name(issuer)) == 0;
}

// A wrong signature is an expected result here, so it must not stay in the
// error queue of a running handshake.
template <typename T>
bool HasSignature(T* object, int (*verify)(T*, EVP_PKEY*), const X509* issuer) {
  ERR_set_mark();
  const bool valid = verify(object, X509_get0_pubkey(issuer)) == 1;
  ERR_pop_to_mark();
  return valid;
}

}  // namespace

void Revocations::AddAuthority(X509* authority) {
  X509_up_ref(authority);
  authorities_.emplace_back(authority, &X509_free);
}

void Revocations::AddList(X509_CRL* list) {
  // Otherwise the first lookup sorts the list, while other threads read it.
  sk_X509_REVOKED_sort(X509_CRL_get_REVOKED(list));
  X509_CRL_up_ref(list);
  lists_.emplace_back(list, &X509_CRL_free);
}

bool Revocations::IsListed(X509* certificate, const X509* issuer) const {
  return std::ranges::any_of(lists_, [&](const auto& list) {
    X509_REVOKED* entry = nullptr;
    return X509_CRL_get0_by_cert(list.get(), &entry, certificate) == 1 &&
           HasSignature(list.get(), &X509_CRL_verify, issuer);
  });
}

X509* Revocations::TrustedIssuerOf(X509* certificate) const {
  if (X509_self_signed(certificate, /*verify_signature=*/0) == 1) {
    return nullptr;
  }
  for (const std::shared_ptr<X509>& authority : authorities_) {
    if (X509_check_issued(authority.get(), certificate) == X509_V_OK &&
        HasSignature(certificate, &X509_verify, authority.get())) {
      return authority.get();
    }
  }
  return nullptr;
}

bool Revocations::Revokes(const STACK_OF(X509) * chain) const {
  if (lists_.empty()) return false;
  X509* certificate = sk_X509_value(chain, 0);
  for (int i = 1; i < sk_X509_num(chain); ++i) {
    X509* issuer = sk_X509_value(chain, i);
    if (IsListed(certificate, issuer)) return true;
    certificate = issuer;
  }
  // The chain ends at the first trusted CA, which a trusted CA above it may
  // have revoked. The loop is bounded because CAs can sign each other.
  for (size_t i = 0; i < authorities_.size(); ++i) {
    X509* issuer = TrustedIssuerOf(certificate);
    if (issuer == nullptr) break;
    if (IsListed(certificate, issuer)) return true;
    certificate = issuer;
  }
  return false;
}

bool Revocations::HasUnverifiedList() const {
  const auto is_verified = [this](X509_CRL* list) {
    return std::ranges::any_of(authorities_, [list](const auto& authority) {
      return HasSignature(list, &X509_CRL_verify, authority.get());
    });
  };
  return std::ranges::any_of(authorities_, [&](const auto& authority) {
    bool named = false;
    for (const std::shared_ptr<X509_CRL>& list : lists_) {
      if (!NamesIssuer(list.get(), authority.get())) continue;
      if (is_verified(list.get())) return false;
      named = true;
    }
    return named;
  });
}

}  // namespace raregistry::net
