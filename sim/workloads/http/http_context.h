// HttpContext: the parts of the world that HTTP fronts and clients share.
#ifndef RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_CONTEXT_H_
#define RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_CONTEXT_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "sim/clients/simulated_client.h"
#include "sim/workloads/http/http_network.h"
#include "sim/workloads/http/http_rules.h"
#include "sim/world/random.h"

namespace raregistry::sim {

struct ContendedName {
  std::string registry;
  std::string key;
  registry::RegistryKind kind = registry::RegistryKind::kUnique;
  // An operator replaces the registry with one of either kind.
  bool kind_changes = false;
};

struct HttpContext {
  HttpContext(ClientContext* actor_context, Process first_front)
      : actors(actor_context),
        network(actor_context, first_front),
        rules(actor_context) {}

  void AddName(const ContendedName& name) {
    names.push_back(name);
    rules.mutable_history()->Track(name.registry);
  }
  void Violate(std::string_view checker, Process process,
               const std::string& text) const {
    actors->violations->Add(Violation::Kind::kSafety, checker,
                            "client " + std::to_string(process) + " " + text);
  }
  // A clock within the declared error.
  ClientContext* const actors;
  HttpNetwork network;
  HttpRules rules;
  std::vector<ContendedName> names;
  bool lease_only = false;  // the setting of all nodes
  bool proxied = false;     // see WorldConfig::proxied
  std::function<bool(uint32_t node)> is_node_up;
  // Whether an operator has taken this registration away.
  std::function<bool(const Belief&)> was_taken;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_CONTEXT_H_
