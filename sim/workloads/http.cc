// The workload `http`. Every node has an HTTP front, whose clients compete with
// the programs of `names`. http/README.md lists the rules.
#include "sim/clients/program_workload.h"
#include "sim/workloads/http/http_client.h"
#include "sim/workloads/http/simulated_front.h"
#include "sim/workloads/names/contended.h"

namespace raregistry::sim {
namespace {

class HttpWorkload : public ProgramWorkload {
 public:
  HttpWorkload(WorkloadHost* host, const WorkloadSpec& spec, Process first)
      : http_(host, first) {
    if (spec.Has("records")) http_.rules.EnableRecords();
    if (spec.Has("proxy")) http_.network.AddProxy();
    http_.lease_only = host->scenario.config.lease_only;
    http_.proxied = host->scenario.config.proxied;
    http_.is_node_up = [host](uint32_t node) {
      return host->cluster->up(node);
    };
    http_.was_taken = [host](const Belief& belief) {
      return host->ledger.WasTaken(belief.registry, belief.key, belief.token);
    };
    const bool operators =
        FindWorkload(host->scenario, "names")->Has("operators");
    for (const auto& [registry, key] : ContendedNames()) {
      // A name of a server needs a program that takes calls.
      if (registry == kServers) continue;
      if (registry == kRenewed && !operators) continue;
      http_.AddName({.registry = registry,
                     .key = key,
                     .kind = KindOf(registry != kDuplicateNames),
                     .kind_changes = registry == kRenewed});
    }
    Process process = first;
    for (uint32_t node = 0; node < host->cluster->size(); ++node, ++process) {
      host->Add(process,
                std::make_unique<SimulatedFront>(&http_, process, node));
    }
    for (uint32_t i = 0; i < spec.Get("clients"); ++i, ++process) {
      host->Add(process, std::make_unique<HttpClient>(&http_, process));
    }
  }

  void OnApply(const raft::Entry& entry,
               const std::optional<registry::Command>& command,
               const registry::CommandReply& reply) override {
    http_.rules.OnApply(entry.index, command, reply);
  }
  void OnRecovery() override { http_.rules.OnRecovery(); }
  void Count(Counters* counters) const override { http_.rules.Count(counters); }

 private:
  HttpContext http_;
};

const bool kHttpWorkload = RegisterWorkload(
    "http",
    {
        // With `records`, the clients also read and write records. With
        // `proxy`, a broken connection may look as if its client had died.
        .options = {{"clients", 2, 1'000, 2, 3},
                    {"records"},
                    {.name = "proxy", .most_drawn = 0, .drawn_apart = true}},
        .needs = "names",
        .processes =
            [](auto& scenario, auto& spec) {
              return scenario.config.nodes + spec.Get("clients");
            },
        .sessions = [](auto& scenario, auto&) { return scenario.config.nodes; },
        .make = MakeWorkload<HttpWorkload>,
    });

}  // namespace
}  // namespace raregistry::sim
