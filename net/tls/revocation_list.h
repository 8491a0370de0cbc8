// RevocationList is one CRL (RFC 5280, 5.1). It keeps the encoded list and an
// index of its serial numbers, because OpenSSL's own structure needs several
// allocations for each entry.
#ifndef RAREGISTRY_NET_TLS_REVOCATION_LIST_H_
#define RAREGISTRY_NET_TLS_REVOCATION_LIST_H_

#include <openssl/x509.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace raregistry::net {

// Any thread may call the const methods.
class RevocationList {
 public:
  // Returns null if `der` is no list.
  static std::shared_ptr<const RevocationList> Parse(std::string der);

  const X509_NAME* issuer() const { return issuer_.get(); }
  std::string IssuerText() const;  // for the diagnostic log
  int64_t next_update() const { return next_update_; }  // Unix time, or 0
  size_t size() const { return serials_.size(); }
  // An indirect list also has entries for other CAs, which are not indexed.
  bool has_foreign_entries() const { return has_foreign_entries_; }
  bool has_trailing_bytes() const { return has_trailing_bytes_; }
  bool is_delta() const { return is_delta_; }

  // How often it has named a certificate in use without revoking it.
  uint64_t ignored_count() const { return ignored_count_; }
  void NoteIgnoredEntry() const { ++ignored_count_; }

  // Compares the issuer's name and the serial number, whoever has signed this.
  bool Names(const X509* certificate) const;
  bool IsSignedBy(const X509* authority) const;

 private:
  bool ReadFields(std::string_view fields);
  bool ReadEntries(std::string_view entries);

  std::string der_;  // The views below point into it.
  std::string_view signed_part_;
  std::vector<std::string_view> serials_;  // sorted
  std::shared_ptr<X509_NAME> issuer_;
  std::shared_ptr<X509_ALGOR> algorithm_;
  std::shared_ptr<ASN1_BIT_STRING> signature_;
  int64_t next_update_ = 0;
  bool has_foreign_entries_ = false;
  bool has_trailing_bytes_ = false;
  bool is_delta_ = false;
  mutable std::atomic<uint64_t> ignored_count_ = 0;
  // By the hash of a key. A verification reads the whole list.
  mutable std::map<std::string, bool> verified_;
};

// Returns Unix time, or 0 if `time` is null or invalid.
int64_t SecondsOf(const ASN1_TIME* time);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_REVOCATION_LIST_H_
