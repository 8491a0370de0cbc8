#include "net/tls/revocation_list.h"

#include <openssl/asn1.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <utility>

#include "net/tls/fork_safe_mutex.h"
#include "net/tls/log_text.h"

namespace raregistry::net {
namespace {

// The identifiers of the extensions deltaCRLIndicator and certificateIssuer,
// and the whole extension reasonCode with the value removeFromCRL.
constexpr std::string_view kDeltaIndicator = "\x06\x03\x55\x1d\x1b";
constexpr std::string_view kCertificateIssuer = "\x06\x03\x55\x1d\x1d";
constexpr std::string_view kRemoveFromCrl =
    "\x06\x03\x55\x1d\x15\x04\x03\x0a\x01\x08";

struct DerElement {
  std::string_view whole;  // empty: there is no such element
  std::string_view content;
};

const unsigned char* BytesOf(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

// Takes the first element off `rest`, if it has this universal tag. OpenSSL
// also reads indefinite lengths (BER), which end with an element of two zeros.
DerElement TakeElement(std::string_view* rest, int tag) {
  constexpr int kIndefinite = 1;
  std::string_view unread = *rest;
  size_t header = 0;
  size_t trailer = 0;
  for (int depth = 0; header == 0 || depth > 0;) {
    const unsigned char* content = BytesOf(unread);
    long size = 0;  // NOLINT(google-runtime-int)
    int found = 0;
    int tag_class = 0;
    const int flags = unread.empty()
                          ? -1
                          : ASN1_get_object(&content, &size, &found, &tag_class,
                                            std::ssize(unread));
    const bool universal = tag_class == V_ASN1_UNIVERSAL;
    if ((flags & ~(V_ASN1_CONSTRUCTED | kIndefinite)) != 0 ||
        (header == 0 && (found != tag || !universal))) {
      return {};
    }
    const bool indefinite = (flags & kIndefinite) != 0;
    if (header == 0) {
      header = static_cast<size_t>(content - BytesOf(unread));
      trailer = indefinite ? 2 : 0;
    }
    depth += indefinite ? 1 : found == V_ASN1_EOC && universal ? -1 : 0;
    unread.remove_prefix(static_cast<size_t>(content - BytesOf(unread) + size));
  }
  const std::string_view whole = rest->substr(0, rest->size() - unread.size());
  *rest = unread;
  return {whole, whole.substr(header, whole.size() - header - trailer)};
}

// Returns an integer's content in its shortest form, or nothing.
std::string_view TakeSerial(std::string_view* rest) {
  std::string_view serial = TakeElement(rest, V_ASN1_INTEGER).content;
  while (serial.size() > 1 && serial[0] == 0 && BytesOf(serial)[1] < 0x80) {
    serial.remove_prefix(1);
  }
  return serial;
}

DerElement TakeTime(std::string_view* rest) {
  const DerElement time = TakeElement(rest, V_ASN1_UTCTIME);
  return time.whole.empty() ? TakeElement(rest, V_ASN1_GENERALIZEDTIME) : time;
}

template <typename T, typename Decoder>
std::shared_ptr<T> Decode(std::string_view der, Decoder decode,
                          void (*release)(T*)) {
  const unsigned char* bytes = BytesOf(der);
  return {der.empty() ? nullptr : decode(nullptr, &bytes, std::ssize(der)),
          release};
}

// `extension` follows the identifier of a certificateIssuer.
bool NamesCa(std::string_view extension, const X509_NAME* ca) {
  TakeElement(&extension, V_ASN1_BOOLEAN);
  const auto names =
      Decode(TakeElement(&extension, V_ASN1_OCTET_STRING).content,
             &d2i_GENERAL_NAMES, &GENERAL_NAMES_free);
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type == GEN_DIRNAME &&
        X509_NAME_cmp(name->d.directoryName, ca) == 0) {
      return true;
    }
  }
  return false;
}

}  // namespace

int64_t SecondsOf(const ASN1_TIME* time) {
  std::tm parts = {};
  if (time == nullptr || ASN1_TIME_to_tm(time, &parts) != 1) {
    return 0;
  }
  return timegm(&parts);
}

std::shared_ptr<const RevocationList> RevocationList::Parse(std::string der) {
  auto list = std::make_shared<RevocationList>();
  list->der_ = std::move(der);
  std::string_view rest = list->der_;
  std::string_view parts = TakeElement(&rest, V_ASN1_SEQUENCE).content;
  const DerElement signed_part = TakeElement(&parts, V_ASN1_SEQUENCE);
  list->signed_part_ = signed_part.whole;
  list->algorithm_ = Decode(TakeElement(&parts, V_ASN1_SEQUENCE).whole,
                            &d2i_X509_ALGOR, &X509_ALGOR_free);
  list->signature_ = Decode(TakeElement(&parts, V_ASN1_BIT_STRING).whole,
                            &d2i_ASN1_BIT_STRING, &ASN1_BIT_STRING_free);
  const bool valid = list->algorithm_ != nullptr &&
                     list->signature_ != nullptr &&
                     list->ReadFields(signed_part.content);
  list->has_trailing_bytes_ = !rest.empty();
  ERR_clear_error();
  return valid ? list : nullptr;
}

bool RevocationList::ReadFields(std::string_view fields) {
  TakeElement(&fields, V_ASN1_INTEGER);   // the optional version
  TakeElement(&fields, V_ASN1_SEQUENCE);  // the signature's algorithm
  issuer_ = Decode(TakeElement(&fields, V_ASN1_SEQUENCE).whole, &d2i_X509_NAME,
                   &X509_NAME_free);
  if (issuer_ == nullptr || TakeTime(&fields).whole.empty()) {
    return false;
  }
  next_update_ = SecondsOf(
      Decode(TakeTime(&fields).whole, &d2i_ASN1_TIME, &ASN1_TIME_free).get());
  const std::string_view entries =
      TakeElement(&fields, V_ASN1_SEQUENCE).content;
  // Only the list's extensions may follow.
  is_delta_ = fields.contains(kDeltaIndicator);
  return (fields.empty() || fields.starts_with('\xa0')) && ReadEntries(entries);
}

// An entry belongs to the CA that the latest certificateIssuer has named.
bool RevocationList::ReadEntries(std::string_view entries) {
  bool foreign = false;
  while (!entries.empty()) {
    std::string_view entry = TakeElement(&entries, V_ASN1_SEQUENCE).content;
    const std::string_view serial = TakeSerial(&entry);
    if (serial.empty() || TakeTime(&entry).whole.empty()) {
      return false;
    }
    if (const size_t at = entry.find(kCertificateIssuer);
        at != std::string_view::npos) {
      foreign =
          !NamesCa(entry.substr(at + kCertificateIssuer.size()), issuer());
    }
    has_foreign_entries_ |= foreign;
    if (!foreign && !entry.contains(kRemoveFromCrl)) {
      serials_.push_back(serial);
    }
  }
  serials_.shrink_to_fit();
  std::ranges::sort(serials_);
  return true;
}

std::string RevocationList::IssuerText() const {
  std::array<char, 200> text = {};
  X509_NAME_oneline(issuer_.get(), text.data(), text.size());
  return EscapeForLog(text.data());
}

bool RevocationList::Names(const X509* certificate) const {
  if (X509_NAME_cmp(issuer(), X509_get_issuer_name(certificate)) != 0) {
    return false;
  }
  const ASN1_INTEGER* number = X509_get0_serialNumber(certificate);
  std::string serial(
      static_cast<size_t>(std::max(i2d_ASN1_INTEGER(number, nullptr), 0)), 0);
  auto* end = reinterpret_cast<unsigned char*>(serial.data());
  std::string_view encoded = serial;
  return !serial.empty() && i2d_ASN1_INTEGER(number, &end) > 0 &&
         std::ranges::binary_search(serials_, TakeSerial(&encoded));
}

bool RevocationList::IsSignedBy(const X509* authority) const {
  std::string key(EVP_MAX_MD_SIZE, 0);
  X509_pubkey_digest(authority, EVP_sha256(),
                     reinterpret_cast<unsigned char*>(key.data()), nullptr);
  std::unique_lock lock(ForkSafeMutex<RevocationList>());
  if (const auto known = verified_.find(key); known != verified_.end()) {
    return known->second;
  }
  lock.unlock();
  // A verification copies the list twice, so only one runs at a time.
  const std::lock_guard turn(ForkSafeMutex<struct Verification>());
  lock.lock();
  if (const auto known = verified_.find(key); known != verified_.end()) {
    return known->second;
  }
  lock.unlock();
  // A wrong signature is an expected result here, so it must not stay in the
  // error queue of a running handshake.
  ERR_set_mark();
  const auto data = Decode(signed_part_, &d2i_ASN1_TYPE, &ASN1_TYPE_free);
  EVP_PKEY* const public_key = X509_get0_pubkey(authority);
  const bool valid =
      data != nullptr && public_key != nullptr &&
      ASN1_item_verify(ASN1_ITEM_rptr(ASN1_ANY), algorithm_.get(),
                       signature_.get(), data.get(), public_key) == 1;
  ERR_pop_to_mark();
  lock.lock();
  return verified_[key] = valid;
}

}  // namespace raregistry::net
