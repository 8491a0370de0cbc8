#include "tools/acceptance/top/programs.h"

#include <raregistry/actors.h>

#include <atomic>
#include <chrono>
#include <iostream>
#include <thread>

namespace raregistry::tools {
namespace {

using std::chrono::milliseconds;

void Update(std::string& state, const std::string& duration) {
  std::this_thread::sleep_for(milliseconds(std::stoi(duration)));
  state = state == "a" ? "b" : "a";
}

template <typename Type>
void Host(const std::string& name, Type type, const HostOptions& options) {
  StopSignals stop;
  Client cluster;
  const ActorHost host =
      Actors(cluster, name).Host(type.Write("update", &Update), options);
  stop.Wait();
}

void LookUpAgain(const UniqueRegistry& names, const std::atomic<bool>* ended) {
  names.LookupThen("config", [names, ended](const auto&) {
    if (!*ended) LookUpAgain(names, ended);
  });
}

}  // namespace

void HostDurableActors(const std::string& type) {
  const auto store = [](std::string& state, const std::string& size) {
    state.assign(std::stoul(size), 'x');
  };
  const auto size = [](const std::string& state, const std::string&) {
    return std::to_string(state.size());
  };
  Host(type,
       DurableActor<std::string>().Write("store", store).Read("size", size),
       {});
}

void HostVolatileActors(const std::string& type, size_t max_active) {
  Host(type, VolatileActor<std::string>(), {.max_active = max_active});
}

void CallSteadily(const CallLoad& load) {
  StopSignals stop;
  std::atomic<bool> failed = false;
  const auto done = [&failed](const Result<std::string>& response) {
    if (!response && !failed.exchange(true)) {
      std::cerr << "failed: " + response.error().message + "\n";
    }
  };
  Client cluster;
  const Actors actors(cluster, load.type);
  const auto begin = std::chrono::steady_clock::now();
  size_t calls = 0;
  do {
    const auto elapsed = std::chrono::steady_clock::now() - begin;
    const size_t due = elapsed * load.per_second / std::chrono::seconds(1);
    for (; calls <= due; ++calls) {
      actors.CallThen(load.prefix + std::to_string(calls % load.keys),
                      load.method, load.request, done);
    }
  } while (!stop.WaitFor(milliseconds(100)));
}

void LookUpWithoutPause(const std::string& registry, size_t in_flight) {
  StopSignals stop;
  std::atomic<bool> ended = false;
  Client cluster;
  for (size_t i = 0; i < in_flight; ++i) {
    LookUpAgain(cluster.Unique(registry), &ended);
  }
  stop.Wait();
  ended = true;
}

}  // namespace raregistry::tools
