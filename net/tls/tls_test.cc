// TLS between two transports of one loop, with certificates that the tests
// make.
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/tcp_transport.h"
#include "net/tls/call_policy.h"
#include "net/tls/certificates.h"
#include "net/tls/certificates_for_tests.h"
#include "net/tls/log_text.h"
#include "net/tls/tls_gate.h"

namespace raregistry::net {
namespace {

using registry::ConnectionId;
using registry::Listener;

constexpr int64_t kDay = int64_t{24} * 3600;

struct Side : TurnHandler {
  void OnTime(raft::Time) override {}
  void OnAccepted(ConnectionId id, Listener) override { last = id, ++entered; }
  void OnOpened(ConnectionId id) override { last = id, ++entered; }
  void OnBytes(ConnectionId, std::string_view bytes) override {
    received += bytes;
  }
  void OnClosed(ConnectionId) override { ++closed; }
  void OnEnded(ConnectionId) override { ++ended; }
  void OnTurnEnd() override {}
  raft::Time NextDeadline() const override { return raft::Time::Never(); }

  ConnectionId last;
  int entered = 0, closed = 0, ended = 0;
  std::string received;
};

class TlsTest : public ::testing::Test {
 protected:
  std::string Folder(const std::string& name) {
    return ::testing::TempDir() + "/" +
           ::testing::UnitTest::GetInstance()->current_test_info()->name() +
           "-" + name;
  }
  TlsOptions With(const std::string& name, const IssuedForTests& issued,
                  const std::string& trusted, const std::string& revoked = "") {
    WriteDirectoryForTests(Folder(name), issued, trusted, revoked);
    return {.folder = Folder(name),
            .tell = [this, name](bool, const std::string& text) {
              loop_.Post([this, name, text] { said_[name] += text + "\n"; });
            }};
  }
  // `serves` accepts what `asks` dials; both may be null.
  void Open(std::shared_ptr<Gate> serves, std::shared_ptr<Gate> asks) {
    server_ = std::make_unique<TcpTransport>(
        &loop_,
        TcpOptions{.resets = false, .gates = {.clients = std::move(serves)}});
    client_ = std::make_unique<TcpTransport>(
        &loop_,
        TcpOptions{.resets = resets_, .gates = {.dialled = std::move(asks)}});
    const auto address = server_->Bind("127.0.0.1:0", Listener::kClient);
    ASSERT_TRUE(address.ok());
    address_ = *address;
    ASSERT_TRUE(server_->Start(&there_).ok());
    ASSERT_TRUE(client_->Start(&here_).ok());
    client_->Connect(address_);
  }
  void Until(const std::function<bool()>& done) { loop_.RunUntil(done); }
  void UntilSaid(const std::string& name, const std::string& text) {
    Until([&] { return said_[name].find(text) != std::string::npos; });
  }
  void ExpectTalk() {
    Until([this] { return here_.entered == 1 && there_.entered == 1; });
    client_->Send(here_.last, "question");
    server_->Send(there_.last, "answer");
    Until([this] {
      return here_.received == "answer" && there_.received == "question";
    });
  }
  std::shared_ptr<TlsGate> Gate(const TlsOptions& options) {
    const auto gate = TlsGate::Open(options);
    EXPECT_TRUE(gate.ok()) << gate.status();
    return *gate;
  }
  static uint64_t Count(const TlsGate& gate, Handshake how) {
    return gate.figures().handshakes.at(static_cast<size_t>(how));
  }

  std::shared_ptr<TlsGate> ForCalls(const std::string& name,
                                    const IssuedForTests& issued,
                                    CallPolicy policy,
                                    const std::string& revoked = "",
                                    CallRole role = CallRole::kDirect) {
    WriteDirectoryForTests(Folder(name), issued, authority_.certificate(),
                           revoked);
    return Gate(OptionsForCalls(Folder(name), policy, role));
  }
  // Returns whether the server admits the connection that is being dialled. A
  // gate recognizes plaintext only by its first byte.
  bool Admitted() {
    const auto closed = [this] { return here_.closed + here_.ended > 0; };
    Until([&] { return closed() || here_.entered > 0; });
    if (!closed()) client_->Send(here_.last, "question");
    Until([&] { return closed() || there_.entered > 0; });
    return there_.entered > 0;
  }
  // The second dial shows that the first one has not chosen plaintext for it.
  void ExpectTwoDialsToFail() {
    ASSERT_FALSE(Admitted());
    here_ = {};
    client_->Connect(address_);
    EXPECT_FALSE(Admitted());
  }

  AuthorityForTests authority_{"the cluster's"};
  EventLoop loop_;
  std::map<std::string, std::string> said_;
  Side here_, there_;
  bool resets_ = true;
  std::string address_;
  std::unique_ptr<TcpTransport> server_, client_;
};

TEST_F(TlsTest, CarriesBytesBothWays) {
  const IssuedForTests issued = authority_.Issue({"127.0.0.1"});
  const auto server = Gate(With("server", issued, authority_.certificate()));
  Open(server, Gate(With("client", {}, authority_.certificate())));
  ExpectTalk();
  EXPECT_TRUE(server_->WhoIs(there_.last).encrypted);
  EXPECT_TRUE(client_->Certifies(here_.last, "127.0.0.1"));
  EXPECT_FALSE(client_->Certifies(here_.last, "127.0.0.2"));
  EXPECT_EQ(Count(*server, Handshake::kOk), 1u);

  std::string much;
  for (int i = 0; much.size() < 5'000'000; ++i) absl::StrAppend(&much, i, ",");
  for (size_t at = 0, size = 1; at < much.size();
       at += size, size = size * 2 + 1) {
    client_->Send(here_.last, much.substr(at, size));
  }
  server_->Send(there_.last, much);
  Until([&] {
    return there_.received.size() == 8 + much.size() &&
           here_.received.size() == 6 + much.size();
  });
  EXPECT_EQ(there_.received, "question" + much);
  EXPECT_EQ(here_.received, "answer" + much);
}

// The names of a program that is killed are free at once; those of one that
// closes a connection are not.
TEST_F(TlsTest, AnEndIsNoReset) {
  const IssuedForTests issued = authority_.Issue({"127.0.0.1"});
  for (const bool resets : {true, false}) {
    resets_ = resets;
    here_ = there_ = {};
    Open(Gate(With("server", issued, authority_.certificate())),
         Gate(With("client", {}, authority_.certificate())));
    ExpectTalk();
    client_->Close(here_.last);
    Until([this] { return there_.closed + there_.ended == 1; });
    EXPECT_EQ(there_.ended, resets ? 0 : 1);
  }
}

// Both arrive before the next read, so the cipher meets the reset after data.
TEST_F(TlsTest, AResetThatFollowsDataIsNoEnd) {
  Open(Gate(With("server", authority_.Issue({"127.0.0.1"}),
                 authority_.certificate())),
       Gate(With("client", {}, authority_.certificate())));
  ExpectTalk();
  client_->Send(here_.last, "last words");
  Until([this] { return client_->Unsent(here_.last) == 0; });
  client_->Close(here_.last);
  Until([this] { return there_.closed + there_.ended == 1; });
  EXPECT_EQ(there_.received, "questionlast words");
  EXPECT_EQ(there_.ended, 0);
}

// The connecting side checks the name, the dates, the CA and revocation.
TEST_F(TlsTest, TheDiallerRefuses) {
  AuthorityForTests other("somebody else's");
  const IssuedForTests right = authority_.Issue({"127.0.0.1"});
  struct Case {
    IssuedForTests issued;
    Handshake how;
    std::string said;
  };
  const std::vector<Case> cases = {
      {authority_.Issue({"127.0.0.1"}, -2 * kDay, -kDay), Handshake::kExpired,
       "certificate has expired: its certificate is for 127.0.0.1, valid "
       "from "},
      {authority_.Issue({"127.0.0.1"}, kDay, 2 * kDay), Handshake::kExpired,
       "not yet valid"},
      {other.Issue({"127.0.0.1"}), Handshake::kUntrusted,
       "/ca.crt signed the certificate (unable to get local issuer "
       "certificate)"},
      {authority_.Issue({"127.0.0.2", "n1.example"}), Handshake::kWrongName,
       "the other side is not 127.0.0.1: its certificate is for 127.0.0.2, "
       "n1.example"},
      {authority_.Issue({}), Handshake::kWrongName,
       "has no subject alternative name"},
      {right, Handshake::kRevoked, "certificate revoked"},
  };
  for (const Case& one : cases) {
    SCOPED_TRACE(one.said);
    here_ = there_ = {};
    said_.clear();
    const auto client = Gate(With("client", {}, authority_.certificate(),
                                  authority_.Revoke({right.number})));
    Open(Gate(With("server", one.issued, authority_.certificate())), client);
    Until([this] { return here_.closed == 1; });
    EXPECT_EQ(here_.entered, 0);
    EXPECT_EQ(Count(*client, one.how), 1u);
    EXPECT_NE(client->trouble().find(one.said), std::string::npos)
        << client->trouble();
    UntilSaid("client", one.said);
    EXPECT_NE(said_["client"].find(address_), std::string::npos);
  }
}

TEST_F(TlsTest, AnAbandonedDialKeepsTheCauseOfAnEarlierFailure) {
  const auto client = Gate(With("client", {}, authority_.certificate()));
  const IssuedForTests wrong = authority_.Issue({"127.0.0.2"});
  Open(Gate(With("server", wrong, authority_.certificate())), client);
  Until([this] { return here_.closed == 1; });
  const std::string cause = client->trouble();
  ASSERT_NE(cause, "");

  int ends[2];
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
  const auto given_up = std::make_shared<std::atomic<bool>>(false);
  client->Dial(Socket(ends[0]), address_, given_up, [this](const Socket&) {
    loop_.Post([this] { ++here_.closed; });
  });
  pollfd hello{.fd = ends[1], .events = POLLIN};
  ASSERT_EQ(poll(&hello, 1, -1), 1);
  *given_up = true;
  // Parts of a long record wake the handshake, but cannot make it fail.
  const auto has_ended = [&](std::string_view part) {
    return send(ends[1], part.data(), part.size(), MSG_NOSIGNAL) < 0;
  };
  for (bool ended = has_ended("\x16\x03\x03\x3f\xff"); !ended;
       ended = has_ended("x")) {
    poll(nullptr, 0, 10);
  }
  Until([this] { return here_.closed == 2; });
  close(ends[1]);
  EXPECT_EQ(client->trouble(), cause);
}

// A second close could hit a file that another thread has just opened.
TEST_F(TlsTest, AGateThatEndsDuringAHandshakeClosesTheSocketOnce) {
  auto client = Gate(With("client", {}, authority_.certificate()));
  int ends[2], reused = -1;
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
  // The handshake destroys its callback, which takes the number if it is free.
  std::shared_ptr<void> reuse(
      nullptr, [&](void*) { reused = fcntl(ends[1], F_DUPFD, ends[0]); });
  client->Dial(Socket(ends[0]), "n1:1", std::make_shared<std::atomic<bool>>(),
               [reuse = std::move(reuse)](const Socket&) {});
  pollfd hello{.fd = ends[1], .events = POLLIN};
  ASSERT_EQ(poll(&hello, 1, -1), 1);
  client.reset();
  EXPECT_EQ(close(reused), 0);
  close(ends[1]);
}

// The accepting side also checks certificates, if it requests them. Both sides
// log the refusal.
TEST_F(TlsTest, TheListenerRefuses) {
  AuthorityForTests other("somebody else's");
  const IssuedForTests own = authority_.Issue({"127.0.0.1"});
  const IssuedForTests revoked = authority_.Issue({"10.0.0.9"});
  struct Case {
    IssuedForTests issued;
    Handshake how;
    std::string there, here;
  };
  const std::vector<Case> cases = {
      {authority_.Issue({"10.0.0.9"}, -2 * kDay, -kDay), Handshake::kExpired,
       "certificate has expired: its certificate is for 10.0.0.9",
       "certificate expired"},
      {other.Issue({"10.0.0.9"}), Handshake::kUntrusted,
       "signed the certificate", "unknown ca"},
      {revoked, Handshake::kRevoked, "certificate revoked",
       "certificate revoked"},
      {{},
       Handshake::kUntrusted,
       "presented no certificate",
       "certificate required"},
  };
  for (const Case& one : cases) {
    SCOPED_TRACE(one.there);
    here_ = there_ = {};
    said_.clear();
    TlsOptions options = With("server", own, authority_.certificate(),
                              authority_.Revoke({revoked.number}, -60));
    options.both_certified = true;
    const auto server = Gate(options);
    const auto client =
        Gate(With("client", one.issued, authority_.certificate()));
    Open(server, client);
    // In TLS 1.3 the client believes in the connection until it reads.
    Until([this] { return here_.closed + here_.ended == 1; });
    EXPECT_EQ(there_.entered, 0);
    UntilSaid("server", one.there);
    EXPECT_EQ(Count(*server, one.how), 1u);
    UntilSaid("client", one.here);
  }
}

TEST_F(TlsTest, PlaintextIsTakenFromWhomItMay) {
  const IssuedForTests issued = authority_.Issue({"127.0.0.1"});
  for (const PlaintextFrom from :
       {PlaintextFrom::kThisMachine, PlaintextFrom::kEverybody}) {
    here_ = there_ = {};
    TlsOptions options = With("server", issued, authority_.certificate());
    options.plaintext_from = from;
    const auto server = Gate(options);
    Open(server, nullptr);
    Until([this] { return here_.entered == 1; });
    client_->Send(here_.last, "question");
    Until([this] { return there_.received == "question"; });
    EXPECT_FALSE(server_->WhoIs(there_.last).encrypted);
    EXPECT_TRUE(server_->WhoIs(there_.last).local);
    EXPECT_EQ(Count(*server, Handshake::kPlaintext), 1u);
  }
  here_ = there_ = {};
  const auto server = Gate(With("server", issued, authority_.certificate()));
  Open(server, nullptr);
  Until([this] { return here_.entered == 1; });
  client_->Send(here_.last, "question");
  Until([this] { return here_.closed + here_.ended == 1; });
  EXPECT_EQ(there_.entered, 0);
  UntilSaid("server", "does not use TLS, which this port requires");
}

// As members do while a cluster changes over.
TEST_F(TlsTest, ADiallerMayGoBackToPlaintext) {
  TlsOptions options =
      With("client", authority_.Issue({"127.0.0.1"}), authority_.certificate());
  options.dials_plaintext = true;
  Open(nullptr, Gate(options));
  // The other side takes the handshake for a request, and closes.
  Until([this] { return there_.received.size() > 100; });
  server_->Close(there_.last);
  there_ = {};
  ExpectTalk();
  EXPECT_EQ(here_.closed, 0);
}

constexpr CallPolicy kMutual{.mutual_tls = true};

TEST_F(TlsTest, ACallerDoesNotRetryARevokedServerInPlaintext) {
  const IssuedForTests server = authority_.Issue({"server"});
  Open(ForCalls("server", server, {}),
       ForCalls("caller", {}, {}, authority_.Revoke({server.number})));
  ExpectTwoDialsToFail();
}

TEST_F(TlsTest, ARevokedCallerDoesNotRetryInPlaintext) {
  const IssuedForTests caller = authority_.Issue({"caller"});
  Open(ForCalls("server", authority_.Issue({"server"}), {},
                authority_.Revoke({caller.number})),
       ForCalls("caller", caller, {}));
  ExpectTwoDialsToFail();
}

TEST_F(TlsTest, AServerWithoutACertificateIsCalledInPlaintext) {
  Open(ForCalls("server", {}, {}),
       ForCalls("caller", authority_.Issue({"caller"}), {}));
  ASSERT_TRUE(Admitted());
  EXPECT_FALSE(server_->WhoIs(there_.last).encrypted);
}

TEST_F(TlsTest, ACallerTriesTlsAgainAfterAServerWithoutACertificate) {
  const auto caller = ForCalls("caller", authority_.Issue({"caller"}), {});
  Open(ForCalls("server", {}, {}), caller);
  ASSERT_TRUE(Admitted());
  server_->SetGates(
      {.clients = ForCalls("next", authority_.Issue({"next"}), {})});
  here_ = there_ = {};
  client_->Connect(address_);
  ASSERT_TRUE(Admitted());
  EXPECT_TRUE(server_->WhoIs(there_.last).encrypted);
}

TEST_F(TlsTest, MutualTlsRefusesAServerWithoutACertificate) {
  Open(ForCalls("server", {}, {}),
       ForCalls("caller", authority_.Issue({"caller"}), kMutual));
  ExpectTwoDialsToFail();
}

TEST_F(TlsTest, MutualTlsRefusesACallerWithoutACertificate) {
  Open(ForCalls("server", authority_.Issue({"server"}), kMutual),
       ForCalls("caller", {}, {}));
  ExpectTwoDialsToFail();
}

TEST_F(TlsTest, TheCertificateOfARelayIdentifiesNoCaller) {
  Open(ForCalls("server", authority_.Issue({"server"}), kMutual),
       ForCalls("node", authority_.Issue({"node"}), {}, "", CallRole::kRelay));
  ExpectTalk();
  EXPECT_TRUE(server_->WhoIs(there_.last).encrypted);
  EXPECT_FALSE(server_->WhoIs(there_.last).certified);
  EXPECT_FALSE(server_->Certifies(there_.last, "node"));
  EXPECT_TRUE(server_->NamesOf(there_.last).empty());
}

TEST_F(TlsTest, ANewListEndsOpenConnectionsBetweenPrograms) {
  const IssuedForTests serves = authority_.Issue({"server"});
  const IssuedForTests calls = authority_.Issue({"caller"});
  for (const bool at_server : {true, false}) {
    const auto server = ForCalls("server", serves, kMutual);
    const auto caller = ForCalls("caller", calls, kMutual);
    here_ = there_ = {};
    Open(server, caller);
    ExpectTalk();
    WriteDirectoryForTests(Folder(at_server ? "server" : "caller"),
                           at_server ? serves : calls, authority_.certificate(),
                           authority_.Revoke({serves.number, calls.number}));
    (at_server ? server : caller)->ReadFilesAgain();
    Until([this] {
      return here_.closed + here_.ended > 0 && there_.closed + there_.ended > 0;
    });
    here_ = there_ = {};
    client_->Connect(address_);
    ExpectTwoDialsToFail();
  }
}

TEST_F(TlsTest, NewFilesAreUsedAndHalfOnesAreNot) {
  const IssuedForTests first = authority_.Issue({"127.0.0.2"});
  const auto server = Gate(With("server", first, authority_.certificate()));
  const auto client = Gate(With("client", {}, authority_.certificate()));
  Open(server, client);
  Until([this] { return here_.closed == 1; });  // the wrong name

  IssuedForTests next = authority_.Issue({"127.0.0.1"});
  IssuedForTests half = next;
  half.key = first.key;
  WriteDirectoryForTests(Folder("server"), half, authority_.certificate());
  server->ReadFilesAgain();
  UntilSaid("server", "tls.key: does not match the certificate in tls.crt");
  EXPECT_FALSE(server->figures().current);

  WriteDirectoryForTests(Folder("server"), next, authority_.certificate());
  server->ReadFilesAgain();
  UntilSaid("server", "loaded the new TLS files");
  EXPECT_TRUE(server->figures().current);
  // The old listener could still report the first connection: the dialler
  // checks the name only after the handshake, which succeeds at the server.
  here_ = there_ = {};
  Open(server, client);
  ExpectTalk();
}

TEST_F(TlsTest, AShortLivedCertificateIsDueOnlyNearItsEnd) {
  const auto notice = [this](const char* name, int64_t lifetime) {
    const auto issued = authority_.Issue({"127.0.0.1"}, 0, lifetime);
    const TlsFigures figures =
        Gate(With(name, issued, authority_.certificate()))->figures();
    return figures.own_ends - figures.own_renew_by;
  };
  EXPECT_EQ(notice("day", 86'400), 86'400 / 5);
  EXPECT_EQ(notice("season", int64_t{90} * 86'400), 14 * 86'400);
}

TEST_F(TlsTest, OpenConnectionsEndWithTheTrust) {
  const IssuedForTests issued = authority_.Issue({"127.0.0.1"});
  const IssuedForTests asks = authority_.Issue({"10.0.0.9"});
  const auto server = Gate(With("server", issued, authority_.certificate()));
  Open(server, Gate(With("client", asks, authority_.certificate())));
  ExpectTalk();
  // A list without it changes nothing.
  WriteDirectoryForTests(Folder("server"), issued, authority_.certificate(),
                         authority_.Revoke({77}));
  server->ReadFilesAgain();
  UntilSaid("server", "loaded the new TLS files");
  server_->Send(there_.last, "!");
  Until([this] { return here_.received == "answer!"; });
  WriteDirectoryForTests(Folder("server"), issued, authority_.certificate(),
                         authority_.Revoke({77, asks.number}));
  server->ReadFilesAgain();
  Until([this] { return there_.closed == 1; });
}

TEST_F(TlsTest, OpenConnectionsEndWhenACertificateBecomesRequired) {
  const auto server = Gate(With("server", authority_.Issue({"127.0.0.1"}),
                                authority_.certificate()));
  Open(server, Gate(With("client", {}, authority_.certificate())));
  ExpectTalk();
  server->SetBothCertified(true);
  Until([this] { return there_.closed == 1; });
}

TEST_F(TlsTest, ARequiredCertificateWithoutACaAdmitsNobody) {
  TlsOptions options = With("server", authority_.Issue({"127.0.0.1"}), "");
  options.serves = true;
  const auto server = Gate(options);
  server->SetBothCertified(true);
  Open(server, Gate(With("client", {}, authority_.certificate())));
  Until([this] { return there_.entered + here_.closed + here_.ended > 0; });
  EXPECT_EQ(there_.entered, 0);
}

TEST(CertificatesTest, SayWhatIsWrong) {
  AuthorityForTests authority("the cluster's");
  const IssuedForTests issued = authority.Issue({"n1"});
  const std::string folder = ::testing::TempDir() + "/wrong";
  const auto why = [&](const IssuedForTests& own, const std::string& trusted,
                       const std::string& revoked = "") {
    WriteDirectoryForTests(folder, own, trusted, revoked);
    const auto files = ReadCertificateFiles(folder);
    return std::string(
        (files.ok() ? UseCertificates(*files).status() : files.status())
            .message());
  };
  EXPECT_EQ(why(issued, authority.certificate()), "");
  const auto has = [](const std::string& text, const std::string& part) {
    EXPECT_NE(text.find(part), std::string::npos) << text;
  };
  has(why({.certificate = issued.certificate}, ""), "/tls.key: is missing");
  has(why({.certificate = "x", .key = issued.key}, ""),
      "/tls.crt: has no certificate in PEM format");
  has(why({.certificate = issued.certificate, .key = "x"}, ""),
      "/tls.key: has no unencrypted private key");
  has(why(issued, "x"), "/ca.crt: has no certificate in PEM format");
  has(why(issued, authority.certificate(), "x"),
      "/crl.pem: has no certificate revocation list");
  has(absl::StrCat(ReadCertificateFiles(folder + "/no").status().message()),
      "no such directory");

  // As a file is saved on another system, with a note before it.
  std::string saved = "\xef\xbb\xbf# of n1\r\n";
  for (const char c : issued.certificate) {
    saved += c == '\n' ? "\r\n" : std::string(1, c);
  }
  EXPECT_EQ(why({.certificate = saved, .key = issued.key}, ""), "");
}

TEST(CertificatesTest, AFileThatEndsInsideAnObjectIsRejected) {
  AuthorityForTests first("first");
  AuthorityForTests second("second");
  const auto check_cuts = [](const auto& accepts, const std::string& one,
                             const std::string& two) {
    const std::string both = one + two;
    for (size_t size = 1; size <= both.size(); ++size) {
      // The last line feed is optional.
      const bool complete = size + 1 == one.size() || size == one.size() ||
                            size + 1 >= both.size();
      ASSERT_EQ(accepts(both.substr(0, size)), complete) << size;
    }
  };
  check_cuts(
      [](const auto& text) { return RevocationFile::Parse(text) != nullptr; },
      first.Revoke({7}), second.Revoke({8}));
  check_cuts(
      [](const auto& text) { return UseCertificates({.trusted = text}).ok(); },
      first.certificate(), second.certificate());
}

TEST(LogTextTest, EveryByteBecomesPrintable) {
  for (int byte = 0; byte < 256; ++byte) {
    const std::string text =
        EscapeForLog(std::string(5'000, static_cast<char>(byte)));
    EXPECT_LE(text.size(), 4 * 256 + 3U);
    for (const char c : text) ASSERT_TRUE(c >= ' ' && c <= '~') << byte;
  }
  EXPECT_EQ(EscapeForLog("spiffe://a/b, ::1"), "spiffe://a/b, ::1");
}

TEST(LogTextTest, LinesAreLimitedForAMinute) {
  LogLimiter limiter(2);
  const raft::Time start = raft::Time() + raft::Millis(1);
  EXPECT_EQ(limiter.Filter("a", start), "a");
  EXPECT_EQ(limiter.Filter("a", start), std::nullopt);
  EXPECT_EQ(limiter.Filter("b", start), "b");
  EXPECT_NE(limiter.Filter("c", start).value_or("").find("suppressing"),
            std::string::npos);
  EXPECT_EQ(limiter.Filter("d", start + raft::Millis(59'999)), std::nullopt);
  EXPECT_EQ(limiter.Filter("a", start + raft::Millis(60'000)), "a");
}

}  // namespace
}  // namespace raregistry::net
