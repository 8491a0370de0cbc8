#include "net/tls/certificates_for_tests.h"

#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <asio/ip/address.hpp>
#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "raft/base/check.h"

namespace raregistry::net {
namespace {

constexpr int64_t kDay = int64_t{24} * 3600;

std::shared_ptr<EVP_PKEY> NewKey() {
  return {EVP_EC_gen("P-256"), &EVP_PKEY_free};
}

template <typename Write>
std::string Pem(const Write& write) {
  BIO* bio = BIO_new(BIO_s_mem());
  CHECK_EQ(write(bio), 1);
  char* data = nullptr;
  const int64_t size = BIO_get_mem_data(bio, &data);
  std::string text(data, static_cast<size_t>(size));
  BIO_free(bio);
  return text;
}

void Extend(X509* certificate, X509* issuer, int kind,
            const std::string& text) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  X509_EXTENSION* extension =
      X509V3_EXT_conf_nid(nullptr, &context, kind, text.c_str());
  CHECK(extension != nullptr);
  X509_add_ext(certificate, extension, -1);
  X509_EXTENSION_free(extension);
}

std::shared_ptr<X509> NewCertificate(const std::string& subject, int64_t number,
                                     int64_t from, int64_t until,
                                     EVP_PKEY* key) {
  std::shared_ptr<X509> made(X509_new(), &X509_free);
  X509_set_version(made.get(), 2);
  ASN1_INTEGER_set_int64(X509_get_serialNumber(made.get()), number);
  X509_gmtime_adj(X509_getm_notBefore(made.get()), from);
  X509_gmtime_adj(X509_getm_notAfter(made.get()), until);
  X509_set_pubkey(made.get(), key);
  X509_NAME_add_entry_by_txt(
      X509_get_subject_name(made.get()), "CN", MBSTRING_UTF8,
      reinterpret_cast<const unsigned char*>(subject.c_str()), -1, -1, 0);
  return made;
}

std::string NameText(const std::string& name) {
  asio::error_code no_address;
  asio::ip::make_address(name, no_address);
  const char* kind = !no_address                           ? "IP:"
                     : name.find(':') != std::string::npos ? "URI:"
                                                           : "DNS:";
  return kind + name;
}

}  // namespace

AuthorityForTests::AuthorityForTests(const std::string& name) : key_(NewKey()) {
  own_ = NewCertificate(name, 1, -kDay, 365 * kDay, key_.get());
  X509_set_issuer_name(own_.get(), X509_get_subject_name(own_.get()));
  Extend(own_.get(), own_.get(), NID_basic_constraints, "critical,CA:TRUE");
  Extend(own_.get(), own_.get(), NID_key_usage, "critical,keyCertSign,cRLSign");
  Extend(own_.get(), own_.get(), NID_subject_key_identifier, "hash");
  CHECK_NE(X509_sign(own_.get(), key_.get(), EVP_sha256()), 0);
  certificate_ =
      Pem([this](BIO* bio) { return PEM_write_bio_X509(bio, own_.get()); });
}

IssuedForTests AuthorityForTests::Issue(const std::vector<std::string>& names,
                                        int64_t from, int64_t until) {
  const std::shared_ptr<EVP_PKEY> key = NewKey();
  IssuedForTests issued{.number = ++last_};
  const std::shared_ptr<X509> made = NewCertificate(
      "nobody looks here", issued.number, from, until, key.get());
  X509_set_issuer_name(made.get(), X509_get_subject_name(own_.get()));
  std::vector<std::string> texts;
  for (const std::string& name : names) texts.push_back(NameText(name));
  if (!texts.empty()) {
    Extend(made.get(), own_.get(), NID_subject_alt_name,
           absl::StrJoin(texts, ","));
  }
  Extend(made.get(), own_.get(), NID_authority_key_identifier, "keyid");
  CHECK_NE(X509_sign(made.get(), key_.get(), EVP_sha256()), 0);
  issued.certificate =
      Pem([&](BIO* bio) { return PEM_write_bio_X509(bio, made.get()); });
  issued.key = Pem([&](BIO* bio) {
    return PEM_write_bio_PrivateKey(bio, key.get(), nullptr, nullptr, 0,
                                    nullptr, nullptr);
  });
  return issued;
}

std::string AuthorityForTests::Revoke(const std::vector<int64_t>& numbers,
                                      int64_t until) {
  const std::shared_ptr<X509_CRL> list(X509_CRL_new(), &X509_CRL_free);
  X509_CRL_set_version(list.get(), 1);
  X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(own_.get()));
  const std::shared_ptr<ASN1_TIME> time(X509_gmtime_adj(nullptr, -7200),
                                        &ASN1_TIME_free);
  X509_CRL_set1_lastUpdate(list.get(), time.get());
  for (const int64_t number : numbers) {
    X509_REVOKED* entry = X509_REVOKED_new();
    const std::shared_ptr<ASN1_INTEGER> serial(ASN1_INTEGER_new(),
                                               &ASN1_INTEGER_free);
    ASN1_INTEGER_set_int64(serial.get(), number);
    X509_REVOKED_set_serialNumber(entry, serial.get());
    X509_REVOKED_set_revocationDate(entry, time.get());
    X509_CRL_add0_revoked(list.get(), entry);
  }
  X509_gmtime_adj(time.get(), until);
  X509_CRL_set1_nextUpdate(list.get(), time.get());
  X509_CRL_sort(list.get());
  CHECK_NE(X509_CRL_sign(list.get(), key_.get(), EVP_sha256()), 0);
  return Pem([&](BIO* bio) { return PEM_write_bio_X509_CRL(bio, list.get()); });
}

void WriteDirectoryForTests(const std::string& directory,
                            const IssuedForTests& issued,
                            const std::string& trusted,
                            const std::string& revoked) {
  const std::filesystem::path path(directory);
  std::filesystem::create_directories(path);
  for (const auto& [name, text] :
       {std::pair{"tls.crt", issued.certificate},
        std::pair{"tls.key", issued.key}, std::pair{"ca.crt", trusted},
        std::pair{"crl.pem", revoked}}) {
    std::filesystem::remove(path / name);
    if (!text.empty()) std::ofstream(path / name, std::ios::binary) << text;
  }
}

}  // namespace raregistry::net
