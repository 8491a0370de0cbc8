// A fault test that deploys version 2 of a program beside version 1, and rolls
// it back. docs/changing.md explains it.
#include <gtest/gtest.h>
#include <raregistry/json.h>
#include <raregistry/simulation.h>

#include <array>
#include <chrono>
#include <set>
#include <string>
#include <vector>

namespace version1 {
struct Device {
  int reports = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Device, reports)
}  // namespace version1

namespace version2 {
struct Device {
  int reports = 0;
  std::string mode = "slow";
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Device, reports, mode)
}  // namespace version2

template <>
struct raregistry::Codec<version1::Device> : JsonCodec<version1::Device> {};
template <>
struct raregistry::Codec<version2::Device> : JsonCodec<version2::Device> {};

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr raregistry::Method<void, int> kReport{"report"};
constexpr raregistry::Method<std::string, void> kSetMode{"set_mode"};
constexpr raregistry::Method<void, std::string> kMode{"mode"};

void HostDevices(int version) {
  const auto report = [](auto& device) { return ++device.reports; };
  raregistry::DurableActor<version1::Device> first;
  first.Write(kReport, report);
  raregistry::DurableActor<version2::Device> second;
  second.Write(kReport, report);
  second.Write(kSetMode, [](auto& device, auto& mode) { device.mode = mode; });
  second.Read(kMode, [](auto& device) { return device.mode; });

  raregistry::StopSignals stop;
  raregistry::Client cluster;
  const raregistry::Actors devices(cluster, "devices");
  auto host = version == 1 ? devices.Host(first) : devices.Host(second);
  stop.Wait();
}

void KeepsNewFields(raregistry::simulation::World& world) {
  std::array<int, 3> versions = {1, 1, 1};
  std::set<std::string> fast;  // the devices whose mode was acknowledged
  std::vector<raregistry::simulation::Program> hosts;
  for (int& version : versions) {
    hosts.push_back(world.Start("host" + std::to_string(hosts.size()),
                                [&version] { HostDevices(version); }));
  }
  const auto gateway = world.Start("gateway", [&] {
    raregistry::Client cluster;
    const raregistry::Actors devices(cluster, "devices");
    for (raregistry::StopSignals stop; !stop.WaitFor(milliseconds(200));) {
      const std::string key = std::to_string(world.Random(20));
      static_cast<void>(devices.Call(key, kReport));
      if (!fast.contains(key) && devices.Call(key, kSetMode, "fast")) {
        fast.insert(key);
      }
    }
  });
  const auto deploy = [&](int version, size_t count) {
    for (size_t i = 0; i < count; ++i) {
      hosts[i].Stop();
      versions[i] = version;
      hosts[i].Restart();
    }
    world.RunWithFaults(seconds(5));
  };
  deploy(2, 2);  // Both versions run.
  deploy(1, 2);  // The rollback.
  gateway.Stop();
  deploy(2, 3);

  raregistry::Client cluster;
  const raregistry::Actors devices(cluster, "devices");
  world.Sometimes("a mode is set", !fast.empty());
  for (const std::string& key : fast) {
    const auto mode = devices.Call(key, kMode);
    ASSERT_TRUE(mode) << mode;
    EXPECT_EQ(*mode, "fast") << key;
  }
}

TEST(Deploy, KeepsNewFieldsThroughARollback) {
  const auto report = raregistry::simulation::Explore({}, KeepsNewFields);
  EXPECT_TRUE(report) << report;
}

}  // namespace
