// MessageScript runs programs whose handlers and load a test defines, with a
// simulated cluster. Tests can so demand progress while a fault continues.
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_MESSAGE_SCRIPT_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_MESSAGE_SCRIPT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "registry/program/program_io.h"
#include "registry/state/state_machine.h"
#include "sim/scenario/scenario.h"

namespace raregistry::sim {

class MessageScript {
 public:
  static constexpr size_t kThreads = 4;  // of a host, by default
  static constexpr int kTickMs = 10;
  struct Host {
    std::vector<std::string> types = {"t"};
    bool delivers = true;
    uint64_t max_active = 100'000;
    size_t threads = kThreads;
    std::vector<std::string> methods = {"m"};
    std::vector<std::string> reads = {};  // further methods
  };
  // One execution of a handler. The test sets the fields from `result` on.
  struct Handler {
    size_t host = 0;
    std::string type;
    std::string key;
    std::string request;
    bool is_message = false;
    registry::ClusterTime due = {};  // of a message
    registry::ClusterTime now = {};
    registry::ActorResult result = {};
    int ms = 1;
    bool crashes = false;  // the program, and its node if it embeds one
  };
  // A committed effect of a message, or of a call with an empty request.
  struct Effect {
    int ms = 0;
    std::string key;
    std::string request;
  };

  // What a subscriber was told.
  struct Update {
    int ms = 0;
    registry::SubscriptionChanged::Kind kind = {};
    std::string text;
  };

  // Calls `tick` every kTickMs, with the time since the hosts became ready.
  void Play(int length_ms, const std::function<void(int ms)>& tick);

  // These are for `tick`. They use a program that hosts nothing.
  void Send(registry::SendToActor send);  // The default method is "m".
  void Call(const std::string& key, int timeout_ms = 5'000);
  void Subscribe(registry::Subscribe subscribe);
  const registry::StateMachine& state() const;
  void Kill(size_t host);
  // The host drains before it exits.
  void Stop(size_t host);
  bool HasMajority() const;
  // Passes an event to a host. Its ActorHostIds count its types from 1.
  void Do(size_t host, registry::ProgramEvent event);

  // The settings.
  Scenario scenario;
  std::vector<Host> hosts;
  bool embedded = false;  // each of the first hosts runs the node of its number
  enum class Members : uint8_t { kInitial, kLastJoins, kExtraLearner };
  Members members = Members::kInitial;  // They are complete before `tick` runs.
  int restart_ms = 1'000;
  std::function<void(Handler*)> handle = [](Handler*) {};

  // The results.
  std::vector<Effect> effects;
  std::vector<Update> updates;
  std::map<registry::Error, int> sends;
  int takes = 0;

 private:
  class Program;
  class Workload;

  Workload* workload_ = nullptr;
  uint64_t last_id_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_MESSAGE_SCRIPT_H_
