// TlsCipher encrypts and decrypts a connection after its TLS handshake.
#ifndef RAREGISTRY_NET_TLS_TLS_CIPHER_H_
#define RAREGISTRY_NET_TLS_TLS_CIPHER_H_

#include <openssl/ssl.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "net/runtime/socket.h"

namespace raregistry::net {

struct FreeSsl {
  void operator()(SSL* ssl) const { SSL_free(ssl); }
};
using SslPtr = std::unique_ptr<SSL, FreeSsl>;

// The socket must outlive the result. It avoids OpenSSL's own socket I/O, which
// raises SIGPIPE when the other side is gone. Returns nullptr if out of memory.
SslPtr NewSsl(SSL_CTX* context, int descriptor);

class TlsCipher : public Cipher {
 public:
  // Called with OpenSSL's message if the other side rejects us after the
  // handshake. In TLS 1.3 it checks our certificate only then.
  using Refused = std::function<void(const std::string&)>;

  // Without `identifies`, the other side may act for somebody else, and the
  // cipher reports no certificate and no name.
  TlsCipher(SslPtr ssl, Refused refused, bool identifies)
      : ssl_(std::move(ssl)),
        identifies_(identifies),
        refused_(std::move(refused)) {}

  Transfer Receive(char* bytes, size_t size) override;
  Transfer Send(std::span<const iovec> buffers) override;
  bool FinishSending() override;
  bool Certifies(const std::string& name) const override;
  bool HasCertificate() const override { return Identity() != nullptr; }
  std::vector<std::string> Names() const override;
  const SSL* ssl() const { return ssl_.get(); }

 private:
  Transfer::Result WhyNot(int result);
  X509* Identity() const {
    return identifies_ ? SSL_get0_peer_certificate(ssl_.get()) : nullptr;
  }

  const SslPtr ssl_;
  const bool identifies_;
  Refused refused_;
  // A socket reports a reset only once, and an orderly end afterward.
  bool broken_ = false;
  uint32_t record_limit_ = 0;  // for the next record; 0 after all was sent
  std::string record_;         // what is encrypted together
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_TLS_CIPHER_H_
