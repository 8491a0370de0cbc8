// ServerRules: the starts and stops of the servers of a simulated world. The
// rules, by the checker that a violation names:
//   starts_and_stops    they alternate, messages begin only between them, and a
//                       server that is disposed of has stopped
//   warns_of_successor  a stop that begins after a successor has started says
//                       that one may run
//   stops_alone         no successor starts before a stop without that warning
//                       is over and the object destroyed, while the lease lasts
// As in call_rules.h, a server whose name an operator took away is not judged.
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_SERVER_RULES_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_SERVER_RULES_H_

#include <cstdint>
#include <map>
#include <string>
#include <tuple>

#include "raft/base/fields.h"
#include "registry/program/server_life.h"
#include "sim/checkers/log/violation.h"
#include "sim/clients/ledger.h"
#include "sim/world/scheduler.h"

namespace raregistry::sim {

struct ServerEffectsSeen {
  uint64_t started = 0;
  uint64_t replaced = 0;  // of those started
  uint64_t stopped_in_order = 0;
  uint64_t stopped_with_warning = 0;
  RAREGISTRY_FIELDS(started, replaced, stopped_in_order, stopped_with_warning)
};

class ServerRules {
 public:
  // A process, the number of its run, and the number of a Held in that run.
  using Who = std::tuple<Process, uint64_t, uint64_t>;
  using Step = registry::ServerLife::Step;

  ServerRules(const Ledger* ledger, Violations* violations)
      : ledger_(ledger), violations_(violations) {}

  void Begin(const Who& who, const std::string& key, const Step& step);
  // A stop is over. `held`: the lease of the instance still lasts.
  void Stopped(const Who& who, const std::string& key, const Step& step,
               bool held);

  const ServerEffectsSeen& seen() const { return seen_; }

 private:
  void CheckAlone(const std::string& checker, const std::string& key,
                  const Step& step);

  const Ledger* const ledger_;
  Violations* const violations_;
  std::map<Who, registry::Revision> instances_;
  std::map<std::string, registry::Revision> last_started_;  // by name
  ServerEffectsSeen seen_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_SERVER_RULES_H_
