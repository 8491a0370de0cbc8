#include "net/tls/certificates.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <asio/ip/address.hpp>
#include <ctime>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/runtime/linked_symbols.h"
#include "net/tls/direct_mark.h"
#include "net/tls/read_file.h"

namespace raregistry::net {
namespace {

constexpr size_t kFileBytesMax = 1 << 20;

struct Free {
  void operator()(BIO* bio) const { BIO_free(bio); }
  void operator()(X509* one) const { X509_free(one); }
  void operator()(X509_STORE_CTX* chain) const { X509_STORE_CTX_free(chain); }
  void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  void operator()(GENERAL_NAMES* names) const { GENERAL_NAMES_free(names); }
};
template <typename T>
using Owned = std::unique_ptr<T, Free>;

// BoringSSL, LibreSSL and OpenSSL 1.1 define the first function of each pair,
// but not the second.
absl::Status CheckLinkedOpenSsl() {
  const std::pair<Dl_info, Dl_info> pairs[] = {
      {SymbolOf(&SSL_CTX_new), SymbolOf(&SSL_CTX_new_ex)},
      {SymbolOf(&ERR_get_error), SymbolOf(&ERR_get_error_all)},
      {SymbolOf(&EVP_MD_CTX_new), SymbolOf(&EVP_MD_fetch)},
  };
  for (const auto& [common, recent] : pairs) {
    if (InDifferentFiles(common, recent)) {
      return absl::FailedPreconditionError(
          IncompatibleLibraryMessage("TLS library", common));
    }
  }
  return absl::OkStatus();
}

Owned<BIO> Reader(const std::string& bytes) {
  return Owned<BIO>(
      BIO_new_mem_buf(bytes.data(), static_cast<int>(bytes.size())));
}

// Refuses to prompt for a key's password, because no user is present.
int NoPassword(char*, int, int, void*) { return -1; }

absl::Status Wrong(const CertificateFiles& files, const char* file,
                   const std::string& what) {
  const std::string why = TakeSslError();
  return absl::InvalidArgumentError(absl::StrCat(files.folder, "/", file, ": ",
                                                 what, why.empty() ? "" : " (",
                                                 why, why.empty() ? "" : ")"));
}

// OpenSSL takes the first characters of a BEGIN line for a comment.
bool EndsInBeginLine(std::string_view bytes) {
  constexpr std::string_view kBegin = "-----BEGIN ";
  const std::string_view last = bytes.substr(bytes.rfind('\n') + 1);
  return !last.empty() &&
         (kBegin.starts_with(last) || last.starts_with(kBegin));
}

// Returns all certificates, or none if the text is corrupt or truncated
// anywhere.
std::vector<Owned<X509>> ReadAll(const std::string& bytes) {
  std::vector<Owned<X509>> found;
  const Owned<BIO> reader = Reader(bytes);
  while (X509* one =
             PEM_read_bio_X509(reader.get(), nullptr, &NoPassword, nullptr)) {
    found.emplace_back(one);
  }
  // OpenSSL reports the regular end of the text as an error too.
  const bool at_end =
      ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  if (at_end) ERR_clear_error();
  if (!at_end || EndsInBeginLine(bytes)) found.clear();
  return found;
}

absl::Status LoadOwnCertificate(Certificates* out) {
  const CertificateFiles& files = out->files;
  SSL_CTX* context = out->context.get();
  if (files.certificate.empty() != files.key.empty()) {
    return Wrong(files, files.key.empty() ? "tls.key" : "tls.crt",
                 "is missing or empty");
  }
  if (files.certificate.empty()) return absl::OkStatus();
  const std::vector<Owned<X509>> chain = ReadAll(files.certificate);
  if (chain.empty()) {
    return Wrong(files, "tls.crt",
                 "has no certificate in PEM format, or is truncated");
  }
  const Owned<BIO> reader = Reader(files.key);
  const Owned<EVP_PKEY> key(
      PEM_read_bio_PrivateKey(reader.get(), nullptr, &NoPassword, nullptr));
  if (key == nullptr) {
    return Wrong(files, "tls.key",
                 "has no unencrypted private key in PEM format");
  }
  if (SSL_CTX_use_certificate(context, chain[0].get()) != 1) {
    return Wrong(files, "tls.crt",
                 "was rejected by OpenSSL; check its key type and size");
  }
  if (X509_check_private_key(chain[0].get(), key.get()) != 1) {
    ERR_clear_error();
    return Wrong(files, "tls.key", "does not match the certificate in tls.crt");
  }
  if (SSL_CTX_use_PrivateKey(context, key.get()) != 1) {
    return Wrong(files, "tls.key",
                 "was rejected by OpenSSL; check its key type and size");
  }
  for (size_t i = 1; i < chain.size(); ++i) {
    SSL_CTX_add1_chain_cert(context, chain[i].get());
    out->revocations.AddOwnIssuer(chain[i].get());
  }
  out->own = true;
  out->server_only =
      X509_check_purpose(chain[0].get(), X509_PURPOSE_SSL_CLIENT, 0) == 0;
  return absl::OkStatus();
}

absl::Status SayWhomWeTrust(Certificates* out) {
  const CertificateFiles& files = out->files;
  X509_STORE* store = SSL_CTX_get_cert_store(out->context.get());
  // Every certificate in ca.crt is trusted, even if it is not a root.
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  if (!files.trusted.empty()) {
    const std::vector<Owned<X509>> authorities = ReadAll(files.trusted);
    if (authorities.empty()) {
      return Wrong(files, "ca.crt",
                   "has no certificate in PEM format, or is truncated");
    }
    for (const Owned<X509>& one : authorities) {
      X509_STORE_add_cert(store, one.get());
      out->revocations.AddAuthority(one.get());
      out->trusted_expiry.Add(one.get());
      SSL_CTX_add_client_CA(out->context.get(), one.get());
    }
    out->trusts = true;
  }
  out->revocations.SetFile(files.revoked.get());
  if (files.revoked == nullptr) return absl::OkStatus();
  for (const auto& list : files.revoked->lists) {
    const int64_t end = list->next_update();
    if (out->revoked_ends == 0 || (end != 0 && end < out->revoked_ends)) {
      out->revoked_ends = end;
    }
  }
  return absl::OkStatus();
}

// Calls `use` with the chain if it is valid, and then returns its result.
template <typename Use>
int BuildChain(const Certificates& trust, X509* leaf, STACK_OF(X509) * behind,
               int purpose, uint64_t flags, const Use& use) {
  const Owned<X509_STORE_CTX> chain(X509_STORE_CTX_new());
  if (chain == nullptr ||
      X509_STORE_CTX_init(chain.get(),
                          SSL_CTX_get_cert_store(trust.context.get()), leaf,
                          behind) != 1) {
    return X509_V_ERR_OUT_OF_MEM;
  }
  X509_STORE_CTX_purpose_inherit(chain.get(), X509_PURPOSE_SSL_SERVER, purpose,
                                 /*trust=*/0);
  X509_STORE_CTX_set_flags(chain.get(), flags);
  const bool valid = X509_verify_cert(chain.get()) == 1;
  ERR_clear_error();
  if (valid) return use(X509_STORE_CTX_get0_chain(chain.get()));
  const int error = X509_STORE_CTX_get_error(chain.get());
  return error == X509_V_OK ? X509_V_ERR_UNSPECIFIED : error;
}

X509* AnchorOf(const STACK_OF(X509) * chain) {
  return sk_X509_value(chain, sk_X509_num(chain) - 1);
}

// `chain` is verified. Notes the CA of an accepted peer as being in use.
int JudgeChain(const Certificates& trust, const STACK_OF(X509) * chain,
               bool of_peer) {
  if (trust.revocations.Revokes(chain, of_peer)) return X509_V_ERR_CERT_REVOKED;
  if (of_peer) trust.trusted_expiry.NoteUse(AnchorOf(chain));
  return X509_V_OK;
}

int VerifyChain(const Certificates& trust, X509* leaf, STACK_OF(X509) * behind,
                int purpose, uint64_t flags) {
  const bool of_peer = leaf != SSL_CTX_get0_certificate(trust.context.get());
  return BuildChain(trust, leaf, behind, purpose, flags, [&](auto* chain) {
    return JudgeChain(trust, chain, of_peer);
  });
}

// All of tls.crt counts if ca.crt does not cover it.
void NoteOwnChain(Certificates* out) {
  X509* leaf = SSL_CTX_get0_certificate(out->context.get());
  STACK_OF(X509)* behind = nullptr;
  SSL_CTX_get0_chain_certs(out->context.get(), &behind);
  out->own_expiry = Expiry::Of(leaf);
  const auto include = [out](const STACK_OF(X509) * chain, int count) {
    for (int i = 0; i < count; ++i) {
      out->own_expiry.Include(Expiry::Of(sk_X509_value(chain, i)));
    }
  };
  const auto note = [&](const STACK_OF(X509) * chain) {
    X509* anchor = AnchorOf(chain);
    include(chain, sk_X509_num(chain) - 1);
    // Peers may trust only a root above the anchor. They also need the copy of
    // the anchor that is in tls.crt, which may be older than that in ca.crt.
    for (const X509* one : out->revocations.TrustedChainFrom(anchor)) {
      out->trusted_expiry.NoteUse(one);
    }
    for (int i = 0; i < sk_X509_num(behind); ++i) {
      X509* sent = sk_X509_value(behind, i);
      if (AreOneAuthority(sent, anchor) &&
          X509_issuer_name_cmp(sent, anchor) == 0 &&
          X509_self_signed(sent, 0) != 1) {
        out->own_expiry.Include(Expiry::Of(sent));
      }
    }
    return X509_V_OK;
  };
  for (const uint64_t flags : {0, X509_V_FLAG_NO_CHECK_TIME}) {
    if (BuildChain(*out, leaf, behind, X509_PURPOSE_ANY, flags, note) ==
        X509_V_OK) {
      return;
    }
  }
  include(behind, sk_X509_num(behind));
}

std::string AddressText(const ASN1_OCTET_STRING* bytes) {
  const unsigned char* data = ASN1_STRING_get0_data(bytes);
  if (ASN1_STRING_length(bytes) == 4) {
    asio::ip::address_v4::bytes_type v4;
    std::copy_n(data, 4, v4.begin());
    return asio::ip::address_v4(v4).to_string();
  }
  if (ASN1_STRING_length(bytes) != 16) return "";
  asio::ip::address_v6::bytes_type v6;
  std::copy_n(data, 16, v6.begin());
  return asio::ip::address_v6(v6).to_string();
}

}  // namespace

absl::StatusOr<CertificateFiles> ReadCertificateFiles(
    const std::string& folder) {
  std::error_code error;
  if (!std::filesystem::is_directory(folder, error)) {
    return absl::InvalidArgumentError(
        absl::StrCat(folder,
                     ": no such directory; expected a directory with ca.crt "
                     "and, to present a certificate, tls.crt and tls.key"));
  }
  CertificateFiles files{.folder = folder};
  for (const auto& [name, bytes] : {std::pair{"/tls.crt", &files.certificate},
                                    std::pair{"/tls.key", &files.key},
                                    std::pair{"/ca.crt", &files.trusted}}) {
    absl::StatusOr<std::string> read =
        ReadTlsFile(folder + name, kFileBytesMax);
    if (!read.ok()) return read.status();
    *bytes = *std::move(read);
  }
  const auto revoked = ReadRevocationFile(folder);
  if (!revoked.ok()) return revoked.status();
  files.revoked = *revoked;
  return files;
}

absl::StatusOr<std::shared_ptr<const Certificates>> UseCertificates(
    CertificateFiles files) {
  if (absl::Status linked = CheckLinkedOpenSsl(); !linked.ok()) return linked;
  auto made = std::make_shared<Certificates>();
  made->files = std::move(files);
  made->context = {SSL_CTX_new(TLS_method()), &SSL_CTX_free};
  SSL_CTX* context = made->context.get();
  if (context == nullptr) {
    ERR_clear_error();
    return absl::FailedPreconditionError(
        "OpenSSL cannot create a TLS context; check the providers and "
        "algorithms in its configuration file (openssl.cnf or OPENSSL_CONF)");
  }
  // A resumed TLS session would skip the revocation check.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  // A killed program sends no close_notify, which is not an error.
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION |
                                   SSL_OP_IGNORE_UNEXPECTED_EOF);
  SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE |
                                SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_read_ahead(context, 1);
  RecognizeDirectMark(context);
  ERR_clear_error();
  if (absl::Status own = LoadOwnCertificate(made.get()); !own.ok()) {
    return own;
  }
  if (absl::Status trust = SayWhomWeTrust(made.get()); !trust.ok()) {
    return trust;
  }
  if (made->own) {
    NoteOwnChain(made.get());
    made->server_only |=  // A CA can restrict the use too.
        VerifyOwn(*made, X509_PURPOSE_SSL_CLIENT) == X509_V_ERR_INVALID_PURPOSE;
  }
  return made;
}

std::shared_ptr<const Certificates> CertificatesOnDisk(
    const std::string& folder) {
  absl::StatusOr<CertificateFiles> files = ReadCertificateFiles(folder);
  if (!files.ok()) return nullptr;
  return UseCertificates(*std::move(files)).value_or(nullptr);
}

// OpenSSL reports the leaf, at depth 0, after all its issuers.
int CheckRevocation(const Certificates& trust, int fine,
                    X509_STORE_CTX* chain) {
  if (fine != 1 || X509_STORE_CTX_get_error_depth(chain) != 0) return fine;
  const int error =
      JudgeChain(trust, X509_STORE_CTX_get0_chain(chain), /*of_peer=*/true);
  if (error == X509_V_OK) return fine;
  X509_STORE_CTX_set_error(chain, error);
  return 0;
}

int VerifyPeer(const Certificates& trust, const SSL* connection,
               bool between_programs) {
  int purpose = between_programs ? X509_PURPOSE_ANY : X509_PURPOSE_SSL_SERVER;
  if (SSL_is_server(connection) == 1) purpose = X509_PURPOSE_SSL_CLIENT;
  return VerifyChain(trust, SSL_get0_peer_certificate(connection),
                     SSL_get_peer_cert_chain(connection), purpose,
                     X509_V_FLAG_NO_CHECK_TIME);
}

int VerifyOwn(const Certificates& trust, int purpose) {
  STACK_OF(X509)* behind = nullptr;
  SSL_CTX_get0_chain_certs(trust.context.get(), &behind);
  return VerifyChain(trust, SSL_CTX_get0_certificate(trust.context.get()),
                     behind, purpose, /*flags=*/0);
}

std::string VerifyErrorText(int error, const std::string& folder) {
  const char* text = X509_verify_cert_error_string(error);
  switch (error) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
      return absl::StrCat("no CA in ", folder,
                          "/ca.crt signed the certificate (", text, ")");
    case X509_V_ERR_INVALID_PURPOSE:
      return "the certificate's extendedKeyUsage or keyUsage does not allow "
             "this use (a node needs serverAuth and clientAuth, and a program "
             "needs clientAuth)";
    default:
      return text;
  }
}

std::vector<std::string> NamesOf(const X509* certificate) {
  std::vector<std::string> found;
  const Owned<GENERAL_NAMES> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    int type = 0;
    const void* value =
        GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &type);
    if (type == GEN_IPADD) {
      found.push_back(
          AddressText(static_cast<const ASN1_OCTET_STRING*>(value)));
    } else if (type == GEN_DNS || type == GEN_URI) {
      const auto* text = static_cast<const ASN1_STRING*>(value);
      found.emplace_back(
          reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
          static_cast<size_t>(ASN1_STRING_length(text)));
    }
  }
  return found;
}

bool IsOf(X509* certificate, const std::string& host) {
  asio::error_code no_address;
  asio::ip::make_address(host, no_address);
  if (!no_address) {
    return X509_check_ip_asc(certificate, host.c_str(), 0) == 1;
  }
  if (host.contains(':')) {
    return std::ranges::count(NamesOf(certificate), host) > 0;
  }
  return X509_check_host(certificate, host.data(), host.size(),
                         X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, nullptr) == 1;
}

std::string DateText(int64_t seconds) {
  const std::time_t time = seconds;
  std::tm parts = {};
  gmtime_r(&time, &parts);
  std::string text(32, '\0');
  text.resize(
      std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M UTC", &parts));
  return text;
}

int64_t EndOf(const X509* certificate) {
  return SecondsOf(X509_get0_notAfter(certificate));
}
int64_t BeginOf(const X509* certificate) {
  return SecondsOf(X509_get0_notBefore(certificate));
}

std::string TakeSslError() {
  const uint64_t error = ERR_peek_last_error();
  ERR_clear_error();
  const char* reason = error == 0 ? nullptr : ERR_reason_error_string(error);
  return reason == nullptr ? "" : reason;
}

}  // namespace raregistry::net
