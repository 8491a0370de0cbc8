#include "net/tls/revocations.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace raregistry::net {
namespace {

bool NamesIssuer(const RevocationList& list, const X509* issuer) {
  return X509_NAME_cmp(list.issuer(), X509_get_subject_name(issuer)) == 0;
}

bool IsFromAny(const RevocationList& list,
               const std::vector<std::shared_ptr<X509>>& authorities) {
  return std::ranges::any_of(authorities, [&list](const auto& one) {
    return NamesIssuer(list, one.get()) && list.IsSignedBy(one.get());
  });
}

// A wrong signature is an expected result here, so it must not stay in the
// error queue of a running handshake.
bool HasSignature(X509* certificate, const X509* issuer) {
  ERR_set_mark();
  const bool valid = X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
  ERR_pop_to_mark();
  return valid;
}

}  // namespace

void Revocations::AddAuthority(X509* authority) {
  X509_up_ref(authority);
  authorities_.emplace_back(authority, &X509_free);
}

void Revocations::AddOwnIssuer(X509* issuer) {
  X509_up_ref(issuer);
  own_issuers_.emplace_back(issuer, &X509_free);
}

void Revocations::SetFile(const RevocationFile* file) {
  file_ = file;
  for (const auto& list : lists()) {
    ignored_before_[list.get()] = list->ignored_count();
  }
}

const Revocations::Lists& Revocations::lists() const {
  static const auto* const none = new Lists;
  return file_ == nullptr ? *none : file_->lists;
}

bool Revocations::IsListed(const X509* certificate, const X509* issuer) const {
  bool listed = false;
  bool has_own_list = false;
  std::vector<const RevocationList*> ignored;
  for (const auto& list : lists()) {
    if (issuer != nullptr && NamesIssuer(*list, issuer) &&
        list->IsSignedBy(issuer)) {
      has_own_list = true;
      listed |= list->Names(certificate);
      const std::lock_guard lock(mutex_);
      verified_.insert(list.get());
    } else if (list->Names(certificate)) {
      ignored.push_back(list.get());
    }
  }
  for (const RevocationList* list : ignored) {
    // During a rotation, two CAs with one name use the same serial numbers.
    if (!has_own_list || !IsFromKnownCa(*list)) {
      list->NoteIgnoredEntry();
    }
  }
  return listed;
}

bool Revocations::IsFromKnownCa(const RevocationList& list) const {
  if (IsFromAny(list, authorities_) || IsFromAny(list, own_issuers_)) {
    return true;
  }
  const std::lock_guard lock(mutex_);
  return verified_.contains(&list);
}

X509* Revocations::TrustedIssuerOf(X509* certificate) const {
  if (X509_self_signed(certificate, /*verify_signature=*/0) == 1) {
    return nullptr;
  }
  for (const std::shared_ptr<X509>& authority : authorities_) {
    if (X509_check_issued(authority.get(), certificate) == X509_V_OK &&
        HasSignature(certificate, authority.get())) {
      return authority.get();
    }
  }
  return nullptr;
}

// The loop is bounded because CAs can sign each other.
std::vector<X509*> Revocations::TrustedChainFrom(X509* anchor) const {
  std::vector<X509*> chain;
  for (X509* one = anchor;
       one != nullptr && chain.size() <= authorities_.size();
       one = TrustedIssuerOf(one)) {
    chain.push_back(one);
  }
  return chain;
}

bool Revocations::Revokes(const STACK_OF(X509) * chain, bool of_peer) const {
  if (file_ == nullptr) {
    return false;
  }
  // The chain ends at the first trusted CA, which a trusted CA above it may
  // have revoked.
  const int last = sk_X509_num(chain) - 1;
  std::vector<X509*> whole = TrustedChainFrom(sk_X509_value(chain, last));
  for (int i = last - 1; i >= 0; --i) {
    whole.insert(whole.begin(), sk_X509_value(chain, i));
  }
  whole.push_back(nullptr);
  bool revoked = false;
  for (size_t i = 1; i < whole.size(); ++i) {
    revoked |= IsListed(whole[i - 1], whole[i]);
  }
  const std::lock_guard lock(mutex_);
  met_peer_ |= of_peer;
  return revoked;
}

bool Revocations::AreOfOneCa(const RevocationList& one,
                             const RevocationList& other) const {
  const auto tells_apart = [&](const std::shared_ptr<X509>& ca) {
    return NamesIssuer(one, ca.get()) && one.IsSignedBy(ca.get()) &&
           !other.IsSignedBy(ca.get());
  };
  return X509_NAME_cmp(one.issuer(), other.issuer()) == 0 &&
         std::ranges::none_of(authorities_, tells_apart) &&
         std::ranges::none_of(own_issuers_, tells_apart);
}

bool Revocations::HasUnverifiedList() const {
  return std::ranges::any_of(authorities_, [&](const auto& authority) {
    bool named = false;
    for (const auto& list : lists()) {
      if (NamesIssuer(*list, authority.get())) {
        if (IsFromAny(*list, authorities_)) {
          return false;
        }
        named = true;
      }
    }
    return named;
  });
}

std::string Revocations::Summary() const {
  size_t entries = 0;
  for (const auto& list : lists()) {
    entries += list->size();
  }
  return absl::StrCat("loaded ", lists().size(),
                      lists().size() == 1 ? " list with " : " lists with ",
                      entries, entries == 1 ? " entry" : " entries");
}

std::vector<std::string> Revocations::Warnings(bool waits_for_peer) const {
  std::vector<std::string> warnings;
  if (file_ != nullptr && file_->unread_line > 0) {
    warnings.push_back(absl::StrCat(
        "line ", file_->unread_line,
        " has data that is no revocation list in PEM format; ignoring that "
        "data. To convert a list, run `openssl crl -inform DER`"));
  }
  for (const auto& list : lists()) {
    const auto warn = [&](const char* text) {
      warnings.push_back(
          absl::StrCat("the list of ", list->IssuerText(), text));
    };
    if (list->has_foreign_entries()) {
      warn(" has entries for other CAs; ignoring those entries");
    }
    const auto is_base = [&](const auto& other) {
      return !other->is_delta() && AreOfOneCa(*list, *other);
    };
    if (list->is_delta() && std::ranges::none_of(lists(), is_base)) {
      warn(
          " is a delta list without its base list; certificates that only the "
          "base list revokes are accepted");
    }
    const bool known = IsFromKnownCa(*list);
    const std::lock_guard lock(mutex_);
    if (list->ignored_count() != ignored_before_.at(list.get())) {
      warn(
          " names a certificate in use, but is not signed by a known CA that "
          "issued it; ignoring that entry");
    } else if (!known && (met_peer_ || !waits_for_peer)) {
      warn(
          " is not signed by a CA in ca.crt or tls.crt; it has no effect "
          "unless the other side sends the certificate of its CA");
    }
  }
  return warnings;
}

std::string Revocations::LossSince(const Revocations& before) const {
  std::string loss;
  for (const auto& old : before.lists()) {
    if (std::ranges::none_of(lists(), [&](const auto& list) {
          return AreOfOneCa(*old, *list) && before.AreOfOneCa(*old, *list);
        })) {
      loss = "no longer has the list of " + old->IssuerText();
    }
  }
  if (lists().size() < before.lists().size()) {
    loss = loss.empty() ? "has fewer revocation lists than before"
                        : "has fewer revocation lists than before, and " + loss;
  }
  return loss.empty() ? ""
                      : loss +
                            "; certificates revoked only by the removed lists "
                            "are now accepted again";
}

}  // namespace raregistry::net
