#include "net/tls/handshake.h"

#include <openssl/err.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <asio/ip/tcp.hpp>
#include <cerrno>
#include <chrono>
#include <ctime>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "net/runtime/address.h"
#include "net/tls/direct_mark.h"
#include "net/tls/log_text.h"

namespace raregistry::net {
namespace {

constexpr auto kHandshakeMax = std::chrono::seconds(10);
// How long a refused connection stays open, so that the peer can read why.
constexpr auto kDrainTimeMax = std::chrono::seconds(1);
// The first byte of a TLS handshake. No HTTP request and no RaRegistry frame
// begins with this byte.
constexpr char kHandshakeRecord = 0x16;

Handshake KindOf(int64_t verify_error) {
  switch (verify_error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return Handshake::kExpired;
    case X509_V_ERR_CERT_REVOKED:
      return Handshake::kRevoked;
    default:
      return Handshake::kUntrusted;
  }
}

}  // namespace

std::string AboutCertificate(X509* certificate) {
  if (certificate == nullptr) return "the other side has no certificate";
  const std::vector<std::string> names = NamesOf(certificate);
  return absl::StrCat(
      "its certificate ",
      names.empty() ? "has no subject alternative name"
                    : "is for " + EscapeForLog(absl::StrJoin(names, ", ")),
      ", valid from ", DateText(BeginOf(certificate)), " to ",
      DateText(EndOf(certificate)));
}

asio::ip::tcp::endpoint OtherEnd(const Socket& socket) {
  asio::ip::tcp::endpoint other;
  socklen_t size = other.capacity();
  if (getpeername(socket.descriptor(), other.data(), &size) != 0) return {};
  other.resize(size);
  return other;
}

TlsHandshake::TlsHandshake(asio::io_context& io, Socket socket,
                           HandshakeTerms terms, TlsCipher::Refused refused,
                           Ended ended)
    : socket_(std::move(socket)),
      terms_(std::move(terms)),
      refused_(std::move(refused)),
      ended_(std::move(ended)),
      watch_(io),
      deadline_(io) {}

// A gate that stops destroys its unfinished handshakes. Only `socket_` may
// close the descriptor, whose number another thread can reuse at once.
TlsHandshake::~TlsHandshake() {
  if (watch_.is_open()) watch_.release();
}

void TlsHandshake::Begin() {
  asio::error_code error;
  watch_.assign(socket_.descriptor(), error);
  if (error) return End(Handshake::kFailed, error.message());
  deadline_.expires_after(kHandshakeMax);
  deadline_.async_wait([self = shared_from_this()](asio::error_code stopped) {
    if (!stopped) self->End(Handshake::kFailed, "the TLS handshake timed out");
  });
  if (terms_.accepts) return LookAtFirstByte();
  BeginTls();
}

void TlsHandshake::Abort(const std::string& why) {
  if (!ended_) return;
  ssl_.reset();  // so that End does not wait for the other side
  End(Handshake::kFailed, why);
  socket_.Close();
}

void TlsHandshake::LookAtFirstByte() {
  char first = 0;
  const ssize_t got =
      recv(socket_.descriptor(), &first, 1, MSG_PEEK | MSG_DONTWAIT);
  if (got < 0 && errno == EAGAIN) {
    return WaitFor(asio::posix::stream_descriptor::wait_read,
                   &TlsHandshake::LookAtFirstByte);
  }
  if (got <= 0) return End(Handshake::kFailed, "");  // the peer is gone
  if (first == kHandshakeRecord) {
    return terms_.in_turn([self = shared_from_this()] {
      if (!self->ended_) return;
      if (self->HasGone()) return self->End(Handshake::kFailed, "");
      self->BeginTls();
    });
  }
  const bool allowed = terms_.plaintext_from == PlaintextFrom::kEverybody ||
                       (terms_.plaintext_from == PlaintextFrom::kThisMachine &&
                        socket_.IsLocal());
  if (allowed) return End(Handshake::kPlaintext, "");
  End(Handshake::kFailed,
      "the other side does not use TLS, which this port requires");
}

// Whether the peer has closed the connection while its handshake was queued.
bool TlsHandshake::HasGone() const {
  pollfd socket{.fd = socket_.descriptor(), .events = POLLRDHUP, .revents = 0};
  return poll(&socket, 1, 0) > 0;
}

void TlsHandshake::BeginTls() {
  const Certificates& own = *terms_.certificates;
  ssl_ = NewSsl(own.context.get(), socket_.descriptor());
  if (ssl_ == nullptr || (!terms_.accepts && terms_.marks_direct &&
                          !OfferDirectMark(ssl_.get()))) {
    return End(Handshake::kFailed, "out of memory");
  }
  SSL* ssl = ssl_.get();
  SSL_set_app_data(ssl, this);
  SSL_set_min_proto_version(
      ssl, terms_.old_clients ? TLS1_2_VERSION : TLS1_3_VERSION);
  if (terms_.accepts) {
    // If a certificate is required and no CA is trusted, every peer is refused.
    const int asks = terms_.both_certified
                         ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT
                     : own.trusts ? SSL_VERIFY_PEER
                                  : SSL_VERIFY_NONE;
    SSL_set_verify(ssl, asks, &Verify);
    SSL_set_accept_state(ssl);
  } else {
    const absl::StatusOr<Address> dialled = ParseAddress(terms_.address);
    asio::error_code is_name;
    if (dialled.ok()) asio::ip::make_address(dialled->host, is_name);
    if (is_name) SSL_set_tlsext_host_name(ssl, dialled->host.c_str());
    // Many programs have a certificate for client use only. A caller does not
    // check the server's name either.
    if (terms_.between_programs) SSL_set_purpose(ssl, X509_PURPOSE_ANY);
    if (terms_.withholds_server_only && own.server_only) SSL_certs_clear(ssl);
    SSL_set_verify(ssl, SSL_VERIFY_PEER, &Verify);
    SSL_set_connect_state(ssl);
  }
  ContinueHandshake();
}

// OpenSSL discards a certificate that it rejects. This callback runs earlier,
// so that the diagnostic log can name the certificate.
int TlsHandshake::Verify(int fine, X509_STORE_CTX* chain) {
  const auto* ssl = static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto* self = static_cast<TlsHandshake*>(SSL_get_app_data(ssl));
  if (CheckRevocation(*self->terms_.certificates, fine, chain) == 1) return 1;
  self->refused_certificate_ =
      AboutCertificate(X509_STORE_CTX_get0_cert(chain));
  return 0;
}

void TlsHandshake::ContinueHandshake() {
  if (terms_.given_up->load()) return End(Handshake::kFailed, "");
  using Watch = asio::posix::stream_descriptor;
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_.get());
  if (result == 1) return Finished();
  switch (SSL_get_error(ssl_.get(), result)) {
    case SSL_ERROR_WANT_READ:
      return WaitFor(Watch::wait_read, &TlsHandshake::ContinueHandshake);
    case SSL_ERROR_WANT_WRITE:
      return WaitFor(Watch::wait_write, &TlsHandshake::ContinueHandshake);
    default:
      return Failed();
  }
}

void TlsHandshake::WaitFor(asio::posix::stream_descriptor::wait_type what,
                           void (TlsHandshake::*then)()) {
  watch_.async_wait(
      what, [self = shared_from_this(), then](const asio::error_code& error) {
        if (!error && self->ended_) (self.get()->*then)();
      });
}

void TlsHandshake::Finished() {
  X509* other = SSL_get0_peer_certificate(ssl_.get());
  const std::string& name = terms_.name;
  if (!name.empty() && other != nullptr && !IsOf(other, name)) {
    return End(Handshake::kWrongName,
               absl::StrCat("the other side is not ", EscapeForLog(name), ": ",
                            AboutCertificate(other)));
  }
  const bool may_relay =
      terms_.accepts && terms_.between_programs && !HasDirectMark(ssl_.get());
  socket_.Encrypt(std::make_unique<TlsCipher>(
      std::move(ssl_), std::move(refused_), /*identifies=*/!may_relay));
  End(Handshake::kOk, "");
}

void TlsHandshake::Failed() {
  const int64_t verified = SSL_get_verify_result(ssl_.get());
  const std::string error = TakeSslError();
  if (verified != X509_V_OK) {
    const std::string why = VerifyErrorText(static_cast<int>(verified),
                                            terms_.certificates->files.folder);
    return End(KindOf(verified), absl::StrCat(why, ": ", refused_certificate_,
                                              "; the current time is ",
                                              DateText(std::time(nullptr))));
  }
  if (error.find("peer did not return a certificate") != error.npos) {
    return End(Handshake::kUntrusted,
               "the other side presented no certificate");
  }
  // A client abandons its other dials once one node has responded.
  if (terms_.accepts && error.empty()) return End(Handshake::kFailed, "");
  const bool no_server_hello =
      SSL_get_state(ssl_.get()) == TLS_ST_CW_CLNT_HELLO;
  End(Handshake::kFailed,
      error.empty()
          ? "the other side does not use TLS, or aborted the handshake"
          : error,
      no_server_hello ? DialFailure::kNoTls : DialFailure::kOther);
}

void TlsHandshake::End(Handshake how, const std::string& why,
                       DialFailure failure) {
  if (!ended_) return;
  const Ended ended = std::exchange(ended_, nullptr);
  if (how == Handshake::kOk || how == Handshake::kPlaintext) {
    deadline_.cancel();
    watch_.release();  // the socket stays open
    return ended(how, std::move(socket_), why, failure);
  }
  ended(how, Socket(), why, failure);
  if (terms_.accepts && ssl_ != nullptr) return DrainUntilClosed();
  deadline_.cancel();
  if (watch_.is_open()) watch_.release();
}

// The peer may already have sent its request. Closing a socket with unread
// bytes resets the connection, and the peer would never learn why it was
// refused.
void TlsHandshake::DrainUntilClosed() {
  ::shutdown(socket_.descriptor(), SHUT_WR);
  deadline_.expires_after(kDrainTimeMax);
  deadline_.async_wait([self = shared_from_this()](asio::error_code stopped) {
    if (!stopped && self->watch_.is_open()) self->watch_.release();
  });
  Discard();
}

void TlsHandshake::Discard() {
  char bytes[4096];
  ssize_t got = 0;
  // This limit keeps a fast sender from delaying the other handshakes.
  int reads_left = 16;
  do {
    got = recv(socket_.descriptor(), bytes, sizeof(bytes), MSG_DONTWAIT);
  } while (got > 0 && --reads_left > 0);
  if (got > 0 || (got < 0 && errno == EAGAIN)) {
    return watch_.async_wait(
        asio::posix::stream_descriptor::wait_read,
        [self = shared_from_this()](const asio::error_code& error) {
          if (!error && self->watch_.is_open()) self->Discard();
        });
  }
  deadline_.cancel();
  watch_.release();
}

}  // namespace raregistry::net
