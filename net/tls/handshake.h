// TlsHandshake drives one connection from its first byte to the end of its TLS
// handshake. It runs on the gate's thread.
#ifndef RAREGISTRY_NET_TLS_HANDSHAKE_H_
#define RAREGISTRY_NET_TLS_HANDSHAKE_H_

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <asio/steady_timer.hpp>
#include <functional>
#include <memory>
#include <string>

#include "net/runtime/socket.h"
#include "net/tls/call_policy.h"
#include "net/tls/certificates.h"
#include "net/tls/tls_cipher.h"
#include "net/tls/tls_gate.h"

namespace raregistry::net {

struct HandshakeTerms {
  std::shared_ptr<const Certificates> certificates;
  bool accepts = false;  // false for a dialed connection
  PlaintextFrom plaintext_from = PlaintextFrom::kNobody;
  bool both_certified = false;
  bool old_clients = false;
  bool between_programs = false;
  bool marks_direct = false;
  bool withholds_server_only = false;
  std::string name;     // that the certificate must have; empty: any
  std::string address;  // the address of the other side
  Gate::GivenUp given_up;
  // Schedules the first and most expensive step of an accepted handshake.
  std::function<void(std::function<void()>)> in_turn;
};

class TlsHandshake : public std::enable_shared_from_this<TlsHandshake> {
 public:
  // If the handshake failed, `socket` is closed and `why` gives the cause.
  using Ended =
      std::function<void(Handshake how, Socket socket, const std::string& why,
                         DialFailure failure)>;

  TlsHandshake(asio::io_context& io, Socket socket, HandshakeTerms terms,
               TlsCipher::Refused refused, Ended ended);
  ~TlsHandshake();
  TlsHandshake(const TlsHandshake&) = delete;
  TlsHandshake& operator=(const TlsHandshake&) = delete;

  void Begin();
  // Ends it as failed, and closes the socket immediately.
  void Abort(const std::string& why);

 private:
  void LookAtFirstByte();
  bool HasGone() const;
  void BeginTls();
  void ContinueHandshake();
  void WaitFor(asio::posix::stream_descriptor::wait_type what,
               void (TlsHandshake::*then)());
  void Finished();
  void Failed();
  void End(Handshake how, const std::string& why,
           DialFailure failure = DialFailure::kOther);
  void DrainUntilClosed();
  void Discard();
  static int Verify(int fine, X509_STORE_CTX* chain);

  Socket socket_;
  const HandshakeTerms terms_;
  TlsCipher::Refused refused_;
  Ended ended_;
  asio::posix::stream_descriptor watch_;
  asio::steady_timer deadline_;
  SslPtr ssl_;
  std::string refused_certificate_;
};

// Describes a certificate's owner and validity period, for a message.
std::string AboutCertificate(X509* certificate);
asio::ip::tcp::endpoint OtherEnd(const Socket& socket);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_HANDSHAKE_H_
