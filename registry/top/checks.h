// The checks that make up the diagnosis. SummarizeTop calls them in this order,
// so a check of symptoms can ask whether a cause has been found.
#ifndef RAREGISTRY_REGISTRY_TOP_CHECKS_H_
#define RAREGISTRY_REGISTRY_TOP_CHECKS_H_

#include "registry/top/cluster_view.h"
#include "registry/top/findings.h"

namespace raregistry::registry {

// node_checks.cc: the members, their disks and links, and stored messages.
void CheckNodes(const ClusterView& view, Findings* found);

// reach_checks.cc: the members that the viewer could not reach itself.
void CheckReach(const ClusterView& view, Findings* found);
// Whether the member is silent only because nobody could relay its report.
bool IsOutOfReach(const ClusterView& view, const NodeView& node);

// host_checks.cc: actor hosts and calls.
void CheckHosts(const ClusterView& view, Findings* found);

// symptom_checks.cc: what clients suffer, whatever the cause.
void CheckSymptoms(const ClusterView& view, Findings* found);

// host_checks.cc: names a client that causes most of the load. This runs only
// if there is no warning.
void NoteMainClient(const ClusterView& view, Findings* found);
// Whether the client is a host whose calls explain its requests.
bool WorksForCallers(const ClusterView& view, const top::ClientLoad& client);
// Attributes the `rate` requests per second of such a client to its main
// caller.
std::string HostLoadText(const ClusterView& view, const top::ClientLoad& client,
                         uint64_t rate);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_CHECKS_H_
