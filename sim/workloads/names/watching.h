// Watching runs the views and monitors of a simulated program, and checks these
// rules, listed by the checker name in a violation:
//   view_is_true  at the end, a view matches the cluster's state
//   view_goes_on  the revisions of a view rise
//   gone_is_gone  the end of a monitored registration is reported exactly
//                 once, only after it has happened, and not after the monitor
//                 is canceled
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_WATCHING_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_WATCHING_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "registry/program/program_io.h"
#include "registry/state/state_machine.h"
#include "sim/clients/ledger.h"

namespace raregistry::sim {

// One object exists for each run of a program, from its start to its exit.
class SimulatedViews {
 public:
  // `ledger` outlives this object. `tell` passes events to the Program.
  SimulatedViews(
      const Ledger* ledger, std::function<void(registry::ProgramEvent)> tell,
      std::function<void(std::string_view, const std::string&)> wrong,
      std::function<void(std::string_view)> judged)
      : ledger_(ledger),
        tell_(std::move(tell)),
        wrong_(std::move(wrong)),
        judged_(std::move(judged)) {}

  void Watch(const std::string& registry,
             std::optional<registry::RegistryKind> kind, bool paced);
  // Watches for the end of the registration `one`.
  void Monitor(const std::string& registry, registry::RegistryKind kind,
               const std::string& key, const registry::Registration& one,
               bool follows_updates);
  // Waits for a holder of the key, as raregistry::Wait does.
  void Await(const std::string& registry, registry::RegistryKind kind,
             const std::string& key);
  // Ends the waits that have succeeded, and gives up half of the others. Also
  // simulates the return of the callbacks, so that paced views continue.
  void TakeMore();

  // Cancels an eighth of the monitors, whatever they are waiting for. `turn`
  // selects them.
  void CancelMonitors(uint64_t turn);

  void OnNews(const registry::ViewResponse& news);
  void OnGone(const registry::RegistrationGone& gone);
  // The program has ended its views.
  void OnOver(registry::ViewId view) {
    views_.erase(view);
    monitors_.erase(view);
  }

  size_t size() const { return views_.size() + monitors_.size(); }
  // The most entries that the Program may keep for these views and monitors.
  // `holders` is the number of holders of one name.
  size_t entries(size_t holders) const;
  // The number of registrations whose end was reported.
  uint64_t gone() const { return gone_; }
  // Describes how a view differs from the cluster's state; empty if none does.
  std::string WhyUntrue(const registry::StateMachine& state) const;

 private:
  struct View {
    std::string registry;
    bool paced = false;
    registry::Revision revision;
    registry::View::Registrations registrations;
    std::string awaited;  // a key, for Await
  };
  struct Monitored {
    std::string registry;
    std::string key;
    registry::Revision revision;
    std::optional<registry::Pid> holder;  // if its updates are followed
  };

  const Ledger* const ledger_;
  const std::function<void(registry::ProgramEvent)> tell_;
  const std::function<void(std::string_view, const std::string&)> wrong_;
  const std::function<void(std::string_view)> judged_;
  uint64_t last_view_ = 0;
  std::map<registry::ViewId, View> views_;
  std::map<registry::ViewId, Monitored> monitors_;
  std::vector<registry::ViewId> paused_;
  uint64_t gone_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_WATCHING_H_
