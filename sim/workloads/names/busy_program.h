// BusyProgram: a program that holds a name with a long lease, keeps several
// writes in flight, and is killed in the middle of them, again and again.
//
// Its rule is prompt_cleanup: the session ends long before its lease. The rule
// applies to a life that had one leader in a healed cluster, lost no connection
// and was not killed during a dial or a keep-alive. These are the exceptions
// that docs/internals/operations.md states.
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_BUSY_PROGRAM_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_BUSY_PROGRAM_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "raft/base/fields.h"
#include "registry/program/program_link.h"
#include "sim/clients/simulated_client.h"

namespace raregistry::sim {

struct BusyProgramCounts {
  uint64_t killed = 0;
  uint64_t cleaned_up = 0;              // The rule applied, and held.
  uint64_t cleaned_up_with_unread = 0;  // Of those, with unread responses.
  RAREGISTRY_FIELDS(killed, cleaned_up, cleaned_up_with_unread)
};

class BusyProgram : public SimulatedClient {
 public:
  // Identifies the present leadership of a healed cluster; else nullopt.
  using Leadership = std::function<std::optional<uint64_t>()>;

  // The context outlives the program.
  BusyProgram(ClientContext* context, Process process, Leadership leadership);

  void Start() override;
  void OnNetworkInput(NetworkInput input) override {
    self_.OnNetworkInput(std::move(input));
  }
  void OnEvent(const SimEvent& event) override;
  void Rest() override { rests_ = true; }
  Finding Unsettled() override;
  void Count(Counters* counters) const override;

 private:
  struct Life {
    std::optional<uint64_t> leadership;  // When it began.
    registry::SessionId session;         // Once it holds its name.
    uint64_t writes = 0;
    uint64_t answers_left = 0;  // Until the kill.
    std::set<registry::LinkId> dials;
    std::set<uint64_t> keep_alives;  // Unanswered requests.
    bool disturbed = false;
  };
  // A session whose end the rule expects.
  struct Expected {
    registry::SessionId session;
    uint64_t leadership = 0;
    Instant by;
    bool unread = false;
  };

  void Begin();
  void OnTold(const registry::ProgramEffect& effect);
  void Observe(const registry::ProgramEvent& event,
               const registry::ProgramEffects& effects);
  void Write();
  void Kill();
  void Judge();
  std::string Key() const { return "life-" + std::to_string(lives_); }

  ClientContext* const context_;
  const Process process_;
  const Leadership leadership_;
  SimulatedProcess<registry::ProgramLink> self_;
  uint64_t lives_ = 0;
  std::optional<Life> life_;
  std::vector<Expected> expected_;
  BusyProgramCounts counts_;
  bool rests_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_BUSY_PROGRAM_H_
