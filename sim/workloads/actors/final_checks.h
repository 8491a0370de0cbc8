// FinalChecks tests liveness after all faults have ended. Every program writes
// to every actor. One host then drains, its actors are activated elsewhere, and
// it returns. A connection that an earlier fault broke can spoil such a round,
// so a failed round is repeated until the world's timeout.
//   calls_succeed         all programs host, and all their calls succeed
//   watch_catches_up      after the drain, subscribers have the current
//                         response, unless they must wait for a voter
//   watch_leaves_nothing  canceled subscriptions leave no state on either side
//   balanced              each durable actor ends up on the host that ranks
//                         first for it, unless a host can be full or has
//                         taken the actor for its messages
//   no_moves_when_stable  after that, no actor is moved or lost
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_FINAL_CHECKS_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_FINAL_CHECKS_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "sim/clients/simulated_client.h"
#include "sim/workloads/actors/hosting_context.h"
#include "sim/workloads/actors/hosting_program.h"

namespace raregistry::sim {

class FinalChecks {
 public:
  FinalChecks(const HostingContext* context,
              std::vector<HostingProgram*> programs)
      : context_(context), programs_(std::move(programs)) {}

  // Advances the round. Returns an empty finding once a round has passed.
  Finding Poll();

 private:
  enum class Stage : uint8_t {
    kWrite,
    kDrain,
    kDisplace,
    kReturn,
    kRebalance,
    kReactivate,
    kCheckBalance,
    kCheckMoves,
    kPassed
  };

  Finding AwaitSubscriptions() const;
  void RunStage();
  void Restart(Finding finding);
  std::string WhyUnbalanced() const;
  uint64_t Moves() const;

  const HostingContext* const context_;
  const std::vector<HostingProgram*> programs_;
  Stage next_ = Stage::kWrite;
  Instant next_at_;
  uint64_t moves_ = 0;
  Finding failure_;  // of the last round
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_FINAL_CHECKS_H_
