#include "net/tls/tls_gate.h"

#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <asio.hpp>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <deque>
#include <map>
#include <mutex>
#include <set>
#include <string_view>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/runtime/address.h"
#include "net/runtime/descriptors.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/unproven_connections.h"
#include "net/tls/call_policy.h"
#include "net/tls/certificates.h"
#include "net/tls/dial_failures.h"
#include "net/tls/handshake.h"
#include "net/tls/log_text.h"
#include "net/tls/tls_files.h"

namespace raregistry::net {
namespace {

// The limit on incoming handshakes, counted from their first byte. With more
// handshakes, the waiting peers would time out.
constexpr size_t kHandshakesMax = 500;
constexpr auto kReadEvery = std::chrono::seconds(5);
constexpr size_t kPlainAddressesMax = 1'000;
// Whether an address that took no TLS has it now.
constexpr auto kLookAgain = std::chrono::seconds(10);

// Concurrent handshakes each take as long as all of them together. Without a
// limit, a program's first handshake would wait for its last, and time out.
constexpr size_t kDialsAtOnce = 16;

using Clock = std::chrono::steady_clock;

// Each accepted connection has its own flag, whose address identifies it.
uint64_t KeyOf(const Gate::GivenUp& flag) {
  return reinterpret_cast<uintptr_t>(flag.get());
}

}  // namespace

class TlsGate::Impl : public std::enable_shared_from_this<Impl> {
 public:
  explicit Impl(TlsOptions options)
      : options_(std::move(options)),
        files_({.folder = options_.folder,
                .own = options_.serves,
                .trusted = options_.both_certified || !options_.serves,
                .host = options_.own_host,
                .verifies_own = options_.verifies_own,
                .needs_client_use = options_.needs_client_use,
                .tells_only_lists = options_.tells_only_lists},
               [this](bool trouble, const std::string& text) {
                 if (options_.tell) options_.tell(trouble, text);
               }) {}

  TlsFiles& files() { return files_; }
  void Start();
  void Stop();
  void Post(std::function<void()> work) { asio::post(io_, std::move(work)); }

  struct Running;  // all of them

  // A connection that wants to pass.
  struct Attempt {
    bool accepts = false;  // false for an outgoing connection
    std::string address;   // the address of the other side
    GivenUp given_up;
    Done done;
    asio::ip::tcp::endpoint other = {};
    bool only_looks = false;  // whether there is TLS now
  };
  void Shake(Socket socket, Attempt attempt);
  void Dial(Socket socket, Attempt attempt);
  void Evict(uint64_t key, const std::string& why);
  void ReadRegularly();
  void SetPlaintext(PlaintextFrom from, bool dials);
  void SetBothCertified(bool both);

  uint64_t edition() const { return edition_; }
  bool KeepsPlaintext(const Socket& socket, const std::string& dialled);
  bool KeepsEncrypted(const SSL* ssl, const std::string& dialled) const;
  std::shared_ptr<const Certificates> certificates() const {
    return files_.in_use();
  }
  TlsFigures figures() const;
  const DialFailures& failures() const { return failures_; }

 private:
  void DialNext();
  void TakeTurn(const Attempt& attempt, std::function<void()> step);
  void RunTurn();
  std::string NameFor(const Attempt& attempt) const;
  TlsCipher::Refused RefusalOf(const Attempt& attempt);
  void Ended(const Attempt& attempt, Handshake how, Socket socket,
             const std::string& why, DialFailure failure = DialFailure::kOther);
  bool SpeaksPlaintext(const std::string& address) const;
  bool NotePlaintext(const Attempt& attempt, DialFailure failure);
  void RecheckPlaintextPeers();
  void Connect(const asio::ip::tcp::endpoint& to, const Done& done);
  void Tell(LogLimiter* limiter, bool trouble, const std::string& text);

  TlsOptions options_;  // plaintext and certificates: under mutex_
  TlsFiles files_;
  DialFailures failures_;
  asio::io_context io_;
  asio::executor_work_guard<asio::io_context::executor_type> work_{
      io_.get_executor()};
  asio::steady_timer timer_{io_};

  mutable std::mutex mutex_;
  // Dialled addresses that took no TLS: where that was, and when to see again.
  struct Plain {
    asio::ip::tcp::endpoint at;
    Clock::time_point look;
  };
  std::map<std::string, Plain> plain_;  // under mutex_
  std::atomic<uint64_t> edition_ = 1;
  std::array<std::atomic<uint64_t>, kHandshakes> ended_ = {};

  const pid_t process_ = getpid();
  std::thread thread_;
  // Only the gate's thread uses these fields.
  std::map<uint64_t, std::weak_ptr<TlsHandshake>> accepted_;  // by KeyOf
  UnprovenConnections handshakes_;  // those of them that have begun TLS
  size_t dials_ = 0;
  std::deque<std::pair<Socket, Attempt>> waiting_dials_;
  std::deque<std::function<void()>> turns_;
  // Accepted connections have their own limiter, so that unauthenticated
  // callers cannot suppress the messages about other nodes.
  LogLimiter accept_log_;
  LogLimiter dial_log_{1'000};
};

// ------------------------------------------------------------- connections

// A program may end while it has clients. OpenSSL then frees what it has, and
// the thread would use it all the same.
struct TlsGate::Impl::Running {
  static Running& Get() {
    static auto* const all = new Running;
    return *all;
  }
  // After OpenSSL has asked to be called at the end, so that this comes first.
  Running() {
    std::atexit([] {
      Running& all = Get();
      const std::lock_guard<std::mutex> lock(all.mutex);
      for (Impl* impl : all.gates) impl->Stop();
    });
  }
  void Add(Impl* impl) {
    const std::lock_guard<std::mutex> lock(mutex);
    gates.insert(impl);
  }
  void Remove(Impl* impl) {
    const std::lock_guard<std::mutex> lock(mutex);
    gates.erase(impl);
  }
  std::mutex mutex;
  std::set<Impl*> gates;
};

void TlsGate::Impl::ReadRegularly() {
  const std::shared_ptr<const Certificates> before = certificates();
  files_.Watch();
  if (certificates() != before) ++edition_;
  RecheckPlaintextPeers();
  timer_.expires_after(kReadEvery);
  timer_.async_wait([this](const asio::error_code& error) {
    if (!error) ReadRegularly();
  });
}

void TlsGate::Impl::Start() {
  Post([this] { ReadRegularly(); });
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "rareg-tls");
    io_.run();
  });
  Running::Get().Add(this);
}

// A forked child has the object, but not its thread.
void TlsGate::Impl::Stop() {
  if (!thread_.joinable()) return;
  if (getpid() != process_) {
    // Forget the handle, which may now denote one of the child's own threads.
    std::construct_at(&thread_);
    return;
  }
  io_.stop();
  thread_.join();
}

// The name for which the other side's certificate must be valid, if any.
std::string TlsGate::Impl::NameFor(const Attempt& attempt) const {
  if (options_.between_programs) return "";
  if (attempt.accepts || !options_.name.empty()) return options_.name;
  const absl::StatusOr<Address> dialled = ParseAddress(attempt.address);
  return dialled.ok() ? dialled->host : attempt.address;
}

void TlsGate::Impl::Dial(Socket socket, Attempt attempt) {
  std::erase_if(waiting_dials_,
                [](const auto& dial) { return dial.second.given_up->load(); });
  // Newest first: in a crowd, the oldest would time out during its handshake.
  waiting_dials_.emplace_front(std::move(socket), std::move(attempt));
  DialNext();
}

// Starts handshakes one at a time, and runs all ready work between two starts.
// Otherwise no handshake would complete under load:
//   1. 500 programs connect, each with a timeout of one second. The first step
//      of a handshake takes 4 ms.
//   2. After 2 s all first steps are done, but every program has given up.
void TlsGate::Impl::TakeTurn(const Attempt& attempt,
                             std::function<void()> step) {
  const uint64_t key = KeyOf(attempt.given_up);
  handshakes_.Add(key, attempt.address);
  if (handshakes_.size() > kHandshakesMax) {
    Evict(handshakes_.Victim().value_or(key),
          "too many TLS handshakes are in progress");
  }
  turns_.emplace_back(
      [this, key, host = attempt.address, step = std::move(step)] {
        // It counts as new again. Otherwise a crowd would evict every handshake
        // directly after its expensive first step, and none would finish.
        if (accepted_.contains(key)) handshakes_.Add(key, host);
        step();
      });
  if (turns_.size() == 1) Post([this] { RunTurn(); });
}

void TlsGate::Impl::Evict(uint64_t key, const std::string& why) {
  const auto found = accepted_.find(key);
  if (found == accepted_.end()) return;
  if (const auto handshake = found->second.lock()) handshake->Abort(why);
}

void TlsGate::Impl::RunTurn() {
  turns_.front()();
  turns_.pop_front();
  if (!turns_.empty()) Post([this] { RunTurn(); });
}

void TlsGate::Impl::DialNext() {
  while (dials_ < kDialsAtOnce && !waiting_dials_.empty()) {
    auto [socket, attempt] = std::move(waiting_dials_.front());
    waiting_dials_.pop_front();
    Shake(std::move(socket), std::move(attempt));
  }
}

void TlsGate::Impl::Shake(Socket socket, Attempt attempt) {
  if (attempt.given_up->load()) return;
  attempt.other = OtherEnd(socket);
  if (attempt.accepts) {
    attempt.address = socket.OtherHost();
  } else if (!attempt.only_looks && SpeaksPlaintext(attempt.address)) {
    return Ended(attempt, Handshake::kPlaintext, std::move(socket), "");
  }
  const std::shared_ptr<const Certificates> certificates = this->certificates();
  if (certificates == nullptr) {
    return Ended(attempt, Handshake::kFailed, Socket(),
                 absl::StrCat(files_.Read().message()));
  }
  dials_ += attempt.accepts ? 0 : 1;
  HandshakeTerms terms{.certificates = certificates,
                       .accepts = attempt.accepts,
                       .old_clients = options_.old_clients,
                       .between_programs = options_.between_programs,
                       .marks_direct = options_.marks_direct,
                       .withholds_server_only = options_.withholds_server_only,
                       .name = NameFor(attempt),
                       .address = attempt.address,
                       .given_up = attempt.given_up,
                       .in_turn = [this, attempt](std::function<void()> step) {
                         TakeTurn(attempt, std::move(step));
                       }};
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    terms.plaintext_from = options_.plaintext_from;
    terms.both_certified = options_.both_certified;
  }
  const uint64_t key = KeyOf(attempt.given_up);
  const auto handshake = std::make_shared<TlsHandshake>(
      io_, std::move(socket), std::move(terms), RefusalOf(attempt),
      [this, attempt, key](Handshake how, Socket passed, const std::string& why,
                           DialFailure failure) {
        accepted_.erase(key);
        handshakes_.Remove(key);
        dials_ -= attempt.accepts ? 0 : 1;
        Ended(attempt, how, std::move(passed), why, failure);
        DialNext();
      });
  if (attempt.accepts) accepted_.emplace(key, handshake);
  handshake->Begin();
}

// In TLS 1.3 the other side looks at our certificate after the handshake.
TlsCipher::Refused TlsGate::Impl::RefusalOf(const Attempt& attempt) {
  if (attempt.accepts) return nullptr;
  return [weak = weak_from_this(), attempt](const std::string& why) {
    const std::shared_ptr<Impl> self = weak.lock();
    if (self == nullptr) return;
    const std::shared_ptr<const Certificates> own = self->certificates();
    const char* const cause =
        own == nullptr || !own->own
            ? " requires a client certificate, but there is none in "
        : own->server_only && self->options_.withholds_server_only
            ? " requires a client certificate, but only a server's is in "
            : " rejected the certificate in ";
    const std::string text = absl::StrCat(EscapeForLog(attempt.address), cause,
                                          self->options_.folder, ": ", why);
    self->failures_.Failed(attempt.address, text, /*after_handshake=*/true);
    self->NotePlaintext(attempt, DialFailure::kOther);
    self->Post([impl = self.get(), text] {
      impl->Tell(&impl->dial_log_, true, text);
    });
  };
}

void TlsGate::Impl::Ended(const Attempt& attempt, Handshake how, Socket socket,
                          const std::string& why, DialFailure failure) {
  ++ended_[static_cast<size_t>(how)];
  if (how == Handshake::kOk) files_.TellOfLists();
  // A dialled address may come from the hello of another node.
  const std::string address = EscapeForLog(attempt.address);
  LogLimiter* log = attempt.accepts ? &accept_log_ : &dial_log_;
  if (socket.is_open()) {
    if (!attempt.accepts) failures_.HandshakeFinished(attempt.address);
    if (how == Handshake::kOk && !attempt.accepts && options_.looks_again) {
      Tell(log, false, absl::StrCat("connected to ", address, " over TLS"));
    }
    return attempt.done(std::move(socket));
  }
  // OpenSSL calls what the other side has sent an alert.
  if (attempt.accepts && how == Handshake::kFailed &&
      why.find(" alert ") != why.npos) {
    Tell(log, true,
         absl::StrCat(address,
                      " refused the TLS handshake with this node: ", why));
  } else if (!why.empty()) {
    Tell(log, true,
         absl::StrCat(
             attempt.accepts ? "refused a connection from " : "cannot reach ",
             address, attempt.accepts ? ": " : " over TLS: ", why));
  }
  if (attempt.accepts) return attempt.done(Socket());
  const bool retries = NotePlaintext(attempt, failure);
  // A program without a certificate is no fault where plaintext is allowed.
  // An abandoned dial has no cause, and must not hide that of an earlier dial.
  if (!why.empty() && !(options_.between_programs && retries)) {
    failures_.Failed(attempt.address, absl::StrCat(address, ": ", why),
                     /*after_handshake=*/false);
  }
  if (!retries || attempt.only_looks) return attempt.done(Socket());
  Connect(attempt.other, attempt.done);
}

// --------------------------------------------------------------- plaintext

bool TlsGate::Impl::SpeaksPlaintext(const std::string& address) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return options_.dials_plaintext && plain_.contains(address);
}

// False if it must not be dialled without TLS.
bool TlsGate::Impl::NotePlaintext(const Attempt& attempt, DialFailure failure) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!RetriesInPlaintext(options_, failure)) return false;
  // A server that restarts also ends a handshake early. Its successor must not
  // be dialled in plaintext, so each dial of a program begins with TLS.
  if (options_.between_programs) return true;
  if (plain_.size() >= kPlainAddressesMax) plain_.clear();
  plain_[attempt.address] = {attempt.other, Clock::now() + kLookAgain};
  return true;
}

// An address that took no TLS is dialled without, until it has TLS. A
// connection that works is given up only then.
void TlsGate::Impl::RecheckPlaintextPeers() {
  std::vector<std::pair<std::string, asio::ip::tcp::endpoint>> due;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    const Clock::time_point now = Clock::now();
    for (auto& [address, plain] : plain_) {
      if (now < plain.look) continue;
      plain.look = now + kLookAgain;
      due.emplace_back(address, plain.at);
    }
    if (!options_.looks_again) {  // the next dial sees
      for (const auto& [address, at] : due) plain_.erase(address);
      return;
    }
  }
  for (const auto& [address, at] : due) {
    Connect(at, [this, address = address](Socket socket) {
      if (!socket.is_open()) return;
      const auto done = [this, address](const Socket& passed) {
        if (!passed.is_open()) return;
        const std::lock_guard<std::mutex> lock(mutex_);
        plain_.erase(address);
        ++edition_;
      };
      Shake(std::move(socket),
            {.address = address,
             .given_up = std::make_shared<std::atomic<bool>>(false),
             .done = done,
             .only_looks = true});
    });
  }
}

void TlsGate::Impl::Connect(const asio::ip::tcp::endpoint& to,
                            const Done& done) {
  const auto socket = std::make_shared<asio::ip::tcp::socket>(io_);
  // Closed in programs that this one starts, from its first moment.
  const int descriptor = NewDescriptor([&] {
    return ::socket(to.protocol().family(), SOCK_STREAM | SOCK_CLOEXEC, 0);
  });
  asio::error_code error;
  if (descriptor >= 0) socket->assign(to.protocol(), descriptor, error);
  if (descriptor < 0 || error) return done(Socket());
  socket->async_connect(to, [socket, done](const asio::error_code& failed) {
    done(failed ? Socket() : Socket(socket->release()));
  });
}

bool TlsGate::Impl::KeepsPlaintext(const Socket& socket,
                                   const std::string& dialled) {
  const bool local = socket.IsLocal();
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    const bool keeps =
        !dialled.empty()
            ? options_.dials_plaintext &&
                  (!options_.looks_again || plain_.contains(dialled))
            : options_.plaintext_from == PlaintextFrom::kEverybody ||
                  (options_.plaintext_from == PlaintextFrom::kThisMachine &&
                   local);
    if (keeps || !dialled.empty()) return keeps;
  }
  Post([this, from = socket.OtherHost()] {
    Tell(&accept_log_, true,
         absl::StrCat(
             "closed a connection from ", from,
             ": the other side does not use TLS, which this port requires"));
  });
  return false;
}

// A member that is refused comes back several times a second.
void TlsGate::Impl::Tell(LogLimiter* limiter, bool trouble,
                         const std::string& text) {
  if (!options_.tell || !options_.tells_connections) return;
  if (const auto line = limiter->Filter(text, Now())) {
    options_.tell(trouble, *line);
  }
}

void TlsGate::Impl::SetPlaintext(PlaintextFrom from, bool dials) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (options_.plaintext_from != from || options_.dials_plaintext != dials) {
    ++edition_;
  }
  options_.plaintext_from = from;
  options_.dials_plaintext = dials;
}

void TlsGate::Impl::SetBothCertified(bool both) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (std::exchange(options_.both_certified, both) != both) ++edition_;
}

// By today's settings and files. A certificate that has ended meanwhile is no
// reason: the members of a cluster whose certificates end at midnight would all
// lose each other.
bool TlsGate::Impl::KeepsEncrypted(const SSL* ssl,
                                   const std::string& dialled) const {
  X509* other = SSL_get0_peer_certificate(ssl);
  if (other == nullptr) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return !options_.both_certified;
  }
  const std::string name =
      NameFor({.accepts = dialled.empty(), .address = dialled});
  const std::shared_ptr<const Certificates> now = certificates();
  return now != nullptr && (name.empty() || IsOf(other, name)) &&
         VerifyPeer(*now, ssl, options_.between_programs) == X509_V_OK;
}

TlsFigures TlsGate::Impl::figures() const {
  TlsFigures figures;
  for (size_t i = 0; i < kHandshakes; ++i) figures.handshakes[i] = ended_[i];
  figures.current = files_.current();
  const std::shared_ptr<const Certificates> certificates = this->certificates();
  if (certificates == nullptr) return figures;
  const Expiry trusted = certificates->trusted_expiry.Get();
  figures.own_ends = certificates->own_expiry.ends;
  figures.own_renew_by = certificates->own_expiry.renew_by;
  figures.trusted_ends = trusted.ends;
  figures.trusted_renew_by = trusted.renew_by;
  figures.revoked_ends = certificates->revoked_ends;
  return figures;
}

// --------------------------------------------------------------- the gate

absl::StatusOr<std::shared_ptr<TlsGate>> TlsGate::Open(
    const TlsOptions& options, std::shared_ptr<const Certificates> previous) {
  ReserveStandardDescriptors();
  auto impl = std::make_shared<Impl>(options);
  absl::Status read = impl->files().ReadAfter(std::move(previous));
  if (!read.ok()) return read;
  impl->Start();
  return std::shared_ptr<TlsGate>(new TlsGate(std::move(impl)));
}

std::shared_ptr<TlsGate> TlsGate::OpenLater(const TlsOptions& options) {
  ReserveStandardDescriptors();
  auto impl = std::make_shared<Impl>(options);
  static_cast<void>(impl->files().Read());  // each dial says what is wrong
  impl->Start();
  return std::shared_ptr<TlsGate>(new TlsGate(std::move(impl)));
}

TlsGate::TlsGate(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
TlsGate::~TlsGate() {
  Impl::Running::Get().Remove(impl_.get());
  impl_->Stop();
}

void TlsGate::Accept(Socket socket, GivenUp given_up, Done done) {
  impl_->Post([impl = impl_.get(), given_up, done = std::move(done),
               owned = std::make_shared<Socket>(std::move(socket))] {
    impl->Shake(std::move(*owned),
                {.accepts = true, .given_up = given_up, .done = done});
  });
}

void TlsGate::Evict(GivenUp accepted) {
  impl_->Post([impl = impl_.get(), accepted = std::move(accepted)] {
    impl->Evict(KeyOf(accepted),
                "the port has reached its connection limit, and this "
                "connection had not finished its handshake");
  });
}

void TlsGate::Dial(Socket socket, const std::string& address, GivenUp given_up,
                   Done done) {
  impl_->Post([impl = impl_.get(), address, given_up, done = std::move(done),
               owned = std::make_shared<Socket>(std::move(socket))] {
    impl->Dial(std::move(*owned),
               {.address = address, .given_up = given_up, .done = done});
  });
}

uint64_t TlsGate::edition() const { return impl_->edition(); }

bool TlsGate::Trusts(const Socket& socket, const std::string& dialled) {
  if (socket.cipher() == nullptr) {
    return impl_->KeepsPlaintext(socket, dialled);
  }
  return impl_->KeepsEncrypted(
      static_cast<const TlsCipher*>(socket.cipher())->ssl(), dialled);
}

void TlsGate::ReadFilesAgain() {
  impl_->Post([impl = impl_.get()] { impl->ReadRegularly(); });
}
void TlsGate::SetPlaintext(PlaintextFrom from, bool dials) {
  impl_->SetPlaintext(from, dials);
}
void TlsGate::SetBothCertified(bool both) { impl_->SetBothCertified(both); }
TlsFigures TlsGate::figures() const { return impl_->figures(); }
std::shared_ptr<const Certificates> TlsGate::certificates() const {
  return impl_->certificates();
}
std::string TlsGate::trouble() const { return impl_->failures().Last(); }
std::string TlsGate::RecentFailureAt(const std::string& address) const {
  return impl_->failures().RecentAt(address);
}

}  // namespace raregistry::net
