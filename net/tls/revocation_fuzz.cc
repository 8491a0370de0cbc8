// Reads the input as a crl.pem, and as one list in DER. If OpenSSL reads that
// list too, both must find the same issuer, and no plain entry may be lost.
#include <openssl/err.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/strings/escaping.h"
#include "net/tls/revocation_file.h"
#include "net/tls/revocation_list.h"
#include "raft/base/check.h"

namespace raregistry::net {
namespace {

void CheckFile(std::string_view text) {
  const auto file = RevocationFile::Parse(text);
  if (file == nullptr) return;
  CHECK(!file->lists.empty());
  const auto lines = static_cast<size_t>(1 + std::ranges::count(text, '\n'));
  CHECK_LE(file->unread_line, lines);
}

// Returns nothing if the entry has an extension other than a plain reason code.
std::optional<int> ReasonOf(const X509_REVOKED* entry) {
  const int extensions = X509_REVOKED_get_ext_count(entry);
  if (extensions == 0) return CRL_REASON_UNSPECIFIED;
  X509_EXTENSION* const first = X509_REVOKED_get_ext(entry, 0);
  const ASN1_OCTET_STRING* value = X509_EXTENSION_get_data(first);
  if (extensions > 1 || ASN1_STRING_length(value) != 3 ||
      OBJ_obj2nid(X509_EXTENSION_get_object(first)) != NID_crl_reason) {
    return std::nullopt;
  }
  const unsigned char* der = ASN1_STRING_get0_data(value);
  if (der[0] != V_ASN1_ENUMERATED || der[1] != 1) return std::nullopt;
  return der[2];
}

void CompareWithOpenSsl(const std::string& der, const RevocationList& list) {
  const auto* bytes = reinterpret_cast<const unsigned char*>(der.data());
  const std::shared_ptr<X509_CRL> expected(
      d2i_X509_CRL(nullptr, &bytes, std::ssize(der)), &X509_CRL_free);
  if (expected == nullptr) return;
  X509_NAME* const issuer = X509_CRL_get_issuer(expected.get());
  CHECK_EQ(X509_NAME_cmp(list.issuer(), issuer), 0);
  const std::shared_ptr<X509> certificate(X509_new(), &X509_free);
  CHECK_EQ(X509_set_issuer_name(certificate.get(), issuer), 1);
  const auto* entries = X509_CRL_get_REVOKED(expected.get());
  const int count = std::max(sk_X509_REVOKED_num(entries), 0);
  CHECK_LE(list.size(), static_cast<size_t>(count));
  for (int i = 0; i < count; ++i) {
    const X509_REVOKED* entry = sk_X509_REVOKED_value(entries, i);
    // Another extension can assign all further entries to another CA.
    const std::optional<int> reason = ReasonOf(entry);
    if (!reason.has_value()) return;
    if (reason == CRL_REASON_REMOVE_FROM_CRL) continue;
    const std::shared_ptr<ASN1_INTEGER> serial(
        ASN1_INTEGER_dup(X509_REVOKED_get0_serialNumber(entry)),
        &ASN1_INTEGER_free);
    CHECK_EQ(X509_set_serialNumber(certificate.get(), serial.get()), 1);
    CHECK(list.Names(certificate.get()));
  }
}

void CheckList(const std::string& der) {
  const auto list = RevocationList::Parse(der);
  const auto file = RevocationFile::Parse("-----BEGIN X509 CRL-----\n" +
                                          absl::Base64Escape(der) +
                                          "\n-----END X509 CRL-----\n");
  CHECK_EQ(file == nullptr, list == nullptr);
  if (list == nullptr) return;
  CHECK_EQ(file->lists.at(0)->size(), list->size());
  CHECK_EQ(file->unread_line != 0, list->has_trailing_bytes());
  CHECK(!list->IssuerText().contains('\n'));
  CompareWithOpenSsl(der, *list);
}

}  // namespace
}  // namespace raregistry::net

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string input(data, data + size);
  raregistry::net::CheckFile(input);
  raregistry::net::CheckList(input);
  ERR_clear_error();
  return 0;
}
