// Handshaking: one connection between its first byte and the end of its TLS
// handshake, in the gate's thread.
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
  bool accepts = false;  // else it has dialled
  PlaintextFrom plaintext_from = PlaintextFrom::kNobody;
  bool both_certified = false;
  bool old_clients = false;
  bool between_programs = false;
  bool marks_direct = false;
  std::string name;     // that the certificate must have; empty: any
  std::string address;  // what was dialled, or who has
  Gate::GivenUp given_up;
  // Runs the first and longest step of an accepted handshake, when it is its
  // turn.
  std::function<void(std::function<void()>)> in_turn;
};

class Handshaking : public std::enable_shared_from_this<Handshaking> {
 public:
  // With a socket that is closed if it failed; `why` then says so.
  using Ended =
      std::function<void(Handshake how, Socket socket, const std::string& why,
                         DialFailure failure)>;

  Handshaking(asio::io_context& io, Socket socket, HandshakeTerms terms,
              TlsCipher::Refused refused, Ended ended);
  void Begin();
  // Ends it as failed, and closes the socket immediately.
  void Abort(const std::string& why);

 private:
  void LookAtFirstByte();
  bool HasGone() const;
  void BeginTls();
  void GoOn();
  void WaitFor(asio::posix::stream_descriptor::wait_type what,
               void (Handshaking::*then)());
  void Finished();
  void Failed();
  void End(Handshake how, const std::string& why,
           DialFailure failure = DialFailure::kOther);
  void ReadUntilItHears();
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

// Whose certificate it is, and from when to when, for a message.
std::string AboutCertificate(X509* certificate);
asio::ip::tcp::endpoint OtherEnd(const Socket& socket);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_HANDSHAKE_H_
