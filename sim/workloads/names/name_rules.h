// NameRules: the rules that compare actors with each other and with the
// committed state. ../names.cc lists all rules with their checkers.
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_RULES_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_RULES_H_

#include <map>
#include <string>
#include <vector>

#include "sim/clients/ledger.h"
#include "sim/clients/simulated_client.h"
#include "sim/workloads/names/name_client.h"

namespace raregistry::sim {

class NameRules {
 public:
  // The arguments outlive the rules.
  NameRules(const ClientContext* context, const Ledger* ledger,
            const std::vector<NameClient*>* programs)
      : context_(context), ledger_(ledger), programs_(*programs) {}

  // Checks one_believer and tokens_rise on the current beliefs of all actors.
  void CheckBeliefs(const std::vector<Belief>& beliefs);
  // Checks the rule `grace` on a committed command.
  void CheckClosed(const registry::Command& command) const;
  // At rest: the first rule that the programs and the cluster do not satisfy
  // yet. It makes the programs call each registered server.
  Finding Unsettled();

 private:
  Finding Difference() const;
  Finding DifferenceOf(const std::string& registry, const std::string& key,
                       const registry::Registration& one) const;
  Finding NotServed();
  Finding KeptTooMuch() const;

  const ClientContext* const context_;
  const Ledger* const ledger_;
  const std::vector<NameClient*>& programs_;
  std::map<std::string, registry::Revision> newest_;  // Tokens, by key.
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_NAME_RULES_H_
