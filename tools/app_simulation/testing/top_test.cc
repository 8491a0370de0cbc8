// Each incident must cause a warning that names its culprit within 15 virtual
// seconds, and that goes away after the repair.
#include <gtest/gtest.h>
#include <raregistry/actors.h>
#include <raregistry/simulation.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tools/acceptance/top/programs.h"
#include "tools/app_simulation/kernel/kernel.h"
#include "tools/app_simulation/testing/sockets.h"

namespace raregistry::simulation {
namespace {

using std::chrono::seconds;
using std::chrono::steady_clock;
using std::this_thread::sleep_for;
using tools::app::kernel;
using Settings = std::map<std::string, std::string>;

constexpr uint16_t kHttpPort = 7280;
constexpr seconds kTimeToName(15);
constexpr seconds kTimeToClear(30);

tools::app::Machine* MachineOf(const std::string& name) {
  return kernel->network.FindMachine(name);
}

std::string AddressOf(const std::string& machine) {
  return tools::app::AddressText(MachineOf(machine)->address);
}

// Uses a new connection, as a loop around curl does.
std::string Fetch(const std::string& method, const std::string& node,
                  const std::string& path) {
  const int link = Dial(node.c_str(), kHttpPort);
  const std::string request = method + " " + path +
                              " HTTP/1.1\r\nHost: " + AddressOf(node) +
                              "\r\nConnection: close\r\n\r\n";
  EXPECT_EQ(write(link, request.data(), request.size()), std::ssize(request));
  std::string response;
  std::array<char, 4'096> buffer{};
  for (ssize_t size = 0;
       (size = read(link, buffer.data(), buffer.size())) > 0;) {
    response.append(buffer.data(), size);
  }
  close(link);
  return response;
}

std::string Get(const std::string& node, const std::string& path) {
  return Fetch("GET", node, path);
}

bool Contains(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

// Returns the text from `begin` until `end`, or "" if there is no `begin`.
std::string Part(const std::string& text, const std::string& begin, char end) {
  const size_t at = std::min(text.find(begin), text.size());
  return text.substr(at, text.find(end, at) - at);
}

bool IsQuiet(const std::string& top) {
  return Contains(top, R"("warnings":[])");
}

// Three nodes, and the host "bank" of "accounts" with a little load.
class Drill {
 public:
  Drill(World* world, Settings settings) : world_(world) {
    settings["http_listen"] = "0.0.0.0:" + std::to_string(kHttpPort);
    settings["plaintext"] = "http";
    for (const std::string& node : nodes_) {
      Start(node, [settings] {
        StopSignals stop;
        const Member member({.settings = settings});
        stop.Wait();
      });
    }
    sleep_for(seconds(2));
    Start("bank", [] { tools::HostDurableActors("accounts"); });
    Call("teller", {.type = "accounts", .keys = 4, .per_second = 2});
    sleep_for(seconds(6));
    const std::string top = Top();
    EXPECT_TRUE(IsQuiet(top)) << top;
    std::stable_partition(nodes_.begin(), nodes_.end(),
                          [&](const std::string& node) {
                            return Contains(top, R"("leader":")" + node);
                          });
  }

  void Start(const std::string& name, std::function<void()> main) {
    programs_.emplace(name, world_->Start(name, std::move(main)));
  }
  void Call(const std::string& name, const tools::CallLoad& load) {
    Start(name, [load] { tools::CallSteadily(load); });
  }
  Program program(const std::string& name) const { return programs_.at(name); }
  World& world() const { return *world_; }
  const std::string& leader() const { return nodes_[0]; }
  const std::string& follower() const { return nodes_[1]; }
  std::string Top() const { return Get(nodes_[2], "/v1/top"); }

  void ExpectWarning(const std::string& kind,
                     const std::vector<std::string>& words) const {
    ExpectWithin(kTimeToName, "the warning " + kind, [&](const auto& top) {
      const std::string warning = Part(top, R"("kind":")" + kind, '}');
      return !warning.empty() &&
             std::ranges::all_of(words, std::bind_front(&Contains, warning));
    });
  }
  void ExpectQuietFor(seconds length) const {
    for (const auto end = steady_clock::now() + length;
         steady_clock::now() < end; sleep_for(seconds(1))) {
      const std::string top = Top();
      EXPECT_TRUE(IsQuiet(top)) << top;
    }
  }
  // A cluster without reports would also be quiet.
  void ExpectRecovery() const {
    ExpectWithin(kTimeToClear, "the recovery", [](const std::string& top) {
      return IsQuiet(top) &&
             Contains(Part(top, R"("host":"bank@)", '}'), R"("state":"ok")");
    });
  }

 private:
  void ExpectWithin(seconds limit, const std::string& what,
                    const std::function<bool(const std::string&)>& met) const {
    const auto end = steady_clock::now() + limit;
    for (std::string top = Top(); !met(top); top = Top()) {
      sleep_for(seconds(1));
      if (steady_clock::now() > end) world_->Fail("missed " + what, top);
    }
  }

  World* const world_;
  std::array<std::string, 3> nodes_ = {"n1", "n2", "n3"};
  std::map<std::string, Program> programs_;
};

// `incident` ends with the repair.
void RunDrill(const Settings& settings,
              const std::function<void(Drill&)>& incident, int seeds = 1) {
  const Options options{.seeds = seeds,
                        .embedded = true,
                        .time_limit = std::chrono::minutes(7),
                        .shrink = false};
  const Report report = Explore(options, [&](World& world) {
    kernel->scheduler.steady = true;
    Drill drill(&world, settings);
    incident(drill);
    drill.ExpectRecovery();
  });
  EXPECT_TRUE(report) << report;
}

TEST(TopTest, NamesAHotKeyAndItsCaller) {
  RunDrill({}, [](Drill& drill) {
    drill.Call("shop", {.type = "accounts",
                        .prefix = "elm",
                        .per_second = 250,
                        .request = "20"});
    drill.ExpectWarning("hot_key", {"accounts", "elm0", "shop@"});
    drill.program("shop").Kill();
  });
}

TEST(TopTest, NamesASlowHandler) {
  RunDrill({}, [](Drill& drill) {
    drill.Call("shop", {.type = "accounts", .prefix = "elm", .request = "800"});
    drill.ExpectWarning("slow_handler", {"accounts", "elm0", "update"});
    drill.program("shop").Kill();
  });
}

// Calls a method of 1 s on ever new keys, and closes its side after `patience`.
void CallOverHttp(const std::string& node, std::chrono::milliseconds patience) {
  StopSignals stop;
  for (int key = 0; !stop.WaitFor(seconds(1)); ++key) {
    const int link = Dial(node.c_str(), kHttpPort);
    const std::string request =
        "POST /v1/calls/accounts/u" + std::to_string(key) +
        "?method=update HTTP/1.1\r\nHost: " + AddressOf(node) +
        "\r\nContent-Length: 4\r\n\r\n1000";
    EXPECT_EQ(write(link, request.data(), request.size()), std::ssize(request));
    sleep_for(patience);
    shutdown(link, SHUT_WR);
    std::array<char, 4'096> buffer{};
    EXPECT_GT(read(link, buffer.data(), buffer.size()), 0);
    close(link);
  }
}

TEST(TopTest, ALongMethodIsHealthyUntilItsCallersGiveUp) {
  RunDrill({}, [](Drill& drill) {
    using std::chrono::milliseconds;
    const std::string node = drill.leader();
    drill.Start("patient", [node] { CallOverHttp(node, milliseconds(0)); });
    drill.ExpectQuietFor(seconds(15));
    drill.program("patient").Stop();
    drill.Start("hasty", [node] { CallOverHttp(node, milliseconds(500)); });
    sleep_for(seconds(5));
    drill.ExpectWarning("slow_handler", {"accounts", "callers give up"});
    drill.program("hasty").Stop();
  });
}

TEST(TopTest, ABacklogOfMessagesMattersOnlyIfItLasts) {
  RunDrill({}, [](Drill& drill) {
    const auto send = [](int count, int keys, std::chrono::milliseconds pause) {
      Client cluster;
      const Actors accounts(cluster, "accounts");
      for (int i = 0; i < count; ++i, sleep_for(pause)) {
        const std::string key = "m" + std::to_string(i % keys);
        EXPECT_EQ(accounts.Send(key, "update", "900").code, Code::kOk);
      }
    };
    // The host also serves calls, so its rate says nothing about messages.
    drill.Start("mixed", [send] { send(200, 200, {}); });
    drill.ExpectQuietFor(seconds(25));
    drill.program("teller").Stop();
    sleep_for(seconds(5));
    drill.Start("burst", [send] { send(120, 120, {}); });
    drill.ExpectQuietFor(seconds(25));
    drill.Start("steady",
                [send] { send(50, 1, std::chrono::milliseconds(450)); });
    sleep_for(seconds(8));
    drill.ExpectWarning("slow_handler", {"accounts/m0", "messages wait"});
    sleep_for(seconds(15));
  });
}

TEST(TopTest, NamesAHungHandler) {
  RunDrill({}, [](Drill& drill) {
    drill.Call("shop",
               {.type = "accounts", .prefix = "elm", .request = "3600000"});
    drill.ExpectWarning("hung_handler", {"elm0", "update", "bank@"});
    drill.program("shop").Kill();
    drill.program("bank").Restart();
  });
}

// Computing takes no virtual time, so only a quota lets a flood do harm.
TEST(TopTest, NamesABinaryFlood) {
  RunDrill({{"requests_per_second", "50"}}, [](Drill& drill) {
    drill.Start("scan", [] { tools::LookUpWithoutPause("accounts", 100); });
    drill.ExpectWarning("flood", {"scan@"});
    drill.program("scan").Kill();
  });
}

TEST(TopTest, NamesAnHttpFlood) {
  RunDrill({{"requests_per_second", "50"}}, [](Drill& drill) {
    drill.Start("web", [node = drill.leader()] {
      while (true) {
        std::thread(&Get, node, "/v1/names/accounts/k0").detach();
        sleep_for(std::chrono::milliseconds(10));
      }
    });
    drill.ExpectWarning("flood", {AddressOf("web")});
    drill.program("web").Kill();
  });
}

TEST(TopTest, NamesASlowLinkWithoutAnyClient) {
  RunDrill({}, [](Drill& drill) {
    drill.program("teller").Stop();
    drill.program("bank").Stop();
    kernel->network.AddFault(
        {.from = MachineOf(drill.follower()),
         .to = MachineOf(drill.leader()),
         .until = kernel->scheduler.now() + Duration(kTimeToName).count(),
         .slow = true});
    drill.ExpectWarning("slow_link", {drill.follower()});
    drill.program("bank").Restart();
  });
}

TEST(TopTest, NamesASlowDisk) {
  RunDrill({}, [](Drill& drill) {
    MachineOf(drill.follower())->sync_delay = 150'000;
    drill.ExpectWarning("slow_disk", {drill.follower()});
    MachineOf(drill.follower())->sync_delay = 0;
  });
}

TEST(TopTest, NamesATypeWithoutHostsWhileCallsOrMessagesWait) {
  RunDrill({}, [](Drill& drill) {
    drill.program("bank").Kill();
    drill.ExpectWarning("no_host", {"accounts"});
    drill.program("teller").Kill();
    drill.Start("idle", [] {
      StopSignals stop;
      Client cluster;
      const Actors accounts(cluster, "accounts");
      EXPECT_FALSE(accounts.Call("k0", "update", "0"));
      stop.Wait();
    });
    sleep_for(kTimeToClear);
    EXPECT_TRUE(IsQuiet(drill.Top())) << drill.Top();
    drill.Start("sender", [] {
      StopSignals stop;
      Client cluster;
      EXPECT_EQ(Actors(cluster, "accounts").Send("k0", "update", "0").code,
                Code::kOk);
      stop.Wait();
    });
    drill.ExpectWarning("no_host", {"accounts"});
    drill.program("bank").Restart();
  });
}

// The handler throws, because the request is no number.
TEST(TopTest, NamesTheErrorOfCallsThatHttpRelays) {
  RunDrill({}, [](Drill& drill) {
    drill.Start("web", [node = drill.follower()] {
      while (true) {
        Fetch("POST", node, "/v1/calls/accounts/k9?method=store");
        sleep_for(std::chrono::milliseconds(500));
      }
    });
    drill.ExpectWarning("calls_failing", {"HTTP clients", "accounts (store)",
                                          "on bank@", "stoul"});
    drill.program("web").Kill();
  });
}

TEST(TopTest, NamesAHostThatOneCallerCannotReach) {
  RunDrill({}, [](Drill& drill) {
    drill.Call("shop", {.type = "accounts", .per_second = 4});
    kernel->network.AddFault(
        {.from = MachineOf("shop"),
         .to = MachineOf("bank"),
         .until = kernel->scheduler.now() + Duration(kTimeToName).count()});
    drill.ExpectWarning("calls_failing",
                        {"shop@", "cannot be reached at " + AddressOf("bank")});
  });
}

TEST(TopTest, NamesAServerThatDoesNotReplyInTime) {
  RunDrill({}, [](Drill& drill) {
    drill.Start("desk", [] {
      StopSignals stop;
      Client cluster;
      const Held held =
          cluster.Unique("desks").Standby("help", [](const Message&) {
            sleep_for(std::chrono::hours(1));
            return std::string();
          });
      stop.Wait();
    });
    sleep_for(seconds(1));
    drill.Start("shop", [] {
      Client cluster;
      while (!cluster.Unique("desks").Call("help", "?", seconds(1))) {
        sleep_for(std::chrono::milliseconds(100));
      }
    });
    drill.ExpectWarning("calls_failing", {"shop@", "desks/help", "server"});
    drill.program("shop").Kill();
    drill.program("desk").Kill();
  });
}

TEST(TopTest, ADeploySlowJobsAndOccasionalErrorsAreHealthy) {
  RunDrill({}, [](Drill& drill) {
    drill.Start("bank2", [] { tools::HostDurableActors("accounts"); });
    drill.Call("shop", {.type = "accounts", .keys = 7, .per_second = 9});
    drill.Start("mixed", [] {
      StopSignals stop;
      Client cluster;
      const Actors accounts(cluster, "accounts");
      for (int n = 0; !stop.WaitFor(std::chrono::milliseconds(200)); ++n) {
        const bool valid = n % 5 != 0;
        EXPECT_EQ(!accounts.Call("m", "update", valid ? "0" : "x"), !valid);
        if (valid) continue;
        const std::string job = "job" + std::to_string(n);
        EXPECT_EQ(accounts.Send(job, "update", "3000").code, Code::kOk);
      }
    });
    drill.ExpectQuietFor(seconds(10));
    for (const char* host : {"bank", "bank2"}) {
      drill.program(host).Stop();
      drill.program(host).Restart();
      drill.ExpectQuietFor(seconds(6));
    }
    drill.program("mixed").Stop();
  });
}

TEST(TopTest, ALongJobIsHealthyUntilAMessageWaitsForIt) {
  RunDrill({}, [](Drill& drill) {
    drill.Start("sender", [] {
      Client cluster;
      EXPECT_EQ(Actors(cluster, "accounts").Send("job", "update", "30000").code,
                Code::kOk);
    });
    drill.Start("follower", [] {
      StopSignals stop;
      Client cluster;
      sleep_for(seconds(1));
      const auto watch =
          Actors(cluster, "accounts").Watch("job", "size", "", [](const auto&) {
          });
      stop.Wait();
    });
    drill.ExpectQuietFor(seconds(15));
    drill.program("follower").Kill();
    drill.program("sender").Restart();
    drill.ExpectWarning("hung_handler", {"accounts/job"});
  });
}

TEST(TopTest, OneRefusedCallIsHealthy) {
  RunDrill({}, [](Drill& drill) {
    drill.Start("small", [] { tools::HostVolatileActors("carts", 1); });
    drill.Start("shop", [] {
      Client cluster;
      EXPECT_TRUE(Actors(cluster, "carts").Call("a", "update", "0"));
      EXPECT_FALSE(Actors(cluster, "carts").Call("b", "update", "0"));
    });
    drill.ExpectQuietFor(seconds(12));
  });
}

TEST(TopTest, NamesAFullHost) {
  RunDrill({}, [](Drill& drill) {
    drill.Start("small", [] { tools::HostVolatileActors("carts", 5); });
    drill.Call("shop", {.type = "carts", .keys = 20, .per_second = 10});
    drill.ExpectWarning("host_full", {"carts", "small@"});
    drill.Start("large", [] { tools::HostVolatileActors("carts", 100); });
  });
}

TEST(TopTest, NamesTheRegistryThatFillsTheMemory) {
  RunDrill({{"memory_mib", "64"}, {"recorder_mib", "0"}}, [](Drill& drill) {
    drill.Start("store", [] { tools::HostDurableActors("photos"); });
    tools::CallLoad load{"photos", "k", 400, 100, "store", "60000"};
    drill.Call("upload", load);
    drill.ExpectWarning("memory", {"photos"});
    drill.program("upload").Kill();
    load.request = "1";
    drill.Call("purge", load);
  });
}

TEST(TopTest, ARollingRestartIsHealthy) {
  RunDrill({}, [](Drill& drill) {
    for (const std::string& node : {drill.follower(), drill.leader()}) {
      drill.program(node).Stop();
      drill.ExpectQuietFor(seconds(6));
      drill.ExpectWarning("member_away", {node, R"("severity":"notice")"});
      drill.program(node).Restart();
      drill.ExpectQuietFor(seconds(6));
    }
  });
}

TEST(TopTest, NamesAMessageThatKeepsFailing) {
  RunDrill({}, [](Drill& drill) {
    drill.Start("sender", [] {
      StopSignals stop;
      Client cluster;
      const Actors accounts(cluster, "accounts");
      const auto id = accounts.SendWithId("elm", "store", "no number");
      ASSERT_TRUE(id);
      stop.Wait();
      EXPECT_EQ(accounts.Cancel("elm", *id).code, Code::kOk);
    });
    drill.ExpectQuietFor(seconds(4));
    drill.ExpectWarning("messages_failing", {"accounts", "stoul"});
    drill.program("sender").Stop();
  });
}

TEST(TopTest, CountsTheWaitBehindALongJobButNotTheJob) {
  RunDrill({}, [](Drill& drill) {
    drill.program("teller").Stop();
    drill.Start("sender", [] {
      StopSignals stop;
      Client cluster;
      const Actors accounts(cluster, "accounts");
      EXPECT_EQ(accounts.Send("elm", "update", "320000").code, Code::kOk);
      sleep_for(seconds(10));
      EXPECT_EQ(accounts.Send("elm", "update", "0").code, Code::kOk);
    });
    sleep_for(seconds(305));
    EXPECT_FALSE(Contains(drill.Top(), "messages_waiting"));
    drill.ExpectWarning("messages_waiting", {"accounts"});
  });
}

TEST(TopTest, ShowsALostMajority) {
  RunDrill({}, [](Drill& drill) {
    drill.program(drill.leader()).Kill();
    drill.ExpectWarning("unreachable", {drill.leader()});
    drill.program(drill.follower()).Kill();
    drill.ExpectWarning("no_leader", {});
    drill.program(drill.leader()).Restart();
    drill.program(drill.follower()).Restart();
  });
}

TEST(TopTest, ABusyKeyThatKeepsUpIsShownWithoutAWarning) {
  RunDrill({}, [](Drill& drill) {
    drill.Call("shop", {.type = "accounts",
                        .prefix = "elm",
                        .per_second = 300,
                        .request = "2"});
    std::string top;
    for (seconds passed(0); passed < kTimeToName; ++passed) {
      sleep_for(seconds(1));
      top = drill.Top();
      EXPECT_TRUE(IsQuiet(top)) << top;
    }
    EXPECT_TRUE(Contains(Part(top, R"("keys":[)", '}'), "elm0")) << top;
  });
}

TEST(TopTest, NoWarningOutlastsRandomFaults) {
  RunDrill(
      {}, [](Drill& drill) { drill.world().RunWithFaults(seconds(10)); },
      /*seeds=*/4);
}

}  // namespace
}  // namespace raregistry::simulation
