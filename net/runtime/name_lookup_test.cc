// Dials and listens by name, with names that only this program knows.
#include "net/runtime/name_lookup.h"

#include <dlfcn.h>
#include <netdb.h>

#include <condition_variable>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "net/runtime/address.h"
#include "net/runtime/tcp_transport.h"
#include "net/tls/probe.h"

namespace {

// What the lookup of a name gives, and when.
struct Names {
  std::mutex mutex;
  std::condition_variable changed;
  std::map<std::string, std::vector<std::string>> addresses;
  bool held = false;  // "slow.test" is not answered

  void Hold(bool hold) {
    const std::lock_guard<std::mutex> lock(mutex);
    held = hold;
    changed.notify_all();
  }
};

// Never destroyed: lookups may outlive the tests.
Names& names() {
  static Names& all =
      *new Names{.addresses = {{"fast.test", {"127.0.0.1"}},
                               {"slow.test", {"127.0.0.1"}},
                               {"two.test", {"127.0.0.2", "127.0.0.1"}},
                               {"twice.test", {"127.0.0.1", "127.0.0.1"}},
                               {"debian.test", {"127.0.1.1"}},
                               {"router.test", {"203.0.113.1"}},
                               {"unlisted.localhost", {}},
                               {"later.test", {}}}};
  return all;
}

}  // namespace

// Takes the C library's place in this program.
extern "C" int getaddrinfo(const char* node, const char* service,
                           const addrinfo* hints, addrinfo** result) {
  using Real = int (*)(const char*, const char*, const addrinfo*, addrinfo**);
  static const Real real =
      reinterpret_cast<Real>(dlsym(RTLD_NEXT, "getaddrinfo"));
  const std::string name = node == nullptr ? "" : node;
  std::unique_lock<std::mutex> lock(names().mutex);
  if (!names().addresses.contains(name)) {
    lock.unlock();
    return real(node, service, hints, result);
  }
  names().changed.wait(lock,
                       [&] { return name != "slow.test" || !names().held; });
  if ((hints->ai_flags & AI_NUMERICHOST) != 0 ||
      names().addresses[name].empty()) {
    return EAI_NONAME;
  }
  addrinfo** end = result;
  for (const std::string& address : names().addresses[name]) {
    const int error = real(address.c_str(), service, hints, end);
    if (error != 0) return error;
    while (*end != nullptr) end = &(*end)->ai_next;
  }
  return 0;
}

namespace raregistry::net {
namespace {

using registry::ConnectionId;
using registry::Listener;

// Counts what it is told.
class Counter : public TurnHandler {
 public:
  void OnTime(raft::Time) override {}
  void OnAccepted(ConnectionId, Listener) override {}
  void OnOpened(ConnectionId id) override { opened = id; }
  void OnBytes(ConnectionId, std::string_view) override {}
  void OnClosed(ConnectionId) override { ++closed; }
  void OnTurnEnd() override {}
  raft::Time NextDeadline() const override { return raft::Time::Never(); }

  ConnectionId opened;
  int closed = 0;
};

class NameLookupTest : public testing::Test {
 protected:
  NameLookupTest() {
    const auto address = transport_->Bind("127.0.0.1:0", Listener::kPeer);
    EXPECT_TRUE(address.ok()) << address.status();
    port_ = address->substr(address->rfind(':'));
    EXPECT_TRUE(transport_->Start(&counter_).ok());
  }
  ~NameLookupTest() override { names().Hold(false); }

  ConnectionId Dial(const std::string& name) {
    return transport_->Connect(name + port_);
  }
  void WaitFor(ConnectionId id) {
    loop_.RunUntil([&] { return counter_.opened == id; });
  }

  EventLoop loop_;
  Counter counter_;
  std::unique_ptr<TcpTransport> transport_ =
      std::make_unique<TcpTransport>(&loop_);
  std::string port_;
};

// Else a majority that could be reached is not, as long as a dial is given up
// before the first name is.
TEST_F(NameLookupTest, OneThatHangsHoldsUpNobodyElse) {
  names().Hold(true);
  Dial("slow.test");
  WaitFor(Dial("fast.test"));
  transport_.reset();  // nor the end
}

TEST_F(NameLookupTest, AProbeGivesUpOnALookupThatHangs) {
  names().Hold(true);
  const raft::Duration wait = raft::Millis(10);
  EXPECT_EQ(FindTlsOnly({"slow.test" + port_, "fast.test" + port_}, wait, wait),
            "");
}

TEST_F(NameLookupTest, AProbeFindsALocalhostNameWithoutDns) {
  EXPECT_TRUE(Listens("unlisted.localhost" + port_, raft::Millis(60'000)));
}

TEST_F(NameLookupTest, ListsARepeatedAddressOnce) {
  int error = 0;
  EXPECT_EQ(ResolveAddress({.host = "twice.test", .port = 1}, 0, &error).size(),
            1U);
}

TEST_F(NameLookupTest, AnAnswerThatComesAfterItsDialServesTheNext) {
  names().Hold(true);
  transport_->Close(Dial("slow.test"));
  const ConnectionId next = Dial("slow.test");
  names().Hold(false);
  WaitFor(next);
  // From now on it is known.
  names().Hold(true);
  WaitFor(Dial("slow.test"));
  EXPECT_EQ(counter_.closed, 0);
}

// As "localhost", which is ::1 as well, where a server may not listen.
TEST_F(NameLookupTest, EveryAddressIsTried) {
  for (int i = 0; i < 3; ++i) WaitFor(Dial("two.test"));
  EXPECT_EQ(counter_.closed, 0);
}

// A dial that meets silence is given up before it comes to the next address.
TEST_F(NameLookupTest, EachDialBeginsWithTheNextAddress) {
  std::vector<std::string> first;
  for (size_t dial = 1; dial <= 3; ++dial) {
    loop_.names().Find(
        {.host = "two.test", .port = 1},
        [&](const NameLookup::Endpoints& endpoints) {
          first.push_back(endpoints.front().address().to_string());
        });
    loop_.RunUntil([&] { return first.size() == dial; });
  }
  EXPECT_EQ(first,
            (std::vector<std::string>{"127.0.0.2", "127.0.0.1", "127.0.0.2"}));
}

// ---------------------------------------------------------------- listening

// What "host:0" listens at, without the port, which is one for all.
std::vector<std::string> Places(const std::string& host, AddressFor purpose) {
  EventLoop loop;
  TcpTransport transport(&loop);
  const auto taken = transport.Bind(host + ":0", Listener::kClient, purpose);
  if (!taken.ok()) return {std::string(taken.status().message())};
  EXPECT_EQ(taken->substr(0, taken->rfind(':')), host);
  EXPECT_TRUE(transport.ListensAt(Listener::kPeer).empty());
  std::vector<std::string> places = transport.ListensAt(Listener::kClient);
  for (std::string& place : places) {
    const size_t colon = place.rfind(':');
    EXPECT_EQ(place.substr(colon), taken->substr(taken->rfind(':')));
    place.resize(colon);
  }
  // Without IPv6 it does without.
  std::erase(places, "[::]");
  std::erase(places, "[::1]");
  return places;
}

TEST(ListeningTest, WhichNamesAreThisMachine) {
  for (const char* name : {"localhost", "LocalHost.", "db.localhost",
                           "localhost.localdomain", "ip6-localhost"}) {
    EXPECT_TRUE(IsLocalhost(name)) << name;
  }
  for (const char* name : {"localhost.example.com", "mylocalhost", "", "."}) {
    EXPECT_FALSE(IsLocalhost(name)) << name;
  }
}

// What others find behind such a name is not what is found here.
TEST(ListeningTest, ANameForOthersIsEveryAddressUnlessItHasOneHere) {
  using V = std::vector<std::string>;
  const AddressFor others = AddressFor::kDialling;
  EXPECT_EQ(Places("debian.test", others), V{"0.0.0.0"});
  EXPECT_EQ(Places("router.test", others), V{"0.0.0.0"});
  EXPECT_EQ(Places("later.test", others), V{"0.0.0.0"});
  EXPECT_EQ(Places("localhost", others), V{"127.0.0.1"});
  // Literal addresses, however short.
  EXPECT_EQ(Places("127.0.1.1", others), V{"127.0.1.1"});
  EXPECT_EQ(Places("127.1", others), V{"127.0.0.1"});
  EXPECT_NE(Places("203.0.113.1", others), V{"0.0.0.0"});
}

TEST(ListeningTest, ANameToListenAtIsItsAddressesAndNoOthers) {
  using V = std::vector<std::string>;
  const AddressFor here = AddressFor::kListening;
  EXPECT_EQ(Places("debian.test", here), V{"127.0.1.1"});
  EXPECT_EQ(Places("two.test", here), (V{"127.0.0.2", "127.0.0.1"}));
  EXPECT_EQ(Places("localhost", here), V{"127.0.0.1"});
  EXPECT_EQ(Places("later.test", here).front().substr(0, 18),
            "resolve later.test");
  EXPECT_EQ(Places("router.test", here).front().substr(0, 18),
            "bind router.test:0");
}

TEST_F(NameLookupTest, NoSuchNameIsAClosedConnection) {
  Dial("no such name");
  loop_.RunUntil([&] { return counter_.closed == 1; });
}

}  // namespace
}  // namespace raregistry::net
