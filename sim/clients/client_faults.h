// ClientFaults: the random faults of clients. A client is cut off from all
// nodes, paused or killed, its connections to a node are reset, or its link to
// another client fails. Each fault is a step of the kind kFault.
#ifndef RAREGISTRY_SIM_CLIENTS_CLIENT_FAULTS_H_
#define RAREGISTRY_SIM_CLIENTS_CLIENT_FAULTS_H_

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "raft/base/fields.h"
#include "sim/clients/simulated_client.h"
#include "sim/world/random.h"

namespace raregistry::sim {

struct ClientFaultCounts {
  uint64_t cut_off = 0;
  uint64_t paused = 0;
  uint64_t crashed = 0;
  uint64_t reset = 0;
  uint64_t separated = 0;  // From another client.
  RAREGISTRY_FIELDS(cut_off, paused, crashed, reset, separated)
};

class ClientFaults {
 public:
  explicit ClientFaults(ClientContext* context) : context_(context) {}

  // Call this before Start. The client outlives the faults.
  void Add(Process process, FaultyClient* client);
  void Start();
  // Receives the kFaultStep events of the clients' processes.
  void OnEvent(const SimEvent& event);
  // Repairs the links, and begins no further fault.
  void Rest();

  bool empty() const { return targets_.empty(); }
  // When the last stall ends, which Rest does not change.
  Instant stalled_until() const { return stalled_until_; }
  const ClientFaultCounts& counts() const { return counts_; }

  // The observer is told of each fault as it begins. An instant has length 0.
  using Observer =
      std::function<void(const std::string& text, int64_t length_us)>;
  void Observe(Observer observer) { observer_ = std::move(observer); }

 private:
  struct Target {
    Process process = 0;
    FaultyClient* client = nullptr;
    uint64_t steps = 0;
    // The last step drew a cut, whether it was enabled or not.
    bool repair_is_next = false;
    bool cut = false;
  };

  void Step(Target* target);
  void Inject(Target* target, uint64_t what, int64_t length_us, Draws* draws);
  void Separate(Process process, int64_t length_us, Draws* draws);
  void Report(Process process, const std::string& text,
              int64_t length_us = 0) const;
  void Join(Process a, Process b);
  void Cut(Target* target, bool cut);
  void Block(Process a, Process b, bool block);
  Process nodes() const {
    return static_cast<Process>(context_->endpoints.size());
  }

  ClientContext* const context_;
  std::vector<Target> targets_;
  std::set<std::pair<Process, Process>> apart_;
  std::vector<std::vector<uint32_t>> stalls_;  // The connections of each.
  Instant stalled_until_;
  ClientFaultCounts counts_;
  Observer observer_;
  bool rests_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLIENTS_CLIENT_FAULTS_H_
