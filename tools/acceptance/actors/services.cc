// The benchmark's fleet of services. Its commands are:
//
//   join FIRST N      starts N services of a fleet, numbered from FIRST
//   replace I         replaces instance I of each service with a new client
//   change            changes one value in each service
//   lost              counts the instances that have newly lost their token
#include <raregistry/client.h>

#include <array>
#include <deque>
#include <memory>
#include <utility>

#include "tools/acceptance/actors/app.h"

namespace raregistry::tools {
namespace {

// Services whose instances each hold a name and watch their service. A function
// that changes names returns when every watch shows the change.
class Fleet {
 public:
  Figures Join() {
    const auto first = NextArgument<int64_t>();
    const auto count = NextArgument<int64_t>();
    for (int64_t number = first; number < first + count; ++number) {
      Service& service = services_.emplace_back();
      service.prefix = "fleet-" + std::to_string(number) + "/";
      for (size_t i = 0; i < kInstances; ++i) Start(&service, i);
    }
    return AwaitWatches();
  }
  Figures Replace() {
    const auto index = NextArgument<size_t>();
    if (index >= kInstances) ExitWithFailure("a service has no such instance");
    for (Service& service : services_) Start(&service, index);
    return AwaitWatches();
  }
  Figures ChangeValues() {
    for (Service& service : services_) {
      Instance& instance = *service.instances.front();
      instance.held.Update(service.values[instance.key] = ++last_value_);
    }
    return AwaitWatches();
  }
  Figures Lost() {
    Client reader({.timeout = kLongTimeout});
    uint64_t lost = 0;
    for (Service& service : services_) {
      const auto names = reader.Unique(kRegistry).List(service.prefix);
      if (!names) ExitWithFailure(names.error().message);
      std::map<std::string, uint64_t> tokens;
      for (const Registration& name : *names) tokens[name.key] = name.token;
      for (const auto& instance : service.instances) {
        if (tokens[instance->key] == instance->token) continue;
        lost += !std::exchange(instance->lost, true);
      }
    }
    return {{"lost", lost}};
  }

 private:
  static constexpr size_t kInstances = 10;  // as in tools/benchmark/fleet.py

  struct Instance {
    Instance(const std::string& prefix, size_t index, int64_t value)
        : key(prefix + std::to_string(index)),
          held(client.Unique(kRegistry).Hold(key, value)),
          view(client.Unique(kRegistry).Watch(prefix)),
          token(held.token()) {
      if (!held) ExitWithFailure(held.error().message);
    }

    // Nobody reads standard error during the run, so reports could block.
    Client client{{.timeout = kLongTimeout, .report = [](const Error&) {}}};
    std::string key;
    Held held;
    View view;
    uint64_t token;
    bool lost = false;
  };
  struct Service {
    std::string prefix;
    std::map<std::string, int64_t> values;  // what every watch must show
    std::array<std::unique_ptr<Instance>, kInstances> instances;
  };

  void Start(Service* service, size_t index) {
    std::unique_ptr<Instance>& instance = service->instances.at(index);
    instance.reset();
    instance =
        std::make_unique<Instance>(service->prefix, index, ++last_value_);
    service->values[instance->key] = last_value_;
  }
  static std::map<std::string, int64_t> ValuesOf(const View& view) {
    std::map<std::string, int64_t> values;
    for (const Registration& name : view.List()) {
      values[name.key] = name.value.number();
    }
    return values;
  }
  Figures AwaitWatches() {
    const auto deadline = std::chrono::steady_clock::now() + kLongTimeout;
    for (Service& service : services_) {
      for (const auto& instance : service.instances) {
        while (ValuesOf(instance->view) != service.values) {
          if (std::chrono::steady_clock::now() > deadline) {
            ExitWithFailure("the watch of " + instance->key +
                            " is not up to date");
          }
          instance->view.NextWithin(std::chrono::seconds(1));
        }
      }
    }
    return {};
  }

  int64_t last_value_ = 0;
  std::deque<Service> services_;
};

}  // namespace

void RunServices() {
  Fleet fleet;
  ServeCommands({{"join", [&] { return fleet.Join(); }},
                 {"replace", [&] { return fleet.Replace(); }},
                 {"change", [&] { return fleet.ChangeValues(); }},
                 {"lost", [&] { return fleet.Lost(); }}});
}

}  // namespace raregistry::tools
