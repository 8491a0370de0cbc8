// Runs requests through real replicas and meters, and returns the warnings.
#ifndef RAREGISTRY_REGISTRY_TOP_SYMPTOMS_FIXTURE_H_
#define RAREGISTRY_REGISTRY_TOP_SYMPTOMS_FIXTURE_H_

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "registry/meters/node_meter.h"
#include "registry/replica/testing/replica_harness.h"
#include "registry/top/summary.h"

namespace raregistry::registry {

// Three nodes, and the unique registry "locks".
class SymptomsTest : public testing::Test {
 protected:
  struct App {
    ReplicaHarness::Outsider* link = nullptr;
    SessionId session = {};
    Sequence sequence = {};
  };

  void Start() {
    for (size_t i = 0; i < meters.size(); ++i) Boot(i);
    Pass(2'000);
    App setup = Open("setup");
    Do(&setup, CreateRegistry{"locks"});
    Do(&setup,
       ChangeAccount{"guest", CreateAccount{{{Right::kRead}}, Secret('g')}});
  }
  void Boot(size_t i) {
    ReplicaOptions options = world.Options(i);
    options.limits = limits;
    options.storage.segment_bytes = 1 << 20;
    ASSERT_TRUE(world.Boot(i, options).ok());
    world.replica(i).SetAdminSecret(Secret('A'));
    meters[i] =
        NodeMeter::Create(&world.replica(i).node(), sources, world.now());
    world.replica(i).SetMeter(meters[i].get());
  }
  void Restart(size_t i) {
    world.Kill(i);
    meters[i].reset();
    Pass(1'000);
    Boot(i);
    Pass(2'000);
  }
  void Pass(int millis) {
    for (; millis > 0; millis -= 50) {
      world.Run(raft::Millis(50));
      EndTurns();
    }
  }
  void EndTurns() {
    for (size_t i = 0; i < meters.size(); ++i) {
      if (meters[i] == nullptr) continue;
      meters[i]->Add(world.replica(i).TakeLostSessions());
      meters[i]->OnTurnEnd(world.now());
    }
  }
  // Five times a second.
  void Repeat(int seconds, const std::function<void()>& action) {
    for (int i = 0; i < 5 * seconds; ++i) {
      action();
      Pass(200);
    }
  }

  static std::string Secret(char letter) {
    return std::string(kSecretHashBytes, letter);
  }
  App Connect(size_t node, const std::string& name, char secret = 'A') {
    App app{world.Dial(node, Listener::kClient)};
    world.Write(app.link,
                ReplicaHarness::HelloFrame(
                    {.secret_sha256 = Secret(secret), .client_name = name}));
    return app;
  }
  App Open(const std::string& program, int ttl_millis = 0,
           std::string nonce = "") {
    if (nonce.empty()) nonce = std::to_string(++serial);
    nonce.resize(kNonceBytesMin, '.');
    App app = Connect(world.Leader(), program);
    const OpenSession open{nonce, raft::Millis(ttl_millis), {"h", program}};
    app.session = world.Do(app.link, {.operation = open}).session;
    return app;
  }
  static Command Next(App* app, Operation operation) {
    ++app->sequence;
    return {app->session, app->sequence, app->sequence, std::move(operation)};
  }
  Error Do(App* app, Operation operation) {
    return world.Do(app->link, Next(app, std::move(operation))).error;
  }
  // Ignores the response.
  void Send(const App& app, RequestBody body) {
    app.link->received.clear();
    world.Write(app.link,
                ReplicaHarness::RequestFrame(++serial, std::move(body)));
  }
  App Hold(const std::string& program, int ttl_millis,
           const std::string& nonce = "") {
    App app = Open(program, ttl_millis, nonce);
    EXPECT_EQ(Do(&app, Register{"locks", std::to_string(++serial)}),
              Error::kOk);
    return app;
  }
  // As an HTTP front end does.
  void Renew(const App& app) {
    world.Ask<KeepAliveReply>(app.link, KeepAliveRequest{app.session});
  }
  void Crash(const App& app) {
    world.Ask<KeepAliveReply>(
        app.link, KeepAliveRequest{app.session, {}, raft::Duration(0)});
    world.replica(app.link->host).OnEnded(app.link->id);
    Pass(500);
  }
  void Transfer() {
    world.Ask<TransferReply>(Connect(world.Leader(), "ctl").link,
                             TransferRequest{});
    Pass(200);
  }

  TopSummary Summary(char secret = 'A') {
    Pass(500);
    std::vector<MemberReport> members;
    for (size_t i = 0; i < meters.size(); ++i) {
      const App viewer = Connect(i, "top", secret);
      members.push_back(
          {{.node = ReplicaHarness::Id(i)},
           world.Ask<StatusReply>(viewer.link, StatusRequest{.top = true})});
      world.Close(viewer.link);
    }
    return SummarizeTop(members);
  }
  std::string Warnings(char secret = 'A') {
    std::string all;
    for (const TopWarning& warning : Summary(secret).warnings) {
      all += std::string(warning.kind()) + ": " + warning.text + "\n";
    }
    return all;
  }
  // The warning must remain for a guest, but without the names.
  void ExpectThenClear(const std::string& pattern) {
    EXPECT_THAT(Warnings(), testing::ContainsRegex(pattern));
    EXPECT_THAT(Warnings('g'),
                testing::HasSubstr(pattern.substr(0, pattern.find(':'))));
    for (size_t i = 0; i < meters.size(); ++i) {
      const auto status = world.Ask<StatusReply>(Connect(i, "top", 'g').link,
                                                 StatusRequest{.top = true});
      EXPECT_THAT(status.top, testing::Not(testing::ContainsRegex(
                                  "shop|admin|locks|services|registry")));
    }
    Pass(15'000);
    EXPECT_EQ(Warnings(), "");
  }

  std::array<std::unique_ptr<NodeMeter>, 3> meters;
  ReplicaHarness world{3};
  Limits limits;
  NodeMeter::Sources sources;
  uint64_t serial = 1'000'000;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_SYMPTOMS_FIXTURE_H_
