#include "net/library/server_for_tests.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <optional>
#include <thread>
#include <utility>

#include "absl/strings/str_split.h"
#include "gtest/gtest.h"
#include "net/client.h"
#include "net/server/posix_vfs.h"
#include "net/server/server.h"
#include "net/tls/secrets.h"
#include "raft/base/check.h"
#include "raft/storage/storage.h"
#include "registry/protocol/counters.h"

namespace raregistry {

struct ServerForTests::Impl {
  net::ServerOptions options;
  std::unique_ptr<net::Server> server;
  std::string endpoint;
  std::thread thread;
  // Bound to the client port, but not listening. It keeps other sockets from
  // getting that port while the server is stopped.
  int reservation = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

  ~Impl() { close(reservation); }

  std::string ReserveAddress() const {
    const int on = 1;
    sockaddr_in address{.sin_family = AF_INET,
                        .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof(address);
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    CHECK_EQ(setsockopt(reservation, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)),
             0);
    CHECK_EQ(bind(reservation, generic, size), 0);
    CHECK_EQ(getsockname(reservation, generic, &size), 0);
    return "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }
};

ServerForTests::ServerForTests() : impl_(std::make_unique<Impl>()) {
  const testing::TestInfo* test =
      testing::UnitTest::GetInstance()->current_test_info();
  const std::string dir = testing::TempDir() + "/" + test->name();
  std::filesystem::remove_all(dir);
  net::ServerOptions& options = impl_->options;
  options.self = {1, 1};
  options.replica.data_dir = dir;
  options.replica.cluster = raft::ClusterId(77);
  options.replica.members = {
      {options.self, "127.0.0.1:0", impl_->ReserveAddress()}};
  options.replica.storage.segment_bytes = 1 << 20;
  net::PosixVfs vfs;
  CHECK(raft::storage::Format(
            &vfs, dir, {options.replica.cluster, options.self, {options.self}})
            .ok());
  Start();
}

ServerForTests::~ServerForTests() { Stop(); }

const std::string& ServerForTests::endpoint() const { return impl_->endpoint; }

void ServerForTests::Start() {
  if (impl_->server != nullptr) return;
  auto server = net::Server::Start(impl_->options);
  if (!server.ok()) {
    ADD_FAILURE() << server.status();
    std::abort();
  }
  impl_->server = *std::move(server);
  impl_->endpoint = impl_->server->client_address();
  impl_->thread =
      std::thread([this] { EXPECT_TRUE(impl_->server->Run().ok()); });
}

void ServerForTests::Stop() {
  if (impl_->server == nullptr) return;
  impl_->server->Stop();
  impl_->thread.join();
  impl_->server.reset();
}

void ServerForTests::EndHolders(const std::string& registry,
                                const std::string& key) {
  net::BlockingClient client({.client = {.endpoints = {endpoint()}}});
  for (const registry::Registration& one :
       client.Read(registry::Lookup{registry, key}).registrations) {
    EXPECT_EQ(client.Do(registry::EndSession{one.pid.session}).error,
              registry::Error::kOk);
  }
  client.Do(registry::EndSession{});
}

void ServerForTests::TakeAway(const std::string& registry,
                              const std::string& key) {
  net::BlockingClient client({.client = {.endpoints = {endpoint()}}});
  EXPECT_EQ(client
                .Do(registry::Unregister{
                    .registry = registry, .key = key, .any_owner = true})
                .error,
            registry::Error::kOk);
  client.Do(registry::EndSession{});
}

std::string ServerForTests::HostOf(const std::string& registry,
                                   const std::string& key) {
  net::BlockingClient client({.client = {.endpoints = {endpoint()}}});
  const auto hosts = client.Read(registry::Lookup{registry, key}).hosts;
  return hosts.empty() ? "" : hosts.front().address;
}

std::string ServerForTests::MessageErrors(const std::string& type) {
  net::BlockingClient client({.client = {.endpoints = {endpoint()}}});
  const registry::MessagePage page =
      client.Read(registry::ListMessages{.registry = type, .failing = true})
          .messages.value_or(registry::MessagePage());
  std::string errors;
  for (const auto& message : page.messages) errors += message.error;
  return errors;
}

uint64_t ServerForTests::Watches() {
  net::BlockingClient client({.client = {.endpoints = {endpoint()}}});
  return registry::CounterValue(
      std::get<registry::StatusReply>(client.Call(registry::StatusRequest{})),
      counters::kWatchers);
}

void ServerForTests::AllowOnly(const std::string& grant) {
  const std::string secret = net::NewSecret();
  Stop();
  impl_->options.admin_secret_sha256 = net::Sha256(secret);
  Start();
  registry::AllowAccount allow;
  const std::vector<std::string> grants = absl::StrSplit(grant, ',');
  for (const std::string& one : grants) {
    allow.grants.push_back(*registry::ParseGrant(one));
  }
  const registry::ChangeAccount change{"anonymous", std::move(allow)};
  // Until the member leads, and has taken the secret from its configuration.
  for (std::optional<registry::Error> error; error != registry::Error::kOk;) {
    error.reset();
    net::EventLoop loop;
    net::AsyncClient admin(&loop, {.endpoints = {endpoint()}}, nullptr,
                           [&secret] { return std::string(secret); });
    admin.Start(registry::Operation(change), [&error](const auto& result) {
      error = registry::ErrorOf(result);
    });
    loop.RunUntil([&error] { return error.has_value(); });
  }
}

}  // namespace raregistry

// With this variable, a Client's calls to itself stay on the socket.
extern "C" bool raregistry_own_calls_use_socket() {
  return std::getenv("OWN_CALLS_USE_SOCKET") != nullptr;
}
